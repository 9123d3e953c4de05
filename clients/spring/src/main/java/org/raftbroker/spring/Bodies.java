package org.raftbroker.spring;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.MessageLite;
import java.lang.reflect.Type;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.JavaType;
import tools.jackson.databind.exc.MismatchedInputException;
import tools.jackson.databind.json.JsonMapper;

/**
 * Converts between objects and message bodies. Byte arrays and strings are passed through, protobuf
 * messages use their binary encoding, and all other types use JSON.
 */
record Bodies(JsonMapper json) {
  ByteString write(Object value) {
    if (value instanceof String text) {
      return ByteString.copyFromUtf8(text);
    }
    if (value instanceof MessageLite message) {
      return message.toByteString();
    }
    return ByteString.copyFrom(
        value instanceof byte[] bytes ? bytes : json.writeValueAsBytes(value));
  }

  /**
   * Throws a {@code JacksonException} if a JSON body cannot be converted to the type or is JSON
   * null.
   */
  Object read(ByteString body, Type type)
      throws InvalidProtocolBufferException, ReflectiveOperationException {
    if (type.equals(String.class)) {
      return body.toStringUtf8();
    }
    if (type instanceof Class<?> generated && MessageLite.class.isAssignableFrom(generated)) {
      var prototype = (MessageLite) generated.getMethod("getDefaultInstance").invoke(null);
      return prototype.getParserForType().parseFrom(body);
    }
    byte[] bytes = body.toByteArray();
    if (type.equals(byte[].class)) {
      return bytes;
    }
    JavaType wanted = json.constructType(type);
    Object value = json.readValue(bytes, wanted);
    if (value == null) {
      throw MismatchedInputException.from((JsonParser) null, wanted, "it is null");
    }
    return value;
  }
}

package org.raftbroker.spring;

import com.google.protobuf.ByteString;
import java.lang.reflect.Type;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.JavaType;
import tools.jackson.databind.exc.MismatchedInputException;
import tools.jackson.databind.json.JsonMapper;

/**
 * Converts between objects and message bodies. Byte arrays and strings are passed through; all
 * other types use JSON.
 */
record Bodies(JsonMapper json) {
  ByteString write(Object value) {
    if (value instanceof String text) {
      return ByteString.copyFromUtf8(text);
    }
    return ByteString.copyFrom(
        value instanceof byte[] bytes ? bytes : json.writeValueAsBytes(value));
  }

  /**
   * Throws a {@code JacksonException} if the body cannot be converted to the type or is JSON null.
   */
  Object read(ByteString body, Type type) {
    if (type.equals(String.class)) {
      return body.toStringUtf8();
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

package org.raftbroker.spring;

import com.google.protobuf.ByteString;
import java.lang.reflect.Type;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.json.JsonMapper;

/** Converts between objects and bodies: bytes and text as they are, everything else as JSON. */
record Bodies(JsonMapper json) {
  ByteString write(Object value) {
    if (value instanceof String text) {
      return ByteString.copyFromUtf8(text);
    }
    return ByteString.copyFrom(
        value instanceof byte[] bytes ? bytes : json.writeValueAsBytes(value));
  }

  @Nullable Object read(ByteString body, Type type) {
    if (type.equals(String.class)) {
      return body.toStringUtf8();
    }
    byte[] bytes = body.toByteArray();
    return type.equals(byte[].class) ? bytes : json.readValue(bytes, json.constructType(type));
  }
}

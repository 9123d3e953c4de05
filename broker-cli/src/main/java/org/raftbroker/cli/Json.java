package org.raftbroker.cli;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.MessageResponse;

/** Writes JSON for scripts: one value for each line, with the names of the contract. */
final class Json {
  private static final Gson GSON =
      new GsonBuilder().serializeNulls().disableHtmlEscaping().create();

  private Json() {}

  /** Returns an object with these fields, in this order: a name, its value, the next name, … */
  static Map<String, Object> object(@Nullable Object... namesAndValues) {
    Map<String, Object> object = new LinkedHashMap<>();
    for (int i = 0; i < namesAndValues.length; i += 2) {
      object.put(String.valueOf(namesAndValues[i]), namesAndValues[i + 1]);
    }
    return object;
  }

  /** Returns all fields of a message, with the names and in the order of the contract. */
  static Map<String, Object> fields(Message message) {
    Map<String, Object> fields = new LinkedHashMap<>();
    for (FieldDescriptor field : message.getDescriptorForType().getFields()) {
      Object value = message.getField(field);
      fields.put(field.getJsonName(), value instanceof Message inner ? fields(inner) : value);
    }
    return fields;
  }

  static String line(Map<String, Object> object) {
    return GSON.toJson(object);
  }

  static Map<String, Object> message(MessageResponse message) {
    Map<String, Object> json =
        object(
            "subject", message.getSubject(),
            "id", message.getId(),
            "publishedAtMillis", message.getPublishedAtMillis());
    if (message.getExpiresAtMillis() != 0) {
      json.put("expiresAtMillis", message.getExpiresAtMillis());
    }
    if (message.getDeliverAtMillis() != 0) {
      json.put("deliverAtMillis", message.getDeliverAtMillis());
    }
    json.put("previousId", message.getPreviousId());
    json.put("checksum", Integer.toUnsignedLong(message.getChecksum()));
    return withContent(withPosition(json, message), message.getHeadersMap(), message.getBody());
  }

  /** Adds the position of a pattern's frame to an object. */
  static Map<String, Object> withPosition(Map<String, Object> json, MessageResponse frame) {
    if (!frame.getPosition().isEmpty()) {
      json.put("position", StartAtConverter.text(frame.getPosition()));
    }
    return json;
  }

  /** Adds headers and a body to an object. */
  static Map<String, Object> withContent(
      Map<String, Object> json, Map<String, String> headers, ByteString body) {
    if (!headers.isEmpty()) {
      json.put("headers", headers);
    }
    if (body.isValidUtf8()) {
      json.put("body", body.toStringUtf8());
    } else {
      json.put("bodyBase64", Base64.getEncoder().encodeToString(body.toByteArray()));
    }
    return json;
  }
}

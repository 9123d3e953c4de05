package org.raftbroker.server.console;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.MessageOrBuilder;
import com.google.protobuf.util.JsonFormat;
import tools.jackson.databind.json.JsonMapper;

/**
 * Converts to and from the JSON that the page uses. API messages use protobuf's standard mapping:
 * names in lowerCamelCase, 64-bit numbers and bytes (base64) as strings.
 */
final class Json {
  private static final JsonMapper MAPPER = new JsonMapper();
  private static final JsonFormat.Printer PRINTER =
      JsonFormat.printer().omittingInsignificantWhitespace().alwaysPrintFieldsWithNoPresence();

  private Json() {}

  static String write(Object value) {
    return MAPPER.writeValueAsString(value);
  }

  static String write(MessageOrBuilder message) {
    try {
      return PRINTER.print(message);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException(e); // only fails for an Any with an unknown type
    }
  }

  /** Parses a JSON request body into {@code builder}. */
  static <B extends Message.Builder> B read(String json, B builder) throws Rejection {
    try {
      JsonFormat.parser().merge(json, builder);
      return builder;
    } catch (InvalidProtocolBufferException e) {
      throw new Rejection(
          400,
          "MALFORMED_REQUEST",
          "the body is not valid JSON for %s: %s"
              .formatted(builder.getDescriptorForType().getName(), e.getMessage()));
    }
  }
}

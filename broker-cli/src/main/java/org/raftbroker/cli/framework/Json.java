package org.raftbroker.cli.framework;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonElement;
import com.google.gson.JsonParser;
import com.google.gson.LongSerializationPolicy;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.util.JsonFormat;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Writes JSON for scripts, one value per line. API messages use protobuf's standard mapping, as in
 * the console: names in lowerCamelCase, 64-bit numbers and bytes (base64) as strings. Objects
 * defined by brokerctl also encode 64-bit numbers as strings.
 */
public final class Json {
  private Json() {}

  /** Returns an ordered object from alternating field names and values. */
  public static Map<String, Object> object(@Nullable Object... namesAndValues) {
    Map<String, Object> object = new LinkedHashMap<>();
    for (int i = 0; i < namesAndValues.length; i += 2) {
      object.put(String.valueOf(namesAndValues[i]), namesAndValues[i + 1]);
    }
    return object;
  }

  /** Returns a message's fields, so that they can be combined with additional fields. */
  public static Map<String, JsonElement> fields(Message message) {
    return tree(message).getAsJsonObject().asMap();
  }

  public static String line(Map<String, Object> object) {
    return Printers.GSON.toJson(object);
  }

  /**
   * Formats a message as one line of JSON. Uses Gson, because the protobuf printer would escape the
   * {@code >} in subject patterns.
   */
  public static String line(Message message) {
    return Printers.GSON.toJson(tree(message));
  }

  private static JsonElement tree(Message message) {
    try {
      return JsonParser.parseString(Printers.PROTOBUF.print(message));
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException(e); // only fails for an Any with an unknown type
    }
  }

  /** A holder class, so that commands with text output do not load the JSON libraries. */
  private static final class Printers {
    static final Gson GSON =
        new GsonBuilder()
            .serializeNulls()
            .disableHtmlEscaping()
            .setLongSerializationPolicy(LongSerializationPolicy.STRING)
            .create();
    static final JsonFormat.Printer PROTOBUF =
        JsonFormat.printer().omittingInsignificantWhitespace().alwaysPrintFieldsWithNoPresence();
  }
}

package org.raftbroker.server.logging;

import ch.qos.logback.classic.encoder.JsonEncoder;
import org.jspecify.annotations.Nullable;

/**
 * Logback's JSON format, with a string as the value of every key-value pair. Log stores that infer
 * a field's type reject an event in which the field has another type. Thread-safe.
 */
public final class JsonLogEncoder extends JsonEncoder {
  @Override
  protected void appendArgumentValue(StringBuilder json, @Nullable Object value) {
    super.appendArgumentValue(json, String.valueOf(value));
  }
}

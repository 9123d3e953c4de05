package org.raftbroker.server.grpc.admin;

import static org.raftbroker.config.ConfigSection.MIB;

import java.util.Map;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.proto.admin.SubjectSettings;
import org.raftbroker.server.grpc.call.ErrorStatus;

/** Converts and validates subject settings. */
final class SettingsFormat {
  /**
   * The lowest allowed subject size limit. The store tracks sizes in 64 KiB increments, so a much
   * lower limit would be too inaccurate.
   */
  static final long MIN_MAX_BYTES = MIB;

  private SettingsFormat() {}

  /** Returns the requested change, or throws {@link Reason#SETTING_INVALID}. */
  static SettingsChange change(SubjectSettings proto) {
    if (proto.hasMaxBytes() && proto.getMaxBytes() > 0 && proto.getMaxBytes() < MIN_MAX_BYTES) {
      throw invalid(
          "max_bytes",
          proto.getMaxBytes(),
          "specify at least " + MIN_MAX_BYTES + ", or 0 to remove the limit");
    }
    return new SettingsChange(
        proto.hasDefaultExpirationSeconds()
            ? notNegative("default_expiration_seconds", proto.getDefaultExpirationSeconds())
            : null,
        proto.hasMaxBodyBytes() ? notNegative("max_body_bytes", proto.getMaxBodyBytes()) : null,
        proto.hasMaxMessages() ? notNegative("max_messages", proto.getMaxMessages()) : null,
        proto.hasMaxAgeSeconds() ? notNegative("max_age_seconds", proto.getMaxAgeSeconds()) : null,
        proto.hasMaxBytes() ? notNegative("max_bytes", proto.getMaxBytes()) : null);
  }

  static SubjectSettings toProto(org.raftbroker.message.SubjectSettings settings) {
    return SubjectSettings.newBuilder()
        .setDefaultExpirationSeconds(settings.defaultExpirationSeconds())
        .setMaxBodyBytes(settings.maxBodyBytes())
        .setMaxMessages(settings.maxMessages())
        .setMaxAgeSeconds(settings.maxAgeSeconds())
        .setMaxBytes(settings.maxBytes())
        .build();
  }

  private static int notNegative(String field, int value) {
    return (int) notNegative(field, (long) value);
  }

  private static long notNegative(String field, long value) {
    if (value < 0) {
      throw invalid(field, value, "specify a positive number, or 0 to remove the setting");
    }
    return value;
  }

  private static BrokerException invalid(String field, long value, String remedy) {
    return new BrokerException(
        Reason.SETTING_INVALID,
        field + " is " + value + "; " + remedy,
        Map.of(ErrorStatus.FIELD, "settings." + field));
  }
}

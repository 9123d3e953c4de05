package org.raftbroker.cli.subjects;

import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.SecondsConverter;
import org.raftbroker.cli.framework.SizeConverter;
import org.raftbroker.config.Units;
import org.raftbroker.proto.admin.SubjectSettings;
import picocli.CommandLine.Option;

/** The options for subject settings. */
final class SubjectOptions {
  @Option(
      names = "--default-expiration",
      paramLabel = "DURATION",
      converter = SecondsConverter.class,
      description =
          "Expiration for messages that do not set their own, such as 12h or 7d; 0: never.")
  @Nullable Integer defaultExpirationSeconds;

  @Option(
      names = "--max-body",
      paramLabel = "SIZE",
      converter = SizeConverter.class,
      description =
          "Maximum body size, such as 64KiB; 0: only the limits.maxBodyBytes node"
              + " setting applies.")
  @Nullable Long maxBodyBytes;

  @Option(
      names = "--max-messages",
      paramLabel = "N",
      description = "Keep only the newest N messages; 0: no limit.")
  @Nullable Long maxMessages;

  @Option(
      names = "--max-age",
      paramLabel = "DURATION",
      converter = SecondsConverter.class,
      description = "Remove messages that are older than this, such as 30d; 0: never.")
  @Nullable Integer maxAgeSeconds;

  @Option(
      names = "--max-bytes",
      paramLabel = "SIZE",
      converter = SizeConverter.class,
      description =
          "Keep only the newest messages, up to approximately this total size, such"
              + " as 10GiB (at least 1MiB); 0: no limit.")
  @Nullable Long maxBytes;

  SubjectSettings settings() {
    SubjectSettings.Builder settings = SubjectSettings.newBuilder();
    if (defaultExpirationSeconds != null) {
      settings.setDefaultExpirationSeconds(defaultExpirationSeconds);
    }
    if (maxBodyBytes != null) {
      settings.setMaxBodyBytes(bodyBytes(maxBodyBytes));
    }
    if (maxMessages != null) {
      settings.setMaxMessages(maxMessages);
    }
    if (maxAgeSeconds != null) {
      settings.setMaxAgeSeconds(maxAgeSeconds);
    }
    if (maxBytes != null) {
      settings.setMaxBytes(maxBytes);
    }
    return settings.build();
  }

  private static int bodyBytes(long bytes) {
    if (bytes > Integer.MAX_VALUE) {
      throw Failure.usage(
          String.format(
              "--max-body %s exceeds %s bytes; use a smaller size, or 0 to use the server's"
                  + " limits.maxBodyBytes",
              Units.format(bytes), Integer.MAX_VALUE));
    }
    return (int) bytes;
  }
}

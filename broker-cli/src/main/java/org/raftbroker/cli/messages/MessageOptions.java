package org.raftbroker.cli.messages;

import java.time.Duration;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.proto.PublishRequest;
import picocli.CommandLine.Option;

/** The options that {@code publish} and {@code append} share. */
final class MessageOptions {
  @Option(
      names = "--expires",
      paramLabel = "DURATION",
      description =
          "How long the message stays readable, such as 30s or 7d. Default: no expiration.")
  @Nullable Duration expires;

  @Option(
      names = "--header",
      paramLabel = "KEY=VALUE",
      description = "A message header. May be repeated.")
  Map<String, String> headers = Map.of();

  @Option(
      names = "--expected-last-id",
      paramLabel = "ID",
      description =
          "Publish only if the subject has no message after this ID; 0 requires that it has no messages.")
  @Nullable Long expectedLastId;

  @Option(
      names = "--deliver-after",
      paramLabel = "DURATION",
      description =
          "Delay delivery to groups by this duration, such as 5m; at most 366d."
              + " Subscribers receive the message immediately.")
  Duration deliverAfter = Duration.ZERO;

  /** Returns a request with all options except the headers. */
  PublishRequest.Builder request() {
    PublishRequest.Builder request =
        PublishRequest.newBuilder().setDeliverAfterMillis(deliverAfter.toMillis());
    if (expectedLastId != null) {
      request.setExpectedLastId(expectedLastId);
    }
    if (expires != null) {
      long seconds = expires.plusMillis(999).toSeconds(); // rounded up
      if (seconds < 1 || seconds > Integer.MAX_VALUE) {
        throw Failure.usage("--expires must be between 1s and " + Integer.MAX_VALUE + "s");
      }
      request.setExpirationSeconds((int) seconds);
    }
    return request;
  }
}

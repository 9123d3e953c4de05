package org.raftbroker.systemtests.load;

import io.grpc.Status;
import java.nio.channels.ClosedChannelException;
import java.time.Duration;
import org.raftbroker.systemtests.history.Attempt;

/** The publishers' retry policy, which follows the API contract's recommendations. */
public final class Retry {
  /** The deadline of one call. Long enough for most calls to outlast a leader election. */
  static final Duration CALL_DEADLINE = Duration.ofSeconds(4);

  /**
   * How long a publisher retries a message before it gives up. Exceeds the startup time of a whole
   * cluster on a busy machine.
   */
  static final Duration GIVE_UP_AFTER = Duration.ofMinutes(2);

  /** The pause between attempts, so that clients do not flood a cluster without a leader. */
  static final Duration PAUSE = Duration.ofMillis(30);

  private Retry() {}

  /** Records the end of an attempt, and returns whether to try again. */
  static boolean recordAndShouldRetry(Attempt attempt, Status status, long atNanos) {
    Status.Code code = code(status);
    return switch (code) {
      case UNAVAILABLE, DEADLINE_EXCEEDED -> {
        attempt.unknown(code.name(), atNanos);
        yield true;
      }
      case RESOURCE_EXHAUSTED -> {
        attempt.rejected(code.name(), atNanos);
        yield true;
      }
      default -> {
        // Any other status is unexpected for these requests and faults; the checker reports it.
        attempt.unknown(code + " " + status.getDescription(), atNanos);
        yield false;
      }
    };
  }

  /**
   * Returns the code of a failed call. gRPC for Java reports {@code UNKNOWN} if the connection
   * breaks just as the call starts (<a
   * href="https://github.com/grpc/grpc-java/issues/10120">grpc-java 10120</a>), and {@code
   * INTERNAL} if a proxy resets the stream because it has lost its node (docs/operations/envoy.md).
   */
  public static Status.Code code(Status status) {
    boolean isReset =
        status.getCode() == Status.Code.INTERNAL
            && String.valueOf(status.getDescription()).startsWith("RST_STREAM");
    return isReset || status.getCause() instanceof ClosedChannelException
        ? Status.Code.UNAVAILABLE
        : status.getCode();
  }
}

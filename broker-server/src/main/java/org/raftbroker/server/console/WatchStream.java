package org.raftbroker.server.console;

import io.grpc.Status;
import io.grpc.StatusException;
import io.grpc.stub.BlockingClientCall;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.server.http.Exchange;

/**
 * Streams a subscription as server-sent events: a {@code message} event for each message, and a
 * final {@code end} event with a reason. If a page reads slowly, the stream reads no further
 * messages from the node, and other pages are not affected. Each stream occupies one thread for its
 * whole lifetime.
 */
final class WatchStream {
  static final String CONTENT_TYPE = "text/event-stream; charset=utf-8";

  /**
   * The reason sent when the stream reaches its maximum lifetime. The page then resumes from the
   * next ID.
   */
  static final String TIME_OVER = "TIME_OVER";

  /** The heartbeat interval. A disconnected page is detected when the next event is sent. */
  private static final Duration HEARTBEAT = Duration.ofSeconds(1);

  private final BlockingClientCall<SubscribeRequest, MessageResponse> subscription;

  /** Starts the subscription, whose lifetime must be shorter than the HTTP response timeout. */
  WatchStream(LocalNodeClient node, String subject, long fromId, Duration lifetime) {
    this.subscription =
        node.subscribe(
            SubscribeRequest.newBuilder().setSubject(subject).setFromId(fromId).build(), lifetime);
  }

  /** Writes events until the subscription ends or the page disconnects. */
  void writeTo(Exchange page) throws IOException {
    try {
      page.write(": watching\n\n".getBytes(StandardCharsets.UTF_8));
      String end;
      do {
        end = writeNext(page);
      } while (end == null);
      event(page, "end", end);
    } finally {
      cancel();
    }
  }

  /**
   * Cancels the subscription and reads it to its end. gRPC frees the buffer of a message that has
   * already arrived only when it is read (https://github.com/grpc/grpc-java/issues/12355).
   */
  private void cancel() {
    subscription.cancel("the page stopped watching", null);
    try {
      while (subscription.hasNext()) {
        subscription.read();
      }
    } catch (StatusException ended) {
      // Expected: this is how a cancelled call ends.
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /**
   * Writes the next event. Returns the JSON for the final event if the stream has ended, or null
   * otherwise.
   */
  private @Nullable String writeNext(Exchange page) throws IOException {
    try {
      MessageResponse message = subscription.read(HEARTBEAT.toMillis(), TimeUnit.MILLISECONDS);
      if (message == null) {
        return new Rejection(503, "ENDED", "the node ended the subscription").json();
      }
      event(page, "message", Api.shown(message));
      return null;
    } catch (TimeoutException quiet) {
      page.write(":\n\n".getBytes(StandardCharsets.UTF_8));
      return null;
    } catch (StatusException e) {
      return e.getStatus().getCode() == Status.Code.DEADLINE_EXCEEDED
          ? new Rejection(
                  503, TIME_OVER, "the watch reached its time limit; resume from the next ID")
              .json()
          : LocalNodeClient.rejection(e).json();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return new Rejection(503, "SHUTTING_DOWN", "this node is stopping").json();
    }
  }

  private static void event(Exchange page, String name, String json) throws IOException {
    page.write(("event: " + name + "\ndata: " + json + "\n\n").getBytes(StandardCharsets.UTF_8));
  }
}

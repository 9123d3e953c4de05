package org.raftbroker.cli.messages;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.cli.framework.LineReader;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.Publisher;
import org.raftbroker.proto.PublishRequest;

/**
 * Publishes the lines of standard input in order, and prints their IDs in the same order. The
 * caller's thread reads and sends; the client's threads print the IDs as they arrive.
 */
final class LinePublisher {
  private final CommandContext brokerctl;
  private final PublishRequest template;
  private final @Nullable String key;

  // Guarded by this.
  private final Deque<Line> unprinted = new ArrayDeque<>();
  private long lastSent;
  private long published;
  private boolean rejected;
  private boolean stopped;
  private @Nullable Failure outage;
  private long firstUnknown;

  private record Line(long number, CompletableFuture<Long> id) {}

  LinePublisher(CommandContext brokerctl, PublishRequest.Builder template, @Nullable String key) {
    this.brokerctl = brokerctl;
    this.template = template.build();
    this.key = key;
  }

  /** Publishes all lines and returns the exit code. */
  int run(Publisher publisher) throws IOException, InterruptedException {
    LineReader lines = new LineReader(brokerctl.terminal.in());
    long number = 0;
    for (ByteString body = lines.next(); body != null && !isOver(); body = lines.next()) {
      number++;
      sent(new Line(number, publisher.publish(request(number, body))));
    }
    publisher.flush();
    printCompleted();
    Failure lost = lost();
    if (lost != null) {
      throw lost;
    }
    return rejected ? ExitCode.REJECTED : ExitCode.OK;
  }

  private PublishRequest request(long number, ByteString body) {
    PublishRequest.Builder request = template.toBuilder().setBody(body);
    return (key == null ? request : request.setIdempotencyKey(key + "-" + number)).build();
  }

  private void sent(Line line) {
    synchronized (this) {
      unprinted.add(line);
      lastSent = line.number;
    }
    var _ = line.id.whenComplete((id, failure) -> printCompleted());
  }

  private synchronized boolean isOver() {
    return outage != null || stopped;
  }

  private synchronized void printCompleted() {
    while (!unprinted.isEmpty() && unprinted.peek().id.isDone()) {
      Line line = unprinted.remove();
      try {
        print(line.id.join());
      } catch (CompletionException e) {
        print(line.number, e);
      }
    }
    brokerctl.terminal.flush();
  }

  private void print(long id) {
    published++;
    brokerctl.print(Long.toString(id), Json.object("subject", template.getSubject(), "id", id));
  }

  private void print(long number, CompletionException e) {
    if (!(e.getCause() instanceof BrokerClientException cause)) {
      throw e;
    }
    Failure failure = Failure.of(cause);
    if (failure.exitCode() == ExitCode.UNAVAILABLE) {
      if (outage == null) {
        outage = failure;
        firstUnknown = number;
      }
      return;
    }
    rejected = true;
    // All lines have the same credential and subject, so the remaining lines would be denied too.
    // After a retryable error has timed out, they would overtake the line's retry.
    boolean stops =
        cause.code() == Status.Code.UNAUTHENTICATED
            || cause.code() == Status.Code.PERMISSION_DENIED
            || cause.retryAfter().isPresent();
    if (!(stops && stopped)) {
      brokerctl.terminal.note(
          failure.line() + " in line " + number + (stops ? "; publishing stopped" : ""));
    }
    stopped |= stops;
  }

  private synchronized @Nullable Failure lost() {
    Failure cause = outage;
    if (cause == null) {
      return null;
    }
    String text =
        "%s; %s lines were published; it is unknown whether lines %s to %s were published%s"
            .formatted(
                cause.text(),
                published,
                firstUnknown,
                lastSent,
                key == null
                    ? "; with --idempotency-key a retry is safe"
                    : "; retry with the same --idempotency-key");
    return new Failure(cause.code(), cause.reason(), text, cause.exitCode());
  }
}

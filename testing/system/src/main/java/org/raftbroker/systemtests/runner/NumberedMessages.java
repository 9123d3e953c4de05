package org.raftbroker.systemtests.runner;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Iterator;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;
import org.raftbroker.proto.MessageResponse;

/**
 * Publishes and verifies millions of incompressible messages. A message's subject and body follow
 * from its number, so only its ID is kept. Thread-safe, but only one thread may publish at a time.
 */
final class NumberedMessages {
  private static final int SAMPLES = 1000;
  private static final long LARGE_PRIME = Integer.MAX_VALUE;

  private final String prefix;
  private final int subjects;
  private final int bodyBytes;
  private final long stride;
  private final AtomicReference<@Nullable Throwable> failure = new AtomicReference<>();

  // Guarded by this.
  private long[] ids = new long[1024];
  private int sent;
  private int acknowledged;

  /** Uses the subjects {@code prefix.0}, {@code prefix.1} and so on, round-robin. */
  NumberedMessages(String prefix, int subjects, int bodyBytes) {
    this(prefix, subjects, bodyBytes, 1);
  }

  /** Uses the same subjects round-robin, but in an order that is unrelated to their names. */
  static NumberedMessages scattered(String prefix, int subjects, int bodyBytes) {
    return new NumberedMessages(prefix, subjects, bodyBytes, LARGE_PRIME);
  }

  private NumberedMessages(String prefix, int subjects, int bodyBytes, long stride) {
    this.stride = stride;
    this.prefix = prefix;
    this.subjects = subjects;
    this.bodyBytes = bodyBytes;
  }

  /** Publishes the next message. Blocks only while the publisher's window is full. */
  void publishNext(Publisher publisher) throws InterruptedException {
    requireNoFailure();
    int number = nextNumber();
    var _ =
        publisher
            .publish(subject(number), body(number))
            .whenComplete((id, error) -> {
              if (error == null) {
                acknowledge(number, id);
              } else {
                failure.compareAndSet(null, error);
              }
            });
  }

  private synchronized int nextNumber() {
    if (sent == ids.length) {
      ids = Arrays.copyOf(ids, 2 * sent);
    }
    return sent++;
  }

  private synchronized void acknowledge(int number, long id) {
    ids[number] = id;
    acknowledged++;
  }

  synchronized long sentBytes() {
    return (long) sent * bodyBytes;
  }

  synchronized long acknowledgedBytes() {
    return (long) acknowledged * bodyBytes;
  }

  synchronized int acknowledged() {
    return acknowledged;
  }

  void awaitAcknowledged() {
    Wait.until(
        "all messages to " + prefix + ".> are acknowledged",
        () -> {
          requireNoFailure();
          return acknowledgedBytes() == sentBytes();
        });
  }

  private void requireNoFailure() {
    Throwable cause = failure.get();
    if (cause != null) {
      throw new IllegalStateException("a publish failed: " + cause.getMessage(), cause);
    }
  }

  /** Fetches evenly spaced messages, and throws if one is missing or differs. */
  void verifySample(BrokerClient client) {
    int count = acknowledged();
    for (int number = count - 1; number >= 0; number -= Math.max(1, count / SAMPLES)) {
      requireEqual(number, client.fetch(subject(number), id(number)).join());
    }
  }

  /** Reads all messages, and throws if one is lost, duplicated, reordered or changed. */
  void verifyAll(BrokerClient client) throws InterruptedException {
    Map<String, Integer> nextBySubject = new HashMap<>();
    for (int number = 0; number < subjects; number++) {
      nextBySubject.put(subject(number), number);
    }
    int count = 0;
    try (Stream<MessageResponse> stored = client.read(prefix + ".>")) {
      for (Iterator<MessageResponse> all = stored.iterator(); all.hasNext(); count++) {
        MessageResponse message = all.next();
        int next = nextBySubject.merge(message.getSubject(), subjects, Integer::sum);
        requireEqual(next - subjects, message);
      }
    }
    if (count != acknowledged()) {
      throw new IllegalStateException(
          "%s.> has %s messages, but %s were acknowledged"
              .formatted(prefix, count, acknowledged()));
    }
  }

  private void requireEqual(int number, MessageResponse message) {
    if (message.getId() != id(number) || !message.getBody().equals(body(number))) {
      throw new IllegalStateException(
          "message %s of %s is not the message that was acknowledged with ID %s"
              .formatted(message.getId(), message.getSubject(), id(number)));
    }
  }

  /** Returns a message's ID; 0 if it was not acknowledged. */
  private synchronized long id(int number) {
    return number < sent ? ids[number] : 0;
  }

  private String subject(int number) {
    return prefix + "." + number * stride % subjects;
  }

  private ByteString body(int number) {
    byte[] body = new byte[bodyBytes];
    new SplittableRandom(((long) prefix.hashCode() << 32) + number).nextBytes(body);
    return UnsafeByteOperations.unsafeWrap(body);
  }
}

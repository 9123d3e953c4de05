package org.raftbroker.systemtests.history;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.MessageResponse;

/**
 * All client requests and their responses, with nanosecond timestamps from a single clock. Any
 * thread may record. The checker runs after the last call.
 *
 * <p>A history must contain every publish and every reservation on its subjects: the checker
 * reports any other message as invented.
 */
public final class History {
  private final Bodies bodies = new Bodies();
  private final Queue<Publish> publishes = new ConcurrentLinkedQueue<>();
  private final Queue<Reservation> reservations = new ConcurrentLinkedQueue<>();
  private final Queue<SubscriberRecord> subscribers = new ConcurrentLinkedQueue<>();
  private final Queue<FetchCall> fetches = new ConcurrentLinkedQueue<>();
  private final Map<String, Map<String, NodeLog>> logByNodeBySubject = new ConcurrentHashMap<>();
  private final Set<String> nodes;

  /** Creates an empty history for the nodes whose final contents will be compared. */
  public History(Collection<String> nodes) {
    this.nodes = new TreeSet<>(nodes);
  }

  /**
   * Records that a client wants to publish a message. Attempts are recorded on the returned object.
   *
   * @param body the message body, which must be unique within this history
   * @param key the idempotency key shared by all attempts, or null
   */
  public Publish publish(String subject, ByteString body, @Nullable String key) {
    bodies.add(body);
    Publish publish = new Publish(subject, body, key);
    publishes.add(publish);
    return publish;
  }

  public Reservation reservation(String subject, int count, long invokedAtNanos) {
    Reservation reservation = new Reservation(subject, count, invokedAtNanos);
    reservations.add(reservation);
    return reservation;
  }

  public SubscriberRecord subscriber(String name, String subject, SubscriberRecord.Begin begin) {
    SubscriberRecord subscriber = new SubscriberRecord(name, subject, begin);
    subscribers.add(subscriber);
    return subscriber;
  }

  public void fetched(FetchCall fetch) {
    fetches.add(fetch);
  }

  /** Records the whole content of a subject on a node, read after the last publish. */
  public void finalRead(String node, String subject, List<Received> messages) {
    logByNodeBySubject
        .computeIfAbsent(subject, s -> new ConcurrentHashMap<>())
        .put(node, new NodeLog(node, messages));
  }

  /** Converts a response to a history record, interning its body to save memory. */
  public Received received(MessageResponse message, long atNanos) {
    return new Received(
        message.getId(),
        bodies.kept(message.getBody()),
        message.getPublishedAtMillis(),
        message.getPreviousId(),
        message.getChecksum(),
        atNanos);
  }

  /**
   * Returns the longest time without an acknowledged publish, within a time range. Only meaningful
   * if a client was publishing continuously.
   */
  public Duration longestStretchWithoutAcknowledgement(long fromNanos, long toNanos) {
    long[] acknowledged =
        publishes.stream()
            .flatMap(publish -> publish.attempts().stream())
            .filter(Attempt::isAcknowledged)
            .mapToLong(Attempt::endedAtNanos)
            .filter(at -> at >= fromNanos && at <= toNanos)
            .toArray();
    Arrays.sort(acknowledged);
    long longest = 0;
    long last = fromNanos;
    for (long at : acknowledged) {
      longest = Math.max(longest, at - last);
      last = at;
    }
    return Duration.ofNanos(Math.max(longest, toNanos - last));
  }

  /** Returns the slowest acknowledged publishes, in descending order of latency. */
  public List<SlowPublish> slowestPublishes(int maximum) {
    long now = System.nanoTime();
    Instant clock = Instant.now();
    return publishes.stream()
        .flatMap(publish ->
            publish.sinceFirstAttempt().stream()
                .map(took ->
                    new SlowPublish(
                        took,
                        clock.minusNanos(now - publish.firstInvokedAtNanos()),
                        publish.subject(),
                        publish.attempts())))
        .sorted(Comparator.comparing(SlowPublish::took).reversed())
        .limit(maximum)
        .toList();
  }

  Set<String> nodes() {
    return nodes;
  }

  /** Returns the history of each subject, ordered by name. */
  Collection<SubjectHistory> bySubject() {
    Map<String, SubjectHistory> bySubject = new TreeMap<>();
    logByNodeBySubject.forEach((subject, logs) -> of(bySubject, subject).logByNode().putAll(logs));
    publishes.forEach(p -> of(bySubject, p.subject()).publishes().add(p));
    reservations.forEach(r -> of(bySubject, r.subject()).reservations().add(r));
    subscribers.forEach(s -> of(bySubject, s.subject()).subscribers().add(s));
    fetches.forEach(f -> of(bySubject, f.subject()).fetches().add(f));
    return bySubject.values();
  }

  private static SubjectHistory of(Map<String, SubjectHistory> bySubject, String subject) {
    return bySubject.computeIfAbsent(
        subject,
        s ->
            new SubjectHistory(
                s,
                new ArrayList<>(),
                new ArrayList<>(),
                new ArrayList<>(),
                new ArrayList<>(),
                new TreeMap<>()));
  }
}

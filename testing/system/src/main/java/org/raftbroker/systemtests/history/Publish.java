package org.raftbroker.systemtests.history;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;

/** One message that a client wants to publish, with all attempts. Its body identifies it. */
public final class Publish {
  private final String subject;
  private final ByteString body;
  private final @Nullable String key;
  private volatile @Nullable String client;
  // Copy-on-write so that the checker can read concurrently. Retries are rare.
  private final List<Attempt> attempts = new CopyOnWriteArrayList<>();

  Publish(String subject, ByteString body, @Nullable String key) {
    this.subject = subject;
    this.body = body;
    this.key = key;
  }

  /** Names the client library instance, which must store a subject's messages in call order. */
  public Publish inOrderOf(String name) {
    client = name;
    return this;
  }

  @Nullable String client() {
    return client;
  }

  public Attempt attempt(long atNanos) {
    return attempt(null, atNanos);
  }

  /**
   * Begins an attempt.
   *
   * @param stream the publish stream that carries the attempt. Within a stream, IDs increase in the
   *     order in which the attempts began
   */
  public Attempt attempt(@Nullable String stream, long atNanos) {
    Attempt attempt = new Attempt(stream, atNanos);
    attempts.add(attempt);
    return attempt;
  }

  public String subject() {
    return subject;
  }

  public ByteString body() {
    return body;
  }

  /** Returns the idempotency key. If it is null, a repeated publish creates a second message. */
  public @Nullable String key() {
    return key;
  }

  List<Attempt> attempts() {
    return attempts;
  }

  /**
   * Returns the time from the first attempt to the first acknowledgement; empty if there was none.
   */
  Optional<Duration> sinceFirstAttempt() {
    return attempts.stream()
        .filter(Attempt::isAcknowledged)
        .map(a -> Duration.ofNanos(a.endedAtNanos() - firstInvokedAtNanos()))
        .findFirst();
  }

  long firstInvokedAtNanos() {
    return attempts.isEmpty() ? Long.MAX_VALUE : attempts.get(0).invokedAtNanos();
  }

  @Override
  public String toString() {
    return Bodies.shown(body);
  }
}

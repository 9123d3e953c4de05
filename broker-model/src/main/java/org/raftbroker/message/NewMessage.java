package org.raftbroker.message;

import com.google.protobuf.ByteString;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * A message that has not been assigned an ID yet, or an atomic append that starts with this
 * message. An append has one result, its last ID, so nothing on the way to the log can divide it.
 *
 * <p>There is no shorter constructor, so that a new component breaks the compilation of every copy,
 * instead of being dropped there.
 *
 * @param expirationSeconds the lifetime, measured from when the leader accepts the message; 0 for
 *     no expiration
 * @param idempotency the deduplication key and window, or null for no deduplication
 * @param expectedLastId the ID after which the subject must have no message, or {@link #ANY_HEAD}
 *     for no precondition
 * @param deliverAfterMillis the delivery delay for groups, measured from when the leader accepts
 *     the message
 * @param rest the other messages of an append, created by {@link #followedBy}; otherwise empty
 * @param publisher the sender's epoch, or {@link Publisher#NONE}
 */
public record NewMessage(
    Subject subject,
    ByteString body,
    int expirationSeconds,
    Map<String, String> headers,
    @Nullable Idempotency idempotency,
    long expectedLastId,
    long deliverAfterMillis,
    List<NewMessage> rest,
    Publisher publisher) {
  public static final long ANY_HEAD = -1;

  /** The upper bound on a node's configurable body size limit. */
  public static final int MAX_BODY_BYTES = 8 << 20;

  private static final int FEW_HEADERS = 32;

  /** The estimated overhead of a map entry and its two strings, excluding their characters. */
  private static final int HEADER_BYTES = 128;

  public NewMessage {
    // Use Map.copyOf only for a few headers, because it takes quadratic time when hash codes
    // collide.
    headers =
        headers.size() <= FEW_HEADERS
            ? Map.copyOf(headers)
            : Collections.unmodifiableMap(new TreeMap<>(headers));
    rest = List.copyOf(rest);
  }

  /** Maximum number of UTF-8 bytes per Java char. */
  public static final int UTF8_BYTES_PER_CHAR = 3;

  /**
   * Returns an upper bound on the message's size in the log. The estimate is also accurate enough
   * for memory accounting.
   */
  public int estimatedBytes() {
    int chars = subject.name().length();
    for (Map.Entry<String, String> header : headers.entrySet()) {
      chars += header.getKey().length() + header.getValue().length();
    }
    if (idempotency != null) {
      chars += idempotency.key().length() + idempotency.expectedLastKey().length() + 8;
    }
    int bytes = body.size() + UTF8_BYTES_PER_CHAR * chars + HEADER_BYTES * headers.size() + 64;
    return rest.isEmpty()
        ? bytes
        : bytes + rest.stream().mapToInt(NewMessage::estimatedBytes).sum();
  }

  /** Returns the number of messages, which is more than one only for an append. */
  public int count() {
    return 1 + rest.size();
  }

  /** Returns the total size of the bodies. */
  public int bodyBytes() {
    return rest.isEmpty()
        ? body.size()
        : body.size() + rest.stream().mapToInt(NewMessage::bodyBytes).sum();
  }

  /** Returns the lowest feature level at which a log can contain this message. */
  public int minLevel() {
    if (!publisher.isNone() || expectedLastHash() != null) {
      return FeatureLevel.INCREMENTAL;
    }
    return rest.isEmpty() && expectedLastKey().isEmpty()
        ? FeatureLevel.FIRST
        : FeatureLevel.STREAMS;
  }

  /** See {@link Idempotency#expectedLastKey}. */
  public String expectedLastKey() {
    return idempotency == null ? "" : idempotency.expectedLastKey();
  }

  /** See {@link Idempotency#expectedLastHash}. */
  public @Nullable Long expectedLastHash() {
    return idempotency == null ? null : idempotency.expectedLastHash();
  }

  /**
   * Returns an append that starts with this message. The other messages share its subject,
   * expiration and delay.
   */
  public NewMessage followedBy(List<Content> others) {
    return with(
        body,
        idempotency,
        others.stream()
            .map(next ->
                new NewMessage(
                    subject,
                    next.body,
                    expirationSeconds,
                    next.headers,
                    null,
                    ANY_HEAD,
                    deliverAfterMillis,
                    List.of(),
                    Publisher.NONE))
            .toList());
  }

  public NewMessage withIdempotency(Idempotency other) {
    return with(body, other, rest);
  }

  public NewMessage sentBy(Publisher sender) {
    return sender.equals(publisher)
        ? this
        : new NewMessage(
            subject,
            body,
            expirationSeconds,
            headers,
            idempotency,
            expectedLastId,
            deliverAfterMillis,
            rest,
            sender);
  }

  private NewMessage with(
      ByteString newBody, @Nullable Idempotency newKey, List<NewMessage> newRest) {
    return new NewMessage(
        subject,
        newBody,
        expirationSeconds,
        headers,
        newKey,
        expectedLastId,
        deliverAfterMillis,
        newRest,
        publisher);
  }

  /** Returns a copy of this message whose body does not retain a larger buffer. */
  public NewMessage withCopiedBody() {
    return with(
        ByteString.copyFrom(body.asReadOnlyByteBuffer()),
        idempotency,
        rest.isEmpty() ? rest : rest.stream().map(NewMessage::withCopiedBody).toList());
  }

  /** Returns this message without its body, headers, idempotency key and other messages. */
  public NewMessage withoutContent() {
    return new NewMessage(
        subject,
        ByteString.EMPTY,
        expirationSeconds,
        Map.of(),
        null,
        expectedLastId,
        deliverAfterMillis,
        List.of(),
        Publisher.NONE);
  }

  /** The part of an append that differs between its messages. */
  public record Content(ByteString body, Map<String, String> headers) {}

  /**
   * A publisher-chosen key. Publishes that repeat the key within the window are deduplicated.
   *
   * @param expectedLastKey in a chain of conditions, the key of the previous message. That message
   *     must be the subject's last, whichever ID it has received; otherwise empty
   * @param expectedLastHash the previous message's {@link ContentHash}, because a rival may have
   *     used the same key; null outside a chain and below feature level 6
   */
  public record Idempotency(
      String key, int windowSeconds, String expectedLastKey, @Nullable Long expectedLastHash) {
    public Idempotency(String key, int windowSeconds) {
      this(key, windowSeconds, "", null);
    }
  }
}

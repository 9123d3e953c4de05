package org.raftbroker.server.grpc.call;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.subscription.Start;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessage.Content;
import org.raftbroker.message.NewMessage.Idempotency;
import org.raftbroker.message.Publisher;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.Append;
import org.raftbroker.proto.AppendMessage;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.IncIdxRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublisherEpoch;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.storage.Outcome;

/**
 * Converts and validates API requests. All invalid client input is detected here. Each method
 * throws the {@link BrokerException} that the API specifies.
 */
public record WireFormat(LimitsConfig limits) {
  /**
   * Maximum total size of all header keys and values. Part of the API, so it is the same in every
   * cluster.
   */
  static final int MAX_HEADER_BYTES = 16 * 1024;

  static final int MAX_HEADER_KEY_BYTES = 128;
  static final int MAX_IDEMPOTENCY_KEY_BYTES = 128;
  static final int MAX_APPEND_MESSAGES = 1_000;
  static final int MAX_RESERVED_IDS = 1_000_000;

  public static final long MAX_DELAY_MILLIS = Duration.ofDays(366).toMillis();

  /** Returns the unvalidated subject of a message or an append. */
  public static String subjectOf(PublishRequest request) {
    return request.hasAppend() ? request.getAppend().getSubject() : request.getSubject();
  }

  /** Returns the number of messages in an unvalidated request; at least 1. */
  public static int messageCount(PublishRequest request) {
    return Math.max(1, request.getAppend().getMessagesCount());
  }

  public static int bodyBytes(PublishRequest request) {
    return request.hasAppend()
        ? request.getAppend().getMessagesList().stream()
            .mapToInt(each -> each.getBody().size())
            .sum()
        : request.getBody().size();
  }

  public Publisher toPublisher(PublisherEpoch sender) {
    return sender.getId() == 0
        ? Publisher.NONE
        : new Publisher(
            sender.getId(),
            Integer.toUnsignedLong(sender.getEpoch()),
            (int) limits.idempotencyWindow().toSeconds());
  }

  /** Converts a message or an append, without its publisher epoch. */
  public NewMessage toNewMessage(PublishRequest request) {
    return request.hasAppend() ? toAppend(request) : toSingleMessage(request);
  }

  private NewMessage toAppend(PublishRequest request) {
    Append append = request.getAppend();
    if (!request.getSubject().isEmpty()
        || !request.getBody().isEmpty()
        || request.getHeadersCount() > 0) {
      throw new BrokerException(
          Reason.MALFORMED_REQUEST,
          "the request has an append, and also a subject, body or headers; move them into the append");
    }
    Subject subject = new Subject(append.getSubject());
    List<AppendMessage> messages = append.getMessagesList();
    if (messages.isEmpty() || messages.size() > MAX_APPEND_MESSAGES) {
      throw new BrokerException(
          Reason.BATCH_INVALID,
          "the append to \"%s\" contains %s messages; send 1 to %s"
              .formatted(subject, messages.size(), MAX_APPEND_MESSAGES),
          Map.of(ErrorStatus.FIELD, "append.messages"));
    }
    if (append.getSerializedSize() > limits.maxBodyBytes()) {
      throw new BrokerException(
          Reason.BODY_TOO_LARGE,
          "the append to \"%s\" is %s bytes; the limit is %s (limits.maxBodyBytes); append fewer or smaller messages"
              .formatted(subject, append.getSerializedSize(), limits.maxBodyBytes()));
    }
    List<AppendMessage> rest = messages.subList(1, messages.size());
    rest.forEach(next -> checkHeaders(next.getHeadersMap()));
    PublishRequest first =
        request.toBuilder()
            .clearAppend()
            .setSubject(subject.name())
            .setBody(messages.get(0).getBody())
            .putAllHeaders(messages.get(0).getHeadersMap())
            .build();
    return toSingleMessage(first)
        .followedBy(
            rest.stream().map(next -> new Content(next.getBody(), next.getHeadersMap())).toList());
  }

  private NewMessage toSingleMessage(PublishRequest request) {
    Subject subject = new Subject(request.getSubject());
    int bodyBytes = request.getBody().size();
    if (bodyBytes > limits.maxBodyBytes()) {
      throw new BrokerException(
          Reason.BODY_TOO_LARGE,
          String.format(
              "the message body for \"%s\" is %d bytes; the limit is %d (limits.maxBodyBytes)",
              subject, bodyBytes, limits.maxBodyBytes()));
    }
    if (request.getExpirationSeconds() < 0) {
      throw new BrokerException(
          Reason.EXPIRATION_INVALID,
          "expirationSeconds is "
              + request.getExpirationSeconds()
              + "; specify the number of seconds until the message expires, or 0 for no expiration");
    }
    if (request.getExpectedLastId() < 0) {
      throw new BrokerException(
          Reason.ID_INVALID,
          "expected_last_id is "
              + request.getExpectedLastId()
              + "; specify the ID of the subject's last message, or 0 if it has none",
          Map.of(ErrorStatus.FIELD, "expected_last_id"));
    }
    if (request.getDeliverAfterMillis() < 0 || request.getDeliverAfterMillis() > MAX_DELAY_MILLIS) {
      throw new BrokerException(
          Reason.DELAY_INVALID,
          "deliver_after_millis is %s; it must be between 0 and %s (366 days)"
              .formatted(request.getDeliverAfterMillis(), MAX_DELAY_MILLIS));
    }
    if (request.getExpirationSeconds() > 0
        && request.getExpirationSeconds() * 1000L <= request.getDeliverAfterMillis()) {
      throw new BrokerException(
          Reason.DELAY_INVALID,
          ("deliver_after_millis is %s, but the message expires after %s s, so no group"
                  + " would deliver it; increase the expiration")
              .formatted(request.getDeliverAfterMillis(), request.getExpirationSeconds()));
    }
    Map<String, String> headers = request.getHeadersMap();
    if (!headers.isEmpty()) {
      checkHeaders(headers);
    }
    return new NewMessage(
        subject,
        request.getBody(),
        request.getExpirationSeconds(),
        headers,
        idempotency(request.getIdempotencyKey()),
        request.hasExpectedLastId() ? request.getExpectedLastId() : NewMessage.ANY_HEAD,
        request.getDeliverAfterMillis(),
        List.of(),
        Publisher.NONE);
  }

  public NewMessage toBroadcast(PublishRequest request) {
    if (request.hasExpectedLastId()
        || request.getDeliverAfterMillis() != 0
        || request.hasAppend()) {
      throw new BrokerException(
          Reason.MALFORMED_REQUEST,
          "a broadcast has no ID and is not stored; omit expected_last_id,"
              + " deliver_after_millis and append, or use Publish instead");
    }
    return toNewMessage(request);
  }

  /**
   * Rejects a body that exceeds the subject's size limit, according to this node's view of the
   * subject settings.
   */
  public static void checkBody(NewMessage message, int maxBytes) {
    int bodyBytes = message.body().size();
    if (maxBytes != 0 && bodyBytes > maxBytes) {
      throw new BrokerException(
          Reason.BODY_TOO_LARGE,
          String.format(
              "the message body for \"%s\" is %d bytes; the limit for this subject is %d (max_body_bytes)",
              message.subject(), bodyBytes, maxBytes));
    }
    for (NewMessage next : message.rest()) {
      checkBody(next, maxBytes);
    }
  }

  public static Start start(SubscribeRequest request) {
    return switch (request.getStartCase()) {
      case FROM_ID -> {
        if (request.getFromId() < 1) {
          throw startInvalid("from_id", request.getFromId(), "IDs start at 1");
        }
        yield new Start.FromId(
            request.getFromId(),
            request.hasLastReceivedMillis() ? request.getLastReceivedMillis() : null);
      }
      case FROM_TIME_MILLIS -> {
        if (request.getFromTimeMillis() < 0) {
          throw startInvalid(
              "from_time_millis",
              request.getFromTimeMillis(),
              "specify milliseconds since the Unix epoch, or from_earliest");
        }
        yield new Start.FromTime(request.getFromTimeMillis());
      }
      case FROM_EARLIEST -> request.getFromEarliest() ? new Start.Earliest() : new Start.New();
      case FROM_POSITION -> {
        if (!SubjectPattern.hasWildcard(request.getSubject())) {
          throw new BrokerException(
              Reason.START_INVALID,
              "from_position requires a pattern; use from_id to resume a single subject",
              Map.of(ErrorStatus.FIELD, "from_position"));
        }
        yield new Start.FromPosition(request.getFromPosition());
      }
      case START_NOT_SET -> new Start.New();
    };
  }

  public static long id(long id) {
    if (id < 1) {
      throw new BrokerException(Reason.ID_INVALID, "id is " + id + "; IDs start at 1");
    }
    return id;
  }

  /** Returns whether a request is for the last message. */
  public static boolean isForLast(FetchRequest request) {
    if (request.getLast() && request.getId() != 0) {
      throw new BrokerException(
          Reason.ID_INVALID,
          "id is " + request.getId() + ", and last is set; specify only one of them");
    }
    return request.getLast();
  }

  public static int count(IncIdxRequest request) {
    int count = request.getCount();
    if (count < 0 || count > MAX_RESERVED_IDS) {
      throw new BrokerException(
          Reason.COUNT_INVALID,
          "count is %s; reserve 1 to %s IDs at a time (0 means 1)"
              .formatted(count, MAX_RESERVED_IDS));
    }
    return count == 0 ? 1 : count;
  }

  /**
   * Returns the error for a message that was rejected when its log entry was applied; see {@link
   * Outcome#isRejected}.
   */
  public static BrokerException rejection(NewMessage message, Outcome outcome, int position) {
    if (outcome.id(position) == Outcome.FENCED) {
      return new BrokerException(
          Reason.PUBLISHER_FENCED,
          "this message to \"%s\" was not stored, because its publisher has used a later epoch; send it with the current epoch, and give each process its own random publisher ID"
              .formatted(message.subject()));
    }
    OptionalLong head = outcome.unexpectedHead(position);
    if (head.isEmpty()) {
      return keyReused(message, outcome.id(position));
    }
    String text =
        head.getAsLong() == message.expectedLastId()
            ? "expected_last_id is %s, but the last message of \"%s\", %s, is not the previous message of this batch; read it before retrying"
            : "expected_last_id is %s, but the last ID of \"%s\" is %s; read the subject again before retrying";
    return new BrokerException(
        Reason.UNEXPECTED_LAST_ID,
        text.formatted(message.expectedLastId(), message.subject(), head.getAsLong()),
        Map.of("lastId", Long.toString(head.getAsLong())));
  }

  /**
   * Returns the error for an idempotency key that was already used for message {@code firstId},
   * whose content differs.
   */
  private static BrokerException keyReused(NewMessage message, long firstId) {
    return new BrokerException(
        Reason.IDEMPOTENCY_KEY_REUSED,
        String.format(
            "the idempotency_key of this message to \"%s\" belongs to message %d, which"
                + " has different content; use a different key for each message",
            message.subject(), firstId),
        Map.of("id", Long.toString(firstId)));
  }

  private void checkHeaders(Map<String, String> headers) {
    long bytes = 0;
    for (Map.Entry<String, String> header : headers.entrySet()) {
      int keyBytes = utf8Bytes(header.getKey());
      if (keyBytes < 1 || keyBytes > MAX_HEADER_KEY_BYTES) {
        throw new BrokerException(
            Reason.HEADERS_INVALID,
            "a header key is %s bytes; each key must be 1 to %s bytes of UTF-8"
                .formatted(keyBytes, MAX_HEADER_KEY_BYTES));
      }
      bytes += keyBytes + utf8Bytes(header.getValue());
    }
    if (bytes > MAX_HEADER_BYTES) {
      throw new BrokerException(
          Reason.HEADERS_INVALID,
          String.format(
              "header keys and values total %d bytes; the limit is %d; put large values in the body",
              bytes, MAX_HEADER_BYTES));
    }
  }

  private @Nullable Idempotency idempotency(String key) {
    if (key.isEmpty()) {
      return null;
    }
    int bytes = utf8Bytes(key);
    if (bytes > MAX_IDEMPOTENCY_KEY_BYTES) {
      throw new BrokerException(
          Reason.IDEMPOTENCY_KEY_INVALID,
          "idempotency_key is %s bytes; the limit is %s; use a UUID or a hash"
              .formatted(bytes, MAX_IDEMPOTENCY_KEY_BYTES));
    }
    return new Idempotency(key, (int) limits.idempotencyWindow().toSeconds());
  }

  private static BrokerException startInvalid(String field, long value, String remedy) {
    return new BrokerException(
        Reason.START_INVALID,
        field + " is " + value + "; " + remedy,
        Map.of(ErrorStatus.FIELD, field));
  }

  private static int utf8Bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8).length;
  }
}

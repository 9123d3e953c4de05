package org.raftbroker.cli;

import io.grpc.Status;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.raftbroker.cli.messages.ChecksumChain;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.admin.SubjectSettings;

/** In-memory subjects, shared by {@link MemoryBroker}s to simulate replication. Thread-safe. */
public final class MemoryStore {
  private final NavigableMap<String, Log> logs = new TreeMap<>();
  private final MemorySubjects subjects = new MemorySubjects(this);

  /** The messages and the settings of one subject. */
  static final class Log {
    final NavigableMap<Long, MessageResponse> messages = new TreeMap<>();
    private final Map<String, Long> idByKey = new HashMap<>();
    private final List<Consumer<MessageResponse>> listeners = new ArrayList<>();
    private final List<Long> expired = new ArrayList<>();
    private long lastMessageId;
    private int checksum;

    /** Whether the subject exists: it was created or published to, and not deleted since. */
    boolean known;

    SubjectSettings settings = MemorySubjects.NO_SETTINGS;
    long head;
    long firstId = 1;
    long archivedId;
  }

  public MemorySubjects subjects() {
    return subjects;
  }

  public synchronized long publish(PublishRequest request) {
    check(request.getSubject());
    Log log = log(request.getSubject());
    String key = request.getIdempotencyKey();
    Long known = log.idByKey.get(key);
    if (!key.isEmpty() && known != null) {
      return known;
    }
    long id = ++log.head;
    log.known = true;
    log.checksum = ChecksumChain.checksum(log.checksum, id, request.getBody());
    MessageResponse message =
        MessageResponse.newBuilder()
            .setSubject(request.getSubject())
            .setBody(request.getBody())
            .setId(id)
            .setPublishedAtMillis(1000 * id)
            .setExpiresAtMillis(
                request.getExpirationSeconds() == 0
                    ? 0
                    : 1000 * (id + request.getExpirationSeconds()))
            .putAllHeaders(request.getHeadersMap())
            .setPreviousId(log.lastMessageId)
            .setChecksum(log.checksum)
            .build();
    log.lastMessageId = id;
    log.messages.put(id, message);
    log.idByKey.put(key, id);
    List.copyOf(log.listeners).forEach(listener -> listener.accept(message));
    return id;
  }

  public synchronized MessageResponse fetch(String subject, long id) {
    check(subject);
    Log log = log(subject);
    MessageResponse message = log.messages.get(id);
    if (message != null) {
      return message;
    }
    if (id < log.firstId) {
      throw new Rejection(
          Status.Code.NOT_FOUND, "MESSAGE_REMOVED", "message " + id + " was removed");
    }
    if (log.expired.contains(id)) {
      throw new Rejection(Status.Code.NOT_FOUND, "MESSAGE_EXPIRED", "message " + id + " expired");
    }
    throw id <= log.head
        ? new Rejection(Status.Code.NOT_FOUND, "ID_RESERVED", "id " + id + " has no message")
        : new Rejection(
            Status.Code.NOT_FOUND,
            "ID_NOT_PUBLISHED",
            "id " + id + " of \"" + subject + "\" has not been published, the head is " + log.head);
  }

  public synchronized long reserve(String subject, int count) {
    check(subject);
    Log log = log(subject);
    log.head += count;
    log.known = true;
    return log.head;
  }

  synchronized int broadcast(PublishRequest request) {
    check(request.getSubject());
    MessageResponse message =
        MessageResponse.newBuilder()
            .setSubject(request.getSubject())
            .setBody(request.getBody())
            .build();
    List<Consumer<MessageResponse>> listeners = List.copyOf(log(request.getSubject()).listeners);
    listeners.forEach(listener -> listener.accept(message));
    return listeners.size();
  }

  /**
   * Replays the messages starting at an ID, calls {@code atHead} with the highest ID, and then
   * delivers new messages.
   */
  synchronized void subscribe(
      String subject, long fromId, Consumer<MessageResponse> listener, Consumer<Long> atHead) {
    check(subject);
    Log log = log(subject);
    log.messages.tailMap(fromId).values().forEach(listener);
    atHead.accept(log.head);
    log.listeners.add(listener);
  }

  synchronized void unsubscribe(String subject, Consumer<MessageResponse> listener) {
    log(subject).listeners.remove(listener);
  }

  synchronized int subscriptions(String subject) {
    return log(subject).listeners.size();
  }

  synchronized long head(String subject) {
    return log(subject).head;
  }

  /** Returns the first ID that was published at or after a time. */
  synchronized long firstIdFrom(String subject, long millis) {
    return log(subject).messages.values().stream()
        .filter(message -> message.getPublishedAtMillis() >= millis)
        .mapToLong(MessageResponse::getId)
        .findFirst()
        .orElse(log(subject).head + 1);
  }

  /** Replaces a message, which a real broker must never do. */
  public synchronized void replace(String subject, long id, MessageResponse message) {
    log(subject).messages.put(id, message);
  }

  public synchronized void lose(String subject, long id) {
    log(subject).messages.remove(id);
  }

  public synchronized void expire(String subject, long id) {
    lose(subject, id);
    log(subject).expired.add(id);
  }

  Log log(String subject) {
    return logs.computeIfAbsent(subject, name -> new Log());
  }

  /** Returns the sorted names that follow {@code name}, including subjects that were only read. */
  List<String> namesAfter(String name) {
    return List.copyOf(logs.tailMap(name, false).keySet());
  }

  private static void check(String subject) {
    if (subject.isEmpty() || subject.contains(" ")) {
      throw new Rejection(
          Status.Code.INVALID_ARGUMENT,
          "SUBJECT_INVALID",
          "subject \"" + subject + "\" is invalid");
    }
  }
}

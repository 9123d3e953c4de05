package org.raftbroker.simulation;

import com.google.protobuf.ByteString;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;

/** Checks appends, reads and last messages against the guarantees of an event stream. */
final class StreamChecker {
  private final Checker checker;
  private final Map<ByteString, NewMessage> appendsByFirstBody = new HashMap<>();
  // The last ID of each stored append, keyed by subject and first ID.
  private final Map<String, NavigableMap<Long, Long>> storedIds = new HashMap<>();
  private final Map<String, Long> acknowledgedIds = new TreeMap<>();

  StreamChecker(Checker checker) {
    this.checker = checker;
  }

  void appending(NewMessage append) {
    appendsByFirstBody.put(append.body(), append);
  }

  /** Checks the messages of one committed entry. */
  void committed(List<StoredMessage> messages) {
    for (int i = 0; i < messages.size(); i++) {
      NewMessage append = appendsByFirstBody.remove(Checker.body(messages.get(i)));
      if (append != null) {
        committed(append, messages.subList(i, Math.min(i + append.count(), messages.size())));
      }
    }
  }

  private void committed(NewMessage append, List<StoredMessage> stored) {
    long firstId = stored.get(0).id();
    long lastId = stored.getLast().id();
    List<ByteString> bodies =
        Stream.concat(Stream.of(append), append.rest().stream()).map(NewMessage::body).toList();
    Violation.unless(
        stored.stream().map(Checker::body).toList().equals(bodies)
            && lastId - firstId + 1 == append.count(),
        "an append is partial",
        append.subject(),
        firstId);
    Violation.unless(
        MessageFrame.previousId(stored.get(0).frame()) <= append.expectedLastId(),
        "two appends win the same race",
        append.subject(),
        firstId);
    of(append.subject().name()).put(firstId, lastId);
  }

  void acknowledged(NewMessage append, long lastId) {
    checker.published(append, lastId - append.rest().size());
    acknowledgedIds.merge(append.subject().name(), lastId, Math::max);
  }

  void conflicted(NewMessage append) {
    Violation.unless(
        checker.head(append.subject().name()) > append.expectedLastId(),
        "an append conflicts without a rival",
        append.subject(),
        append.expectedLastId());
  }

  /** Returns each matching subject's highest acknowledged ID, which a later read must reach. */
  Map<String, Long> acknowledgedIds(SubjectPattern wanted) {
    Map<String, Long> ids = new TreeMap<>(acknowledgedIds);
    ids.keySet().removeIf(subject -> !wanted.matches(new Subject(subject)));
    return ids;
  }

  /** Checks the last IDs that a stream has delivered when it says that it has caught up. */
  void caughtUp(Map<String, Long> requiredIds, Map<String, Long> lastIds) {
    requiredIds.forEach((subject, id) ->
        Violation.unless(
            !checker.hasMessageBetween(subject, lastIds.getOrDefault(subject, 0L), id),
            "a read is short",
            subject,
            id));
    lastIds.forEach((subject, id) ->
        Violation.unless(
            !checker.hasMessageBetween(subject, id, endOfAppend(subject, id)),
            "a read ends inside an append",
            subject,
            id));
  }

  void fetchedLast(StoredMessage last, long requiredId) {
    Violation.unless(
        last.id() >= requiredId && last.id() == endOfAppend(last.subject().name(), last.id()),
        "a message is wrongly called the last",
        last.subject(),
        last.id());
  }

  private long endOfAppend(String subject, long id) {
    Map.Entry<Long, Long> append = of(subject).floorEntry(id);
    return append == null ? id : append.getValue();
  }

  private NavigableMap<Long, Long> of(String subject) {
    return storedIds.computeIfAbsent(subject, absent -> new TreeMap<>());
  }
}

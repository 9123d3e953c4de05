package org.raftbroker.systemtests.runner;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;

/** What the writers of one event stream have observed, and its check. Thread-safe. */
final class StreamHistory {
  static final int APPEND_MESSAGES = 3;

  private final Map<String, Long> acknowledgedIds = new HashMap<>();
  private final List<String> rejected = new ArrayList<>();
  private final List<String> violations = new ArrayList<>();
  private long highestAcknowledgedId;

  /** A stored message. Its body names its append, that append's condition and its place in it. */
  record Event(long id, String append, long expectedLastId, int index) {
    static List<String> bodies(String append, long expectedLastId) {
      return IntStream.range(0, APPEND_MESSAGES)
          .mapToObj(index -> append + " " + expectedLastId + " " + index)
          .toList();
    }

    static Event parse(long id, String body) {
      String[] words = body.split(" ", -1);
      return new Event(id, words[0], Long.parseLong(words[1]), Integer.parseInt(words[2]));
    }

    boolean endsAppend() {
      return index == APPEND_MESSAGES - 1;
    }
  }

  synchronized void acknowledged(String append, long lastId) {
    acknowledgedIds.put(append, lastId);
    highestAcknowledgedId = Math.max(highestAcknowledgedId, lastId);
  }

  synchronized void rejected(String append) {
    rejected.add(append);
  }

  /** Returns the ID that a read which starts now must reach. */
  synchronized long requiredId() {
    return highestAcknowledgedId;
  }

  /** Records where a read has ended, or which message was returned as the last one. */
  synchronized void endedAt(Event last, long requiredId) {
    if (last.id < requiredId) {
      violations.add(
          "a read is short: it ended at %s, although %s was acknowledged"
              .formatted(last.id, requiredId));
    } else if (!last.endsAppend()) {
      violations.add("a read ends inside an append, at " + last.id);
    }
  }

  synchronized int appends() {
    return acknowledgedIds.size();
  }

  synchronized int conflicts() {
    return rejected.size();
  }

  /** Returns the violations, given the whole stream. */
  synchronized List<String> check(List<Event> stream) {
    List<String> found = new ArrayList<>(violations);
    Map<String, Long> storedIds = new HashMap<>();
    long previousId = 0;
    for (int i = 0; i < stream.size(); i += APPEND_MESSAGES) {
      Event first = stream.get(i);
      List<Event> whole =
          IntStream.range(0, APPEND_MESSAGES)
              .mapToObj(n -> new Event(first.id + n, first.append, first.expectedLastId, n))
              .toList();
      if (!stream.subList(i, Math.min(i + APPEND_MESSAGES, stream.size())).equals(whole)) {
        found.add("an append is partial, at " + first.id);
        return found;
      }
      if (first.expectedLastId != previousId) {
        found.add("two appends won the race after " + first.expectedLastId);
      }
      previousId = first.id + APPEND_MESSAGES - 1;
      storedIds.put(first.append, previousId);
    }
    if (!storedIds.entrySet().containsAll(acknowledgedIds.entrySet())) {
      found.add("an acknowledged append is missing or has other IDs");
    }
    if (rejected.stream().anyMatch(storedIds::containsKey)) {
      found.add("a rejected append was stored");
    }
    return found;
  }
}

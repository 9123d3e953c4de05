package org.raftbroker.systemtests.history;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Checks the order of IDs. If one call was acknowledged before another began, it has the lower ID.
 * On a publish stream, a later message has the higher ID. So has a client library's later message,
 * even if the library has given up on the earlier one.
 */
final class OrderCheck {
  private OrderCheck() {}

  static void check(SubjectHistory history, Findings findings) {
    checkTime(history, findings);
    checkStreams(history, findings);
    checkClients(history, findings);
  }

  private static void checkClients(SubjectHistory history, Findings findings) {
    Map<ByteString, Long> idByBody = new HashMap<>();
    history.anyLog().messages().forEach(message -> idByBody.put(message.body(), message.id()));
    Map<String, Long> lastIdByClient = new HashMap<>();
    for (Publish publish : history.publishes()) {
      Long id = idByBody.get(publish.body());
      Long earlier =
          id == null || publish.client() == null ? null : lastIdByClient.put(publish.client(), id);
      if (earlier != null && id != null && earlier > id) {
        findings.add(
            Finding.Kind.REORDERED,
            history.subject(),
            earlier,
            "id %s is stored behind id %s, which %s published later"
                .formatted(earlier, id, publish.client()));
      }
    }
  }

  /** An ID, and the time range in which the broker assigned it. */
  private record Given(long id, long notBeforeNanos, long notAfterNanos) {}

  private static void checkTime(SubjectHistory history, Findings findings) {
    List<Given> given = given(history);
    Given earliestAbove = null;
    for (int i = given.size() - 1; i >= 0; i--) {
      Given one = given.get(i);
      if (earliestAbove != null && earliestAbove.notAfterNanos() < one.notBeforeNanos()) {
        findings.add(
            Finding.Kind.REORDERED,
            history.subject(),
            one.id(),
            "id "
                + earliestAbove.id()
                + " was acknowledged "
                + (one.notBeforeNanos() - earliestAbove.notAfterNanos()) / 1_000
                + " µs before the call that got id "
                + one.id()
                + " began");
      }
      if (earliestAbove == null || one.notAfterNanos() < earliestAbove.notAfterNanos()) {
        earliestAbove = one;
      }
    }
  }

  /** Returns the IDs in ascending order. */
  private static List<Given> given(SubjectHistory history) {
    Map<ByteString, Publish> publishByBody = new HashMap<>();
    history.publishes().forEach(p -> publishByBody.put(p.body(), p));
    List<Given> given = new ArrayList<>();
    for (Received message : history.anyLog().messages()) {
      Publish publish = publishByBody.get(message.body());
      if (publish != null) {
        given.add(given(publish, message.id()));
      }
    }
    for (Reservation r : history.acknowledgedReservations()) {
      given.add(new Given(r.lastId(), r.attempt().invokedAtNanos(), r.attempt().endedAtNanos()));
    }
    given.sort(Comparator.comparingLong(Given::id));
    return given;
  }

  private static Given given(Publish publish, long id) {
    long notBefore = publish.firstInvokedAtNanos();
    long notAfter = Long.MAX_VALUE;
    for (Attempt attempt : publish.attempts()) {
      if (attempt.acknowledgedId() == id) {
        notAfter = Math.min(notAfter, attempt.endedAtNanos());
        if (publish.key() == null) {
          // Without an idempotency key, the ID cannot come from an earlier attempt.
          notBefore = attempt.invokedAtNanos();
        }
      }
    }
    return new Given(id, notBefore, notAfter);
  }

  private static void checkStreams(SubjectHistory history, Findings findings) {
    Map<String, Long> lastIdByStream = new HashMap<>();
    for (Publish publish : history.publishes()) {
      if (publish.attempts().isEmpty()) {
        continue;
      }
      // Check first attempts only: a retry may return the ID of an earlier attempt.
      Attempt attempt = publish.attempts().get(0);
      String stream = attempt.stream();
      if (stream == null || !attempt.isAcknowledged()) {
        continue;
      }
      long id = attempt.acknowledgedId();
      long last = lastIdByStream.getOrDefault(stream, 0L);
      if (id <= last) {
        findings.add(
            Finding.Kind.REORDERED,
            history.subject(),
            id,
            "on stream " + stream + " id " + last + " came before id " + id);
      }
      lastIdByStream.put(stream, Math.max(last, id));
    }
  }
}

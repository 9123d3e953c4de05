package org.raftbroker.systemtests.history;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.raftbroker.systemtests.history.SubscriberRecord.Begin;

/** Checks that each subscriber received all messages after its start, in order, exactly once. */
final class SubscriberCheck {
  private final SubjectHistory history;
  private final NodeLog log;
  private final Findings findings;

  private SubscriberCheck(SubjectHistory history, Findings findings) {
    this.history = history;
    this.log = history.anyLog();
    this.findings = findings;
  }

  static void check(SubjectHistory history, Findings findings) {
    SubscriberCheck check = new SubscriberCheck(history, findings);
    history.subscribers().forEach(check::check);
  }

  private void check(SubscriberRecord subscriber) {
    List<Received> deliveries = subscriber.deliveries();
    checkContent(subscriber, deliveries);
    checkOrder(subscriber, deliveries);
    checkBegin(subscriber, deliveries);
    long lastDelivered = deliveries.stream().mapToLong(Received::id).max().orElse(0);
    boolean owesAny = firstRequiredId(subscriber) <= log.lastId();
    if (subscriber.isOwedAll() && owesAny && lastDelivered < log.lastId()) {
      add(
          Finding.Kind.STREAM_GAP,
          subscriber,
          "end",
          "received nothing after id " + lastDelivered + ", but the last id is " + log.lastId());
    }
  }

  private void checkContent(SubscriberRecord subscriber, List<Received> deliveries) {
    for (Received message : deliveries) {
      Received held = log.byId(message.id());
      if (held == null) {
        findings.add(
            Finding.Kind.LOST,
            history.subject(),
            message.id(),
            subscriber.name() + " received " + message + ", which " + log.node() + " lacks");
      } else if (!held.sameAs(message)) {
        findings.add(
            Finding.Kind.ALTERED,
            history.subject(),
            subscriber.name() + message.id(),
            subscriber.name() + " received " + message + ", " + log.node() + " has " + held);
      }
    }
  }

  private void checkOrder(SubscriberRecord subscriber, List<Received> deliveries) {
    Set<Long> seen = new HashSet<>();
    long last = 0;
    for (Received message : deliveries) {
      long id = message.id();
      if (!seen.add(id)) {
        add(Finding.Kind.STREAM_DUPLICATE, subscriber, id, "received id " + id + " twice");
      } else if (id < last) {
        add(Finding.Kind.STREAM_REORDERED, subscriber, id, "received " + id + " after " + last);
      } else if (last != 0) {
        Received expected = log.firstAtOrAfter(last + 1);
        if (expected != null && expected.id() < id) {
          add(
              Finding.Kind.STREAM_GAP,
              subscriber,
              id,
              "received id " + id + " after " + last + ", without " + expected.id());
        }
      }
      last = Math.max(last, id);
    }
  }

  private void checkBegin(SubscriberRecord subscriber, List<Received> deliveries) {
    if (deliveries.isEmpty()) {
      return;
    }
    long first = deliveries.get(0).id();
    long owed = firstRequiredId(subscriber);
    if (first > owed) {
      Received expected = log.firstAtOrAfter(owed);
      if (expected != null && expected.id() < first) {
        add(
            Finding.Kind.STREAM_GAP,
            subscriber,
            "begin",
            "began with id " + first + ", without " + expected.id());
      }
    }
    long asked = askedFrom(subscriber);
    if (first < asked) {
      add(
          Finding.Kind.STREAM_BEFORE_START,
          subscriber,
          "begin",
          "began with id " + first + ", but asked from " + asked + " on");
    }
  }

  /**
   * Returns the lowest ID that the subscriber must receive; {@link Long#MAX_VALUE} if there is
   * none.
   */
  private long firstRequiredId(SubscriberRecord subscriber) {
    if (subscriber.begin() instanceof Begin.FromId from) {
      return from.id();
    }
    return history.publishes().stream()
        .filter(p -> p.firstInvokedAtNanos() > subscriber.inPlaceAtNanos())
        .flatMap(p -> log.idsOf(p.body()).stream())
        .mapToLong(Long::longValue)
        .min()
        .orElse(Long.MAX_VALUE);
  }

  /** Returns the lowest ID that the subscriber may receive. */
  private long askedFrom(SubscriberRecord subscriber) {
    if (subscriber.begin() instanceof Begin.FromId from) {
      return from.id();
    }
    return history.publishes().stream()
            .flatMap(p -> p.attempts().stream())
            .filter(a -> a.isAcknowledged() && a.endedAtNanos() < subscriber.askedAtNanos())
            .mapToLong(Attempt::acknowledgedId)
            .max()
            .orElse(0)
        + 1;
  }

  private void add(Finding.Kind kind, SubscriberRecord subscriber, Object about, String what) {
    findings.add(
        kind, history.subject(), subscriber.name() + about, subscriber.name() + " " + what);
  }
}

package org.raftbroker.systemtests.history;

import java.util.List;

/**
 * Checks a history against the broker's guarantees:
 *
 * <ul>
 *   <li>Every node has each acknowledged message, at the acknowledged ID, with the same bytes.
 *   <li>A message with an idempotency key exists at most once, no matter how many attempts there
 *       were, and every acknowledgement names the same ID. A message without a key exists once for
 *       each acknowledgement, and at most once more for each attempt without a definite outcome. If
 *       all attempts were rejected, the message does not exist.
 *   <li>If a publish was acknowledged before another began, it has the lower ID. IDs also increase
 *       in the order of a publish stream.
 *   <li>Every ID up to the last is either one message or reserved once, never both.
 *   <li>All nodes have the same IDs, bodies and times, and their previous IDs and checksums form a
 *       chain.
 *   <li>A subscriber received each message from its start on, in order, once, with the bytes that
 *       all nodes have. This also holds if the subscriber reconnected.
 *   <li>A fetch saw everything that was acknowledged, delivered or fetched before it began.
 * </ul>
 *
 * Pure: the same history gives the same verdict. Not thread-safe; nothing may be recorded during
 * the check.
 */
public final class HistoryChecker {
  private HistoryChecker() {}

  public static Verdict check(History history) {
    Findings findings = new Findings();
    long acknowledged = 0;
    long uncertain = 0;
    long delivered = 0;
    long fetched = 0;
    for (SubjectHistory subject : history.bySubject()) {
      check(history, subject, findings);
      for (Publish publish : subject.publishes()) {
        List<Attempt> attempts = publish.attempts();
        if (attempts.stream().anyMatch(Attempt::isAcknowledged)) {
          acknowledged++;
        } else if (attempts.stream().anyMatch(Attempt::isUncertain)) {
          uncertain++;
        }
      }
      delivered += subject.subscribers().stream().mapToLong(SubscriberRecord::size).sum();
      fetched +=
          subject.fetches().stream().filter(f -> f.response() instanceof FetchCall.Found).count();
    }
    return new Verdict(
        findings.shown(), findings.countByKind(), acknowledged, uncertain, delivered, fetched);
  }

  private static void check(History history, SubjectHistory subject, Findings findings) {
    for (String node : history.nodes()) {
      if (!subject.logByNode().containsKey(node)) {
        findings.add(
            Finding.Kind.INCOMPLETE, subject.subject(), node, "node " + node + " was not read");
      }
    }
    if (subject.logByNode().isEmpty()) {
      return;
    }
    NodeLogCheck.check(subject, findings);
    PublishCheck.check(subject, findings);
    OrderCheck.check(subject, findings);
    SubscriberCheck.check(subject, findings);
    FetchCheck.check(subject, findings);
  }
}

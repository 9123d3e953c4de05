package org.raftbroker.raft.apply;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogExpire;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.storage.Changes.RemovedRange;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardView.ExpiringKeys;
import org.raftbroker.storage.ShardView.ExpiringMessage;
import org.raftbroker.storage.SubjectState;

/**
 * Performs one entry's share of background work: removes expired and logically deleted rows, and
 * continues the groups' scans for pre-existing work.
 */
final class ExpiryRules {
  /**
   * Maximum total size of the logically deleted messages that one entry removes from the store. The
   * limit is needed because each message must be read to determine its size. Every replica must
   * stop at the same message, so this limit must be identical on all replicas.
   */
  private static final long MAX_REMOVED_BYTES = 8 * 1024 * 1024;

  /**
   * The multiplier for Fibonacci hashing, which distributes log indexes evenly regardless of their
   * stride.
   */
  private static final long GOLDEN_RATIO = 0x9E3779B97F4A7C15L;

  List<ExpiringMessage> expiredMessages = List.of();
  List<ExpiringKeys> expiredKeys = List.of();

  private final EntryEdits edits;
  private boolean expired;

  ExpiryRules(EntryEdits edits) {
    this.edits = edits;
  }

  Outcome expire(LogExpire expire) {
    if (expired) {
      // Expire only once per entry, because the view would return the same rows again.
      return Outcome.NO_IDS;
    }
    expired = true;
    expiredMessages = edits.view.expiredMessages(edits.nowMillis, expire.getMaxRows());
    for (ExpiringMessage message : expiredMessages) {
      // Update the subject's totals only if the message still exists. Messages removed by a purge
      // or a limit remain in the expiry index.
      Subject subject = message.subject();
      if (subject != null
          && !message.isEvictedRange()
          && message.id() > edits.subject(subject).kept().removedId()) {
        edits.put(subject, edits.subject(subject).without(1, message.frameBytes()));
      }
    }
    expiredKeys = edits.view.expiredKeys(edits.nowMillis, expire.getMaxRows());
    if (edits.removesLocally()) {
      removeUnreadable(expire.getMaxRows());
    }
    continueGroupScans();
    return Outcome.NO_IDS;
  }

  private void continueGroupScans() {
    List<Group> searches = new ArrayList<>(edits.view.searchingGroups());
    if (!edits.follows(LegacyRule.FIXED_SCAN_ORDER)) {
      // Rotate the order of the group scans. They share one budget, which the first group would
      // otherwise always use up.
      Collections.rotate(searches, Long.hashCode(edits.logIndex * GOLDEN_RATIO));
    }
    for (Group searching : searches) {
      Group group = edits.groups.group(searching.name());
      if (group != null) {
        edits.work.search(group, Map.of());
      }
    }
  }

  private void removeUnreadable(int maxMessages) {
    Map<Long, List<ExpiringMessage>> expiredByNumber =
        expiredMessages.stream()
            .filter(message -> !message.isEvictedRange())
            .collect(Collectors.groupingBy(ExpiringMessage::subjectNumber));
    for (RemovedRange run : edits.view.unreadable(maxMessages, MAX_REMOVED_BYTES)) {
      long messages = run.messages();
      long bytes = run.bytes();
      for (ExpiringMessage message : expiredByNumber.getOrDefault(run.subjectNumber(), List.of())) {
        if (run.fromId() <= message.id() && message.id() <= run.toId()) {
          messages--;
          bytes -= message.frameBytes();
        }
      }
      SubjectState state = edits.subject(run.subject());
      edits.put(run.subject(), state.without(messages, bytes).removedUpTo(run.toId()));
      edits.removed.add(run);
      edits.removals.add(run.subject());
    }
  }
}

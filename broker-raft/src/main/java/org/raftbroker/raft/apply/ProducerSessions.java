package org.raftbroker.raft.apply;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.storage.OriginState;
import org.raftbroker.storage.Outcome;

/** Deduplicates one entry's submissions by origin (producer session) and sequence number. */
final class ProducerSessions {
  /**
   * How long an origin (producer session) is retained after its last submission. Far longer than
   * any retry takes.
   */
  private static final long ORIGIN_MEMORY_MILLIS = Duration.ofHours(1).toMillis();

  /**
   * Maximum total number of message IDs (4 MiB) in the results that are cached to respond to
   * duplicate submissions. This is enough for 16 nodes to fill their deduplication windows.
   */
  private static final long MAX_ORIGIN_IDS = 512 * 1024;

  final Map<Long, OriginState> origins = new LinkedHashMap<>();
  final Set<Long> forgottenOrigins = new LinkedHashSet<>();

  private final EntryEdits edits;
  private boolean hasNewOrigin;

  ProducerSessions(EntryEdits edits) {
    this.edits = edits;
  }

  /**
   * Passes a submission's command to {@code rules}, unless it is a duplicate, is out of order, or
   * belongs to another shard.
   */
  Outcome applyOnce(Submission submission, Function<Command, Outcome> rules) {
    if (submission.origin() == Submission.NO_ORIGIN) {
      return submission.command().isWithin(edits.range)
          ? rules.apply(submission.command())
          : Outcome.MOVED;
    }
    OriginState origin =
        origins.getOrDefault(submission.origin(), edits.view.origins().get(submission.origin()));
    if (origin == null) {
      forgetSilentOrigins();
      hasNewOrigin = true;
      origin = OriginState.NEW;
    }
    if (submission.sequence() <= origin.lastSequence()) {
      Outcome before = origin.outcome(submission.sequence());
      return before == null ? Outcome.OUT_OF_ORDER : before;
    }
    if (submission.sequence() > origin.lastSequence() + 1) {
      return Outcome.OUT_OF_ORDER;
    }
    // Check the hash range after deduplication, because a retry of a submission that was applied
    // before the split must return the original result.
    if (!submission.command().isWithin(edits.range)) {
      return Outcome.MOVED;
    }
    Outcome outcome = rules.apply(submission.command());
    forgottenOrigins.remove(submission.origin()); // the session is active again
    origins.put(
        submission.origin(), origin.applied(submission.sequence(), edits.nowMillis, outcome));
    return outcome;
  }

  /**
   * Retires old producer sessions (origins) to bound the deduplication state. Sessions accumulate,
   * because a sender abandons its session whenever a submission is rejected.
   */
  void retireOldOrigins() {
    if (!hasNewOrigin || edits.follows(LegacyRule.UNBOUNDED_SESSIONS)) {
      return;
    }
    List<Map.Entry<Long, OriginState>> newestFirst =
        new ArrayList<>(new TreeMap<>(edits.view.origins()).entrySet());
    newestFirst.removeIf(origin ->
        origins.containsKey(origin.getKey()) || forgottenOrigins.contains(origin.getKey()));
    newestFirst.sort(Comparator.comparingLong(origin -> -origin.getValue().lastTimeMillis()));
    long ids = 0;
    for (Map.Entry<Long, OriginState> origin : newestFirst) {
      long own = origin.getValue().ids();
      ids += own;
      if (own > 0 && ids > MAX_ORIGIN_IDS) {
        forgottenOrigins.add(origin.getKey());
        origins.put(origin.getKey(), origin.getValue().retired());
      }
    }
  }

  private void forgetSilentOrigins() {
    new TreeMap<>(edits.view.origins())
        .forEach((id, origin) -> {
          if (origin.lastTimeMillis() + ORIGIN_MEMORY_MILLIS < edits.nowMillis
              && !origins.containsKey(id)) {
            forgottenOrigins.add(id);
          }
        });
  }
}

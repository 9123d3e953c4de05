package org.raftbroker.raft.apply;

import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.stream.Collectors;
import org.raftbroker.retention.Recovery;
import org.raftbroker.retention.Retention;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.ShardView;
import org.raftbroker.storage.SubjectState;

/**
 * Determines how many IDs a recovery skips, based on an estimated upper bound on the IDs that each
 * subject has used since the recovery point. The bound is {@code minIds} or twice the number
 * projected from the subject's earlier rate, whichever is larger.
 *
 * @param minIds the minimum number of IDs to skip in every subject
 * @param followsRates whether to skip more IDs for busy subjects; false if the operator specified
 *     the count
 * @param earlierTotal the highest {@code Retention.skippedIds} value produced by any other recovery
 *     since the recovery point. This recovery skips beyond that value
 */
public record IdSkip(long minIds, boolean followsRates, long earlierTotal) {
  private static final int RATE_FACTOR = 2;

  /**
   * Rates are averaged over at least an hour, so that a burst is not mistaken for a steady rate.
   */
  private static final long RATE_WINDOW_MILLIS = 3_600_000;

  /**
   * Maximum number of subjects with an individual skip count. Above this limit, the skip count of
   * all subjects is raised.
   */
  private static final int MAX_BUSY_SUBJECTS = 1_024;

  private static final int PAGE_SUBJECTS = 1_000;

  /**
   * Computes a shard's recovery record for the given recovery point and wall-clock time. Scans all
   * subjects of the shard.
   */
  public Recovery decide(ShardView view, long pointMillis, long timeMillis, boolean isDrill) {
    long offset = Math.max(0, earlierTotal - view.retention().skippedIds());
    long skippedIds = offset + minIds;
    var busy = new PriorityQueue<Map.Entry<String, Long>>(Map.Entry.comparingByValue());
    List<KnownSubject> page = followsRates ? view.subjects("", "", PAGE_SUBJECTS) : List.of();
    while (!page.isEmpty()) {
      for (KnownSubject known : page) {
        long ids =
            offset + (long) (RATE_FACTOR * idsPerMilli(view, known) * (timeMillis - pointMillis));
        if (ids > skippedIds) {
          busy.add(Map.entry(known.subject().name(), ids));
        }
        if (busy.size() > MAX_BUSY_SUBJECTS) {
          skippedIds = busy.remove().getValue();
        }
      }
      page = view.subjects("", page.getLast().subject().name(), PAGE_SUBJECTS);
    }
    return new Recovery(
        pointMillis,
        view.lastTimeMillis() + 1,
        timeMillis,
        skippedIds,
        busy.stream().collect(Collectors.toMap(Map.Entry::getKey, Map.Entry::getValue)),
        isDrill,
        false);
  }

  /**
   * Returns a subject's ID allocation rate: the higher of its lifetime average and its average over
   * the last hour.
   */
  private static double idsPerMilli(ShardView view, KnownSubject known) {
    SubjectState state = known.state();
    Retention retention = view.retention();
    long usedIds =
        state.highestUsedId(known.subject(), retention)
            - Math.max(retention.floor(known.subject()), view.archive().idFloor());
    for (Recovery earlier : retention.recoveries()) {
      usedIds -= earlier.skippedIdsOf(known.subject()) - earlier.skippedIds();
    }
    long ageMillis = Math.max(RATE_WINDOW_MILLIS, view.lastTimeMillis() - state.createdAtMillis());
    long windowStart = view.lastTimeMillis() - RATE_WINDOW_MILLIS;
    long recentIds = 0;
    if (state.head().millis() >= windowStart) {
      long fromId = view.firstIdAtOrAfter(known.subject(), windowStart);
      recentIds = Math.min(state.stored().messages(), state.lastId() - fromId + 1);
    }
    return Math.max((double) usedIds / ageMillis, (double) recentIds / RATE_WINDOW_MILLIS);
  }
}

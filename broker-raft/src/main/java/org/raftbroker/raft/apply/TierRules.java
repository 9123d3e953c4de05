package org.raftbroker.raft.apply;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogEvict;
import org.raftbroker.proto.log.LogSkipLost;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Changes.RemovedRange;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.SubjectState;

/**
 * Computes one entry's changes to the replicated archive metadata: which messages exist only in the
 * archive, and which have been removed from it. All subjects must have a {@link SubjectState.Tier}.
 */
final class TierRules {
  /** Maximum number of ranges that one command skips. Must be identical on all replicas. */
  private static final int MAX_SKIPPED_RANGES = 1_024;

  private final EntryEdits edits;

  // The evicted ranges changed by this entry. The store view does not yet include these changes, so
  // only one command per entry may change a subject's ranges.
  private final Map<Subject, List<EvictedRange>> evicted = new LinkedHashMap<>();
  private final List<RemovedRange> removed = new ArrayList<>();

  TierRules(EntryEdits edits) {
    this.edits = edits;
  }

  void evict(LogEvict evict, SubjectState state) {
    Subject subject = Subject.accepted(evict.getSubject());
    boolean isUnchecked = evict.getFromId() <= state.uncheckedToId();
    long lastId = isUnchecked ? state.uncheckedToId() : state.archivedId();
    long nextId = isUnchecked ? state.uncheckedFromId() : state.removableId() + 1;
    // An eviction must start where the previous eviction ended, unless a purge has since advanced
    // the first ID. Any other mismatch indicates a duplicate command.
    boolean continues =
        evict.getFromId() == nextId || (evict.getFromId() < nextId && nextId == state.firstId());
    if (!continues
        || evict.getToId() < nextId
        || evict.getToId() > lastId
        || evicted.containsKey(subject)) {
      return;
    }
    List<EvictedRange> ranges = new ArrayList<>();
    if (nextId > 1) { // saves a subject's first eviction two seeks
      edits.view.evictedRanges(subject, nextId - 1, 1).stream()
          .filter(previous -> previous.toId() == nextId - 1 && previous.mayExistAt(edits.nowMillis))
          .forEach(ranges::add);
    }
    evict.getRangesList().stream()
        .map(EvictedRange::of)
        .filter(range -> range.toId() >= nextId && range.mayExistAt(edits.nowMillis))
        .forEach(range ->
            range.between(Math.max(nextId, range.fromId()), range.toId()).appendTo(ranges));
    evicted.put(subject, ranges);
    long expiresBy = ranges.stream().mapToLong(EvictedRange::expiresByMillis).max().orElse(0);
    edits.put(subject, state.evictedUpTo(evict.getToId(), expiresBy));
  }

  /** Skips messages that the archive has lost, and returns their count. */
  long skip(LogSkipLost skip, SubjectState state) {
    Subject subject = Subject.accepted(skip.getSubject());
    long fromId = Math.max(skip.getFromId(), state.firstId());
    if (evicted.containsKey(subject)) {
      return 0;
    }
    List<EvictedRange> parts = new ArrayList<>();
    long skipped = 0;
    for (EvictedRange range : edits.view.evictedRanges(subject, fromId, MAX_SKIPPED_RANGES)) {
      long from = Math.max(fromId, range.fromId());
      long to = Math.min(skip.getToId(), range.toId());
      if (from <= to && range.mustExistAt(edits.nowMillis)) {
        parts.add(range.between(range.fromId(), from - 1));
        parts.add(range.between(from, to).skipped());
        parts.add(range.between(to + 1, range.toId()));
        skipped += to - from + 1;
      }
    }
    parts.removeIf(part -> part.toId() < part.fromId());
    evicted.put(subject, parts);
    edits.put(subject, state);
    return skipped;
  }

  /**
   * Records that the messages up to the given ID have been removed from the archive, or now belong
   * to another shard.
   */
  void remove(Subject subject, SubjectState state, long toId) {
    long fromId = state.archiveRemovedId() + 1;
    if (toId >= fromId) {
      edits.put(subject, state.archiveRemovedUpTo(toId));
      removed.add(new RemovedRange(subject, state.number(), fromId, toId, 0, 0));
    }
  }

  Changes.Tier changes() {
    return edits.isTiered
        ? new Changes.Tier(evicted, edits.removals(SubjectState::isArchiveRemovalDue), removed)
        : Changes.Tier.NONE;
  }
}

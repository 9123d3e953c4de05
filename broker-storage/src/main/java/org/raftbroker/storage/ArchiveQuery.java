package org.raftbroker.storage;

import java.util.ArrayList;
import java.util.List;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.Changes.SizeMark;

/**
 * One read of evicted messages: which IDs to request from the archive, and which of them the
 * response must contain.
 *
 * @param expected the evicted ranges that cover these IDs; empty if the archive need not be read
 */
public record ArchiveQuery(Subject subject, long fromId, long toId, List<EvictedRange> expected) {
  private static final int MAX_RANGES = 256;

  /** Two size marks can each be one interval and one frame away from the ends of a read. */
  private static final long MAX_EXCESS_BYTES = 4 * SizeMark.BYTES;

  public ArchiveQuery {
    expected = List.copyOf(expected);
  }

  /**
   * Plans a read that starts at an evicted ID. The query may start at a later ID if there are no
   * messages in between. May access the disk.
   */
  public static ArchiveQuery from(TierReader reader, Subject subject, long fromId, long nowMillis) {
    // Read the subject state before the evicted ranges, so that the ranges cover that state even if
    // a log entry is applied in between.
    SubjectState state = reader.subject(subject);
    if (state == null || fromId > state.evictedId()) {
      return new ArchiveQuery(subject, fromId, fromId, List.of());
    }
    // Stop the query before a recovery gap, because the archive may still contain rolled-back
    // messages with those IDs.
    SubjectState.Gap gap = state.nextGap(fromId).orElse(null);
    if (gap != null && gap.fromId() <= fromId) {
      long endId = state.isUnchecked(fromId) ? state.uncheckedToId() : state.evictedId();
      return new ArchiveQuery(subject, fromId, Math.min(gap.toId(), endId), List.of());
    }
    ArchiveQuery query = from(reader, subject, state, fromId, nowMillis);
    return gap == null ? query : query.upTo(gap.fromId() - 1);
  }

  private static ArchiveQuery from(
      TierReader reader, Subject subject, SubjectState state, long fromId, long nowMillis) {
    if (state.isUnchecked(fromId)) {
      long toId = state.uncheckedToId();
      return new ArchiveQuery(subject, fromId, toId, List.of(EvictedRange.unknown(fromId, toId)));
    }
    long endId =
        fromId < state.uncheckedFromId() && state.isUnchecked(state.uncheckedFromId())
            ? state.uncheckedFromId() - 1
            : state.evictedId();
    List<EvictedRange> page = reader.evictedRanges(subject, fromId, MAX_RANGES);
    List<EvictedRange> expected =
        page.stream()
            .takeWhile(range -> range.fromId() <= endId)
            .dropWhile(range -> !range.mayExistAt(nowMillis))
            .takeWhile(range -> !range.isSkipped())
            .toList();
    if (expected.isEmpty()) {
      long pageEndId = page.size() < MAX_RANGES ? endId : page.get(MAX_RANGES - 1).toId();
      return new ArchiveQuery(subject, fromId, Math.min(endId, pageEndId), expected);
    }
    return new ArchiveQuery(
        subject, Math.max(fromId, expected.get(0).fromId()), expected.getLast().toId(), expected);
  }

  /**
   * A query that is cut to about the size of one read.
   *
   * @param size unknown if the size marks are far apart, as after a restore from the databases
   */
  public record Sized(ArchiveQuery query, RangeSize size) {}

  /** Cuts this query shortly after the given number of bytes. May access the disk. */
  public Sized sized(TierReader reader, int maxBytes) {
    List<SizeMark> marks = maxBytes <= 1 ? List.of() : reader.sizeMarks(subject, fromId, maxBytes);
    if (marks.isEmpty()) {
      return new Sized(this, RangeSize.UNKNOWN);
    }
    SizeMark first = marks.get(0);
    SizeMark last = marks.get(1);
    long bytes = last.publishedBytes() - first.publishedBytes();
    return bytes > maxBytes + MAX_EXCESS_BYTES || last.id() < fromId
        ? new Sized(this, RangeSize.UNKNOWN)
        : new Sized(upTo(last.id()), RangeSize.within(bytes, last.id() - first.id()));
  }

  /** Returns this query truncated at the given ID. */
  public ArchiveQuery upTo(long lastId) {
    return new ArchiveQuery(
        subject, fromId, Math.min(toId, lastId), fromId > lastId ? List.of() : expected);
  }

  /**
   * Returns whether the ID is the start of a later evicted range, in which case a read may have to
   * cross a gap to reach it.
   */
  public boolean followsGap(long id) {
    return id > fromId && expected.stream().anyMatch(range -> range.fromId() == id);
  }

  /** Returns whether the archive's response must contain the message with this ID. */
  public boolean requires(long id, long nowMillis) {
    return expected.stream()
        .anyMatch(
            range -> range.fromId() <= id && id <= range.toId() && range.mustExistAt(nowMillis));
  }

  /**
   * Returns the ranges of expected messages that are missing from an archive response, in ID order.
   */
  public List<LostRange> lost(MessageRange response, long nowMillis) {
    List<LostRange> lost = new ArrayList<>();
    List<StoredMessage> found = response.messages();
    int next = 0;
    for (EvictedRange range : expected) {
      long lastId = Math.min(range.toId(), response.completeTo());
      long id = Math.max(fromId, range.fromId());
      while (id <= lastId && range.mustExistAt(nowMillis)) {
        while (next < found.size() && found.get(next).id() < id) {
          next++;
        }
        long foundId = next < found.size() ? found.get(next).id() : Long.MAX_VALUE - 1;
        if (foundId > id) {
          lost.add(new LostRange(subject, id, Math.min(foundId - 1, lastId)));
        }
        id = foundId + 1;
      }
    }
    return lost;
  }
}

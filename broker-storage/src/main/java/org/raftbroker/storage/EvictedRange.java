package org.raftbroker.storage;

import java.util.ArrayList;
import java.util.List;
import java.util.function.LongFunction;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.proto.log.LogEvictedRange;

/**
 * Consecutive IDs of one subject whose messages exist only in the archive. These ranges are the
 * log's record of what the archive must contain, so that a lost row is never mistaken for an
 * expired message.
 *
 * @param expiresFromMillis the time until which every message in the range must exist
 * @param expiresByMillis the time by which all messages have expired, or {@link #NEVER} if any
 *     message never expires
 * @param isSkipped whether the messages were lost, and an operator has skipped them
 */
public record EvictedRange(
    long fromId, long toId, long expiresFromMillis, long expiresByMillis, boolean isSkipped) {
  public static final long NEVER = Long.MAX_VALUE;

  /**
   * The number of expiry windows per message lifetime. Messages share a range if they expire in the
   * same window.
   */
  private static final int WINDOWS_PER_LIFETIME = 16;

  /**
   * Returns the minimal list of ranges that covers the given messages, which must be in ascending
   * ID order.
   */
  public static List<EvictedRange> of(List<StoredMessage> messages) {
    List<EvictedRange> ranges = new ArrayList<>();
    for (StoredMessage message : messages) {
      long endMillis = withExactTtl(message).expiresByMillis;
      new EvictedRange(message.id(), message.id(), endMillis, endMillis, false).appendTo(ranges);
    }
    return ranges;
  }

  public static EvictedRange of(LogEvictedRange proto) {
    return new EvictedRange(
        proto.getFromId(),
        proto.getToId(),
        proto.getExpiresFromMillis(),
        proto.getExpiresByMillis(),
        proto.getSkipped());
  }

  public LogEvictedRange toProto() {
    return LogEvictedRange.newBuilder()
        .setFromId(fromId)
        .setToId(toId)
        .setExpiresFromMillis(expiresFromMillis)
        .setExpiresByMillis(expiresByMillis)
        .setSkipped(isSkipped)
        .build();
  }

  /** Returns ranges that require a message for each of the given IDs that is not reserved. */
  public static List<EvictedRange> required(
      long fromId, long toId, LongFunction<Changes.@Nullable ReservedRange> nextReserved) {
    List<EvictedRange> ranges = new ArrayList<>();
    for (long id = fromId; id <= toId; ) {
      Changes.ReservedRange reserved = nextReserved.apply(id);
      long endId = reserved == null ? toId : Math.min(toId, reserved.fromId() - 1);
      if (id <= endId) {
        ranges.add(new EvictedRange(id, endId, NEVER, NEVER, false));
      }
      id = (reserved == null ? toId : reserved.toId()) + 1;
    }
    return ranges;
  }

  /**
   * Returns the time until which the archive must keep a message, or 0 if it never expires. All
   * messages in a range are kept until the whole range has expired, so a missing message is always
   * a lost message.
   */
  public static long keptUntilMillis(StoredMessage message) {
    return message.expiresAtMillis() == 0 ? 0 : withExactTtl(message).expiresByMillis;
  }

  /**
   * Returns the evicted range for a message that may have been archived by release 1.1. That
   * release set the TTL to end exactly when the message expires.
   */
  public static EvictedRange withExactTtl(StoredMessage message) {
    long expiresAt = message.expiresAtMillis();
    if (expiresAt == 0) {
      return new EvictedRange(message.id(), message.id(), NEVER, NEVER, false);
    }
    long lifetime = expiresAt - MessageFrame.publishedAtMillis(message.frame());
    long window = Math.max(1, Long.highestOneBit(lifetime / WINDOWS_PER_LIFETIME));
    long from = expiresAt / window * window;
    return new EvictedRange(message.id(), message.id(), from, from + window, false);
  }

  /** Returns a range that may or may not contain messages. */
  public static EvictedRange unknown(long fromId, long toId) {
    return new EvictedRange(fromId, toId, 0, NEVER, false);
  }

  /** Appends this range to a list, merging it with the last range if possible. */
  public void appendTo(List<EvictedRange> ranges) {
    EvictedRange last = ranges.isEmpty() ? null : ranges.getLast();
    if (last != null && last.between(last.toId + 1, toId).equals(this)) {
      ranges.set(ranges.size() - 1, between(last.fromId, toId));
    } else {
      ranges.add(this);
    }
  }

  /** Returns a copy of this range with different ID bounds. */
  public EvictedRange between(long newFromId, long newToId) {
    return new EvictedRange(newFromId, newToId, expiresFromMillis, expiresByMillis, isSkipped);
  }

  public EvictedRange skipped() {
    return new EvictedRange(fromId, toId, expiresFromMillis, expiresByMillis, true);
  }

  public boolean mustExistAt(long nowMillis) {
    return !isSkipped && nowMillis < expiresFromMillis;
  }

  public boolean mayExistAt(long nowMillis) {
    return !isSkipped && nowMillis < expiresByMillis;
  }
}

package org.raftbroker.client;

import java.util.function.LongConsumer;

/**
 * The options for {@link BrokerClient#read(String, ReadOptions)}.
 *
 * @param skipsRemoved whether to skip expired and removed messages, instead of failing with {@code
 *     MESSAGE_REMOVED}
 * @param onEnd receives the subject's last ID when the read has caught up, even if it was empty; 0
 *     for a pattern
 */
public record ReadOptions(StartAt start, boolean skipsRemoved, LongConsumer onEnd) {
  /** Returns the options for a read that fails at a gap. */
  public static ReadOptions from(StartAt start) {
    return new ReadOptions(start, false, lastId -> {});
  }

  /** Returns a copy that skips expired and removed messages. */
  public ReadOptions skippingRemoved() {
    return new ReadOptions(start, true, onEnd);
  }

  /** Returns a copy with the given callback. */
  public ReadOptions withOnEnd(LongConsumer other) {
    return new ReadOptions(start, skipsRemoved, other);
  }
}

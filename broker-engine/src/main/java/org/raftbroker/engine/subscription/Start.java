package org.raftbroker.engine.subscription;

import com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/** A subscription's start position. */
public sealed interface Start {
  /** Starts with the first message published after the subscription is established. */
  record New() implements Start {}

  /**
   * Starts with the first message whose ID is at least {@code id}, which is at least 1.
   *
   * @param lastReceivedMillis see {@code SubscribeRequest.last_received_millis}; null if absent
   */
  record FromId(long id, @Nullable Long lastReceivedMillis) implements Start {
    public FromId(long id) {
      this(id, null);
    }
  }

  /** Starts with the first message accepted at or after {@code millis} since the Unix epoch. */
  record FromTime(long millis) implements Start {}

  /** Starts after the frame with this position. Valid only for patterns. */
  record FromPosition(ByteString position) implements Start {}

  /** Starts with the earliest message that still exists. */
  record Earliest() implements Start {}
}

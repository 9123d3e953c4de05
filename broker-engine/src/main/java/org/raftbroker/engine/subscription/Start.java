package org.raftbroker.engine.subscription;

import com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/** Where a subscription starts. */
public sealed interface Start {
  /** With the first message published after the subscription is in place. */
  record New() implements Start {}

  /**
   * With the first message whose id is at least {@code id}, which is at least 1.
   *
   * @param lastReceivedMillis see {@code SubscribeRequest.last_received_millis}; null if absent
   */
  record FromId(long id, @Nullable Long lastReceivedMillis) implements Start {
    public FromId(long id) {
      this(id, null);
    }
  }

  /** With the first message accepted at or after {@code millis} since the Unix epoch. */
  record FromTime(long millis) implements Start {}

  /** After the frame that had this position; only for a pattern. */
  record FromPosition(ByteString position) implements Start {}

  /** With the earliest message that still exists. */
  record Earliest() implements Start {}
}

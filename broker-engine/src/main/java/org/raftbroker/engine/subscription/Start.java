package org.raftbroker.engine.subscription;

import com.google.protobuf.ByteString;

/** Where a subscription starts. */
public sealed interface Start {
  /** With the first message published after the subscription is in place. */
  record New() implements Start {}

  /** With the first message whose id is at least {@code id}, which is at least 1. */
  record FromId(long id) implements Start {}

  /** With the first message accepted at or after {@code millis} since the Unix epoch. */
  record FromTime(long millis) implements Start {}

  /** After the frame that had this position; only for a pattern. */
  record FromPosition(ByteString position) implements Start {}

  /** With the earliest message that still exists. */
  record Earliest() implements Start {}
}

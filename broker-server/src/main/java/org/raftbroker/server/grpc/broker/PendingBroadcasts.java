package org.raftbroker.server.grpc.broker;

import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.Objects;

/**
 * Limits the total size of broadcasts that are waiting for space in the response budget. A frame
 * shared by several subscriptions is counted once per client. Thread-safe.
 */
final class PendingBroadcasts {
  /**
   * Maximum pending broadcast bytes per client. This is a soft limit: the last admitted frame may
   * exceed it.
   */
  private static final int MAX_BYTES_PER_CLIENT = 512 << 10;

  /** The minimum charge per frame, which also limits the number of small frames. */
  private static final int MIN_FRAME_BYTES = 4 << 10;

  // Guarded by this. The number of subscriptions waiting to send each frame.
  private final Map<String, IdentityHashMap<byte[], Integer>> byClient = new HashMap<>();

  /**
   * Tries to charge a pending frame to the client's limit. If this returns true, the caller must
   * later {@link #release} the frame.
   */
  synchronized boolean tryRetain(String client, byte[] frame) {
    var frames = byClient.computeIfAbsent(client, absent -> new IdentityHashMap<>());
    if (!frames.containsKey(frame)
        && frames.keySet().stream().mapToLong(kept -> Math.max(kept.length, MIN_FRAME_BYTES)).sum()
            >= MAX_BYTES_PER_CLIENT) {
      return false;
    }
    frames.merge(frame, 1, Integer::sum);
    return true;
  }

  synchronized void release(String client, byte[] frame) {
    var frames = Objects.requireNonNull(byClient.get(client));
    frames.computeIfPresent(frame, (same, count) -> count == 1 ? null : count - 1);
    if (frames.isEmpty()) {
      byClient.remove(client);
    }
  }
}

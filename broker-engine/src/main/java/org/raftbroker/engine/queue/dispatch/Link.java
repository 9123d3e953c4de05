package org.raftbroker.engine.queue.dispatch;

import org.raftbroker.proto.peer.DispatchRequest;

/**
 * The connection of a worker to the leader of one shard, here or on another node. The leader's
 * frames go to a consumer, on any thread; one with a refusal is the last. Any thread; nothing
 * blocks.
 */
public interface Link {
  /**
   * From this many bytes on, the worker's end reports what its connection has accepted. The leader
   * sends more before it waits.
   */
  long CONFIRMED_BYTES = 128 * 1024;

  void send(DispatchRequest request);

  /** Ends the link. The worker keeps its leases until they expire. */
  void close();
}

package org.raftbroker.server.dispatch;

import org.raftbroker.proto.peer.DispatchRequest;

/**
 * The connection of a worker to the leader of one shard, here or on another node. The leader's
 * frames go to a consumer, on any thread; one with a refusal is the last. Any thread; nothing
 * blocks.
 */
public interface Link {
  void send(DispatchRequest request);

  /** Ends the link. The worker keeps its leases until they expire. */
  void close();
}

package org.raftbroker.engine.queue.dispatch;

import java.util.concurrent.TimeUnit;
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

  /**
   * For how long after a ping a worker may rely on its leases. A leader waits 2 s longer, for the
   * way to the worker and for its handlers to stop.
   */
  long HELD_NANOS = TimeUnit.SECONDS.toNanos(8);

  /** A link that was refused at once. */
  Link ENDED =
      new Link() {
        @Override
        public void send(DispatchRequest request) {}

        @Override
        public void close() {}
      };

  void send(DispatchRequest request);

  /** Ends the link. The worker keeps its leases if it returns in time. */
  void close();
}

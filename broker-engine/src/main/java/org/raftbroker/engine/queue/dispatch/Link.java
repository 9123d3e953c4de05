package org.raftbroker.engine.queue.dispatch;

import java.util.concurrent.TimeUnit;
import org.raftbroker.proto.peer.DispatchRequest;

/**
 * A worker's connection to a local or remote shard leader. The leader's frames go to a consumer, on
 * any thread; a frame with an error is the last frame. Thread-safe and non-blocking.
 */
public interface Link {
  /**
   * The relay sends a flow-control acknowledgement each time the worker's connection has accepted
   * this many bytes. The leader's send window is larger.
   */
  long CONFIRMED_BYTES = 128 * 1024;

  /**
   * How long after a ping a worker may rely on its leases. A leader waits 2 s longer, to allow for
   * network latency and for the worker's handlers to stop.
   */
  long HELD_NANOS = TimeUnit.SECONDS.toNanos(8);

  /** A link that was rejected immediately. */
  Link ENDED =
      new Link() {
        @Override
        public void send(DispatchRequest request) {}

        @Override
        public void close() {}
      };

  void send(DispatchRequest request);

  /** Closes the link. The worker keeps its leases if it reconnects in time. */
  void close();
}

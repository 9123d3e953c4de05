package org.raftbroker.server.grpc.call;

import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.quota.Pacer;
import org.raftbroker.message.BrokerException;
import org.raftbroker.server.transport.ThrottleMemory;

/**
 * The wait of a call, or of part of a stream, for the rate limits. It holds the request's memory
 * until it {@linkplain #end ends}. Confined to the call's event loop.
 */
public final class RateWait {
  private final RateCost cost;
  private final Object flow;
  private final Runnable releaseMemory;
  private Pacer.@Nullable Ticket ticket;

  /**
   * @param flow identifies the requests that wait behind each other
   * @param bytes the memory that the waiting request uses
   */
  public RateWait(RateCost cost, Object flow, ThrottleMemory memory, long bytes) {
    this.cost = cost;
    this.flow = flow;
    this.releaseMemory = memory.holdThrottled(bytes);
  }

  /**
   * Queues a request for which {@link RateCost#tryPay} has failed.
   *
   * @param hasRoom whether there was memory for the request to wait
   * @param onPaid runs on any thread, and must not block
   * @throws BrokerException if the request cannot wait, or cannot pass in time; see {@link
   *     Pacer#requirePayable}
   */
  public void begin(Duration maxWait, boolean hasRoom, Runnable onPaid) {
    cost.requirePayable(flow, maxWait);
    if (!hasRoom) {
      throw rejection();
    }
    ticket = cost.enqueue(flow, onPaid);
  }

  /** Returns the error for a request that cannot wait any longer. */
  public BrokerException rejection() {
    return cost.rejection(flow);
  }

  /** Leaves the queue and releases the memory. Must be called exactly once. */
  public void end() {
    releaseMemory.run();
    if (ticket != null) {
      ticket.cancel();
    }
  }
}

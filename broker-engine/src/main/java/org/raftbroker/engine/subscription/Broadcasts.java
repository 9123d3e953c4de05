package org.raftbroker.engine.subscription;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;

/** Hands ephemeral messages to subscriptions on their event loops. Thread-safe. */
public final class Broadcasts {
  /** Maximum size of the frames that wait for event loops. Further broadcasts are dropped. */
  private static final long MAX_WAITING_BYTES = 8 << 20;

  private final DeliveryObserver observer;
  private final AtomicLong waitingBytes = new AtomicLong();

  public Broadcasts(DeliveryObserver observer) {
    this.observer = observer;
  }

  /** Sends a frame to the transports that are ready, and completes with their number. */
  public CompletableFuture<Integer> send(byte[] frame, List<Outbound> transports) {
    CompletableFuture<Integer> reached = CompletableFuture.completedFuture(0);
    if (waitingBytes.getAndAdd(frame.length) < MAX_WAITING_BYTES) {
      for (var loop :
          transports.stream().collect(Collectors.groupingBy(Outbound::executor)).entrySet()) {
        reached = reached.thenCombine(sendOn(loop.getKey(), frame, loop.getValue()), Integer::sum);
      }
    }
    return reached
        .whenComplete((count, failure) -> waitingBytes.addAndGet(-frame.length))
        .thenApply(count -> {
          observer.onBroadcastDropped(transports.size() - count);
          return count;
        });
  }

  private static CompletableFuture<Integer> sendOn(
      Executor loop, byte[] frame, List<Outbound> transports) {
    try {
      return CompletableFuture.supplyAsync(() -> sendNow(frame, transports), loop);
    } catch (RejectedExecutionException e) {
      return CompletableFuture.completedFuture(0); // the loop has closed its connections
    }
  }

  private static int sendNow(byte[] frame, List<Outbound> transports) {
    int reached = 0;
    for (Outbound transport : transports) {
      if (transport.isReady() && transport.sendBroadcast(frame)) {
        transport.flush();
        reached++;
      }
    }
    return reached;
  }
}

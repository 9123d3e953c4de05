package org.raftbroker.systemtests.load;

import com.google.protobuf.ByteString;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.raftbroker.client.BrokerClient;

/** Publishes at fixed intervals, however slow the responses are. */
public final class EvenPublishes {
  private static final ByteString BODY = ByteString.copyFrom(new byte[256]);

  private EvenPublishes() {}

  /**
   * Blocks while it sends, and reports each publish's latency in nanoseconds. The latency is
   * measured from the scheduled time, so that a late start does not hide a delay.
   */
  public static void send(
      BrokerClient client,
      String subject,
      int perSecond,
      int seconds,
      Consumer<CompletableFuture<Long>> latencies) {
    long start = System.nanoTime();
    for (long i = 1; i <= (long) perSecond * seconds; i++) {
      long planned = start + TimeUnit.SECONDS.toNanos(i) / perSecond;
      while (planned - System.nanoTime() > 0) {
        LockSupport.parkNanos(planned - System.nanoTime());
      }
      latencies.accept(client.publish(subject, BODY).thenApply(id -> System.nanoTime() - planned));
    }
  }
}

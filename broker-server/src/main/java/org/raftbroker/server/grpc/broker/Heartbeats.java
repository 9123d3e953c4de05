package org.raftbroker.server.grpc.broker;

import java.time.Duration;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.PublishStreamResponse;
import org.raftbroker.time.FairLimiter;
import org.raftbroker.time.Scheduler;

/**
 * Tells a publisher once per second that it is throttled, or that other publishes on the node are
 * completing, successfully or not, so that it does not fail over. A node on which nothing completes
 * stays silent. Confined to the stream's thread.
 */
final class Heartbeats {
  private static final Duration INTERVAL = Duration.ofSeconds(1);

  private final PublishStream.Transport call;
  private final FairLimiter pending;
  private final BooleanSupplier isWaiting;
  private final BooleanSupplier isDelayed;

  private Scheduler.@Nullable Timer timer;
  private boolean isStopped;

  // Since the previous heartbeat.
  private long seenReleases;
  private boolean wasThrottled;

  /**
   * Creates the heartbeats, without starting them.
   *
   * @param pending the node's pending publishes, whose releases show that the node makes progress
   * @param isWaiting whether the stream has messages without results
   * @param isDelayed whether a rate limit is delaying the publisher
   */
  Heartbeats(
      PublishStream.Transport call,
      FairLimiter pending,
      BooleanSupplier isWaiting,
      BooleanSupplier isDelayed) {
    this.call = call;
    this.pending = pending;
    this.isWaiting = isWaiting;
    this.isDelayed = isDelayed;
  }

  void start() {
    beat();
  }

  /** Records that a message had to wait for a rate limit. */
  void onThrottled() {
    wasThrottled = true;
  }

  private void beat() {
    long releases = pending.releases();
    boolean isAdvancing = isWaiting.getAsBoolean() && releases != seenReleases;
    boolean isThrottled = wasThrottled || isDelayed.getAsBoolean();
    if ((isThrottled || isAdvancing) && call.isReady()) {
      call.send(PublishStreamResponse.newBuilder().setThrottled(isThrottled).build());
    }
    wasThrottled = false;
    seenReleases = releases;
    if (!isStopped) {
      timer = call.schedule(INTERVAL, this::beat);
    }
  }

  void stop() {
    isStopped = true;
    if (timer != null) {
      timer.cancel();
    }
  }
}

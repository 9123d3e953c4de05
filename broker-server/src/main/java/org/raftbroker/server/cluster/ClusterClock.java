package org.raftbroker.server.cluster;

import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The time that stamps log entries and decides which messages have expired. It is the time of this
 * node's clock, unless the other nodes' clocks show that it is wrong ({@link ClockVote}); then it
 * is theirs. Otherwise, if a node whose clock is years ahead became leader, messages would expire
 * on all nodes, for good.
 *
 * <p>If the clock jumps, the time continues from its previous value until other nodes have been
 * asked. Any thread may read the time; a separate thread compares the clocks.
 */
public final class ClusterClock implements InstantSource {
  private static final Logger log = LoggerFactory.getLogger(ClusterClock.class);

  private static final Duration PERIOD = Duration.ofSeconds(1);
  private static final long ANSWER_MILLIS = 2_000;

  /** Clocks that all agreed are not read again for this time, unless this node's clock jumps. */
  private static final Duration REST = Duration.ofSeconds(10);

  /** How many clocks are read each time: enough to find the right time in a cluster of any size. */
  private static final int MAX_ASKED = 6;

  /** After this time without another node's answer, a node trusts its own clock. */
  private static final Duration ALONE = Duration.ofSeconds(5);

  private final InstantSource own;
  private final LongSupplier nanoClock;
  private final Supplier<List<String>> peers;
  private final Function<String, CompletableFuture<Long>> ask;
  private final LongSupplier logMillis;
  private final long startNanos;

  private volatile Known known;
  private volatile boolean compared;

  // Only touched on the thread.
  private boolean allAgreed;

  /** The right time at one moment, and its lead over this node's clock; 0 if that was right. */
  private record Known(long nanos, long millis, long correction) {}

  /**
   * Creates the clock.
   *
   * @param nanoClock a clock that never jumps
   * @param ask reads a member's clock, in milliseconds since 1970
   * @param logMillis time of this node's newest log entry; 0 if it has none
   */
  public ClusterClock(
      InstantSource own,
      LongSupplier nanoClock,
      Supplier<List<String>> peers,
      Function<String, CompletableFuture<Long>> ask,
      LongSupplier logMillis) {
    this.own = own;
    this.nanoClock = nanoClock;
    this.peers = peers;
    this.ask = ask;
    this.logMillis = logMillis;
    this.startNanos = nanoClock.getAsLong();
    this.known = new Known(startNanos, own.millis(), 0);
  }

  public void start(Scheduler upkeep) {
    upkeep.every(Duration.ZERO, PERIOD, this::compareIfDue);
  }

  @Override
  public Instant instant() {
    return Instant.ofEpochMilli(millis());
  }

  @Override
  public long millis() {
    Known last = known;
    long expected = last.millis + TimeUnit.NANOSECONDS.toMillis(nanoClock.getAsLong() - last.nanos);
    long now = own.millis();
    return last.correction == 0 && Math.abs(now - expected) <= ClockVote.MAX_SKEW_MILLIS
        ? now
        : expected;
  }

  /** Returns a new entry's time. Throws shortly after a start, until the clocks are compared. */
  public long stampMillis() {
    if (!compared
        && nanoClock.getAsLong() - startNanos < ALONE.toNanos()
        && !peers.get().isEmpty()) {
      throw new IllegalStateException("this node's clock is not compared with another one yet");
    }
    return millis();
  }

  /** Returns by how much this node's clock is ahead of the right time; 0 if it is right. */
  public long skewMillis() {
    return -known.correction;
  }

  /** Returns what is wrong with this node's clock, as text for people; null if it is right. */
  public @Nullable String problem() {
    long skew = skewMillis();
    return skew == 0
        ? null
        : String.format(
            "this node's clock is %s s %s those of other nodes, whose time is used instead;"
                + " correct it",
            Duration.ofMillis(Math.abs(skew)).toSeconds(), skew > 0 ? "ahead of" : "behind");
  }

  private void compareIfDue() {
    try {
      if (isDue()) {
        compare();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Returns whether the clocks should be compared now. */
  boolean isDue() {
    return !allAgreed
        || nanoClock.getAsLong() - known.nanos >= REST.toNanos()
        || !ClockVote.agree(millis(), own.millis());
  }

  /** Reads the clocks of some other nodes and adopts the time that most clocks agree on. */
  void compare() throws InterruptedException {
    List<String> others = new ArrayList<>(peers.get());
    Collections.shuffle(others);
    List<CompletableFuture<Long>> ahead = new ArrayList<>();
    for (String peer : others.subList(0, Math.min(others.size(), MAX_ASKED))) {
      ahead.add(ask.apply(peer).thenApply(millis -> millis - own.millis()));
    }
    List<Long> answers = new ArrayList<>();
    for (CompletableFuture<Long> answer : ahead) {
      try {
        answers.add(answer.get(ANSWER_MILLIS, TimeUnit.MILLISECONDS));
      } catch (ExecutionException | TimeoutException e) {
        log.atTrace().setCause(e).log("a member did not report its time");
      }
    }
    allAgreed =
        !answers.isEmpty()
            && answers.size() == ahead.size()
            && answers.stream().allMatch(millis -> ClockVote.agree(millis, 0));
    if (answers.isEmpty() && !others.isEmpty()) {
      return; // without answers, the last result stays valid
    }
    long now = own.millis();
    long correction = ClockVote.correction(answers, logMillis.getAsLong() - now);
    boolean wasRight = known.correction == 0;
    known = new Known(nanoClock.getAsLong(), now + correction, correction);
    compared = true;
    if (wasRight != (correction == 0)) {
      String problem = problem();
      if (problem == null) {
        log.atInfo().log("this node's clock is right again");
      } else {
        log.atError().addKeyValue("problem", problem).log("this node's clock is wrong");
      }
    }
  }
}

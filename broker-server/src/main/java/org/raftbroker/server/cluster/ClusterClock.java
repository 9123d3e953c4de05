package org.raftbroker.server.cluster;

import java.io.IOException;
import java.nio.file.Path;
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
import org.raftbroker.cluster.clock.ClockVote;
import org.raftbroker.cluster.clock.ClusterTime;
import org.raftbroker.proto.cluster.ClockReading;
import org.raftbroker.proto.cluster.ReadClockRequest;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * The time source for log entry timestamps and message expiry. It follows this node's clock, but
 * switches to the other nodes' clocks if they show that the local clock is wrong ({@link
 * ClockVote}). Without this check, if a node whose clock is years ahead became leader, messages
 * would expire irreversibly on all nodes.
 *
 * <p>If most clocks jump together, {@link ClusterTime} decides when to follow them. A node that
 * restarts or was suspended takes the cluster time from the other nodes. Any thread may read the
 * time; a separate thread compares the clocks.
 */
public final class ClusterClock implements InstantSource {
  private static final Logger log = LoggerFactory.getLogger(ClusterClock.class);

  private static final Duration PERIOD = Duration.ofSeconds(1);
  private static final long RESPONSE_MILLIS = 2_000;

  /** The interval between comparisons while all clocks agree, unless this node's clock jumps. */
  private static final Duration COMPARE_INTERVAL = Duration.ofSeconds(10);

  /** Maximum number of peer clocks sampled per comparison, regardless of cluster size. */
  private static final int MAX_ASKED = 6;

  /** How long a node waits for a response from any peer before trusting its own clock. */
  private static final Duration ISOLATION_TIMEOUT = Duration.ofSeconds(5);

  private static final Duration SAVE_PERIOD = Duration.ofSeconds(10);

  private final InstantSource own;
  private final LongSupplier nanoClock;
  private final Supplier<List<String>> peers;
  private final Function<String, CompletableFuture<ClockReading>> ask;
  private final LongSupplier logMillis;
  private final long startNanos;

  private final Path file;
  private volatile @Nullable SavedTime beforeRestart;
  private volatile Known known;
  private volatile boolean compared;
  private volatile boolean wasUnconfirmed;
  private volatile boolean holdsJumps = true;
  private volatile long logAheadMillis;

  // Whether the cluster time has been established. While false, each comparison recomputes the time
  // from scratch, and other nodes do not rely on this node's time.
  private volatile boolean isEstablished;

  // Accessed only by the comparison task.
  private boolean allAgreed;
  private boolean hadProblem;

  // Accessed only by save().
  private @Nullable ClusterTime saved;

  /**
   * The result of the last clock comparison. {@code correction} is how far the majority of clocks
   * were ahead of the local clock.
   */
  private record Known(ClusterTime time, long correction) {}

  private record Response(ClockReading reading, long nanos) {
    long ageMillis(long nowNanos) {
      return TimeUnit.NANOSECONDS.toMillis(nowNanos - nanos);
    }
  }

  /**
   * Creates the clock.
   *
   * @param nanoClock a monotonic clock
   * @param ask reads a member's clock
   * @param logMillis supplies the timestamp of this node's newest log entry; 0 if the log is empty
   * @param file persists the cluster time across restarts
   */
  public ClusterClock(
      InstantSource own,
      LongSupplier nanoClock,
      Supplier<List<String>> peers,
      Function<String, CompletableFuture<ClockReading>> ask,
      LongSupplier logMillis,
      Path file)
      throws IOException {
    this.file = file;
    this.own = own;
    this.nanoClock = nanoClock;
    this.peers = peers;
    this.ask = ask;
    this.logMillis = logMillis;
    this.startNanos = nanoClock.getAsLong();
    SavedTime last = SavedTime.read(file);
    ClusterTime now = ClusterTime.of(startNanos, own.millis());
    this.beforeRestart = last;
    this.known =
        new Known(last == null ? now : now.restartFrom(last.millis(), last.offsetMillis()), 0);
    this.wasUnconfirmed = !known.time.isConfirmed();
  }

  public void start(Scheduler maintenance) {
    maintenance.repeat("clock-comparison", Duration.ZERO, PERIOD, this::compareIfDue);
    maintenance.repeat("clock-saving", PERIOD, PERIOD, this::save);
  }

  /** Makes the cluster time follow every jump of most clocks, as a laptop that sleeps needs. */
  public void trustClocks() {
    beforeRestart = null;
    holdsJumps = false;
  }

  /** Ends the hold after the clock jump that this node has observed, if any. */
  public synchronized void acceptJump() {
    known = new Known(known.time.accepted(), known.correction);
  }

  @Override
  public Instant instant() {
    return Instant.ofEpochMilli(millis());
  }

  @Override
  public long millis() {
    Known last = known;
    long expected = last.time.millisAt(nanoClock.getAsLong());
    long now = own.millis();
    return last.correction == 0 && last.time.offsetMillis() == 0 && ClockVote.agree(now, expected)
        ? now
        : expected;
  }

  /**
   * Returns the wall clock time on which most nodes agree, even right after a clock jump. Used to
   * validate credentials: their issuers do not know the cluster time, and rejecting a credential
   * causes no permanent damage.
   */
  public Instant wallTime() {
    ClusterTime last = known.time;
    return Instant.ofEpochMilli(
        last.offsetMillis() == 0 ? millis() : last.wallMillisAt(nanoClock.getAsLong()));
  }

  /**
   * Returns the timestamp for a new entry. After startup, throws until the clocks have been
   * compared.
   */
  public long stampMillis() {
    if (!isEstablished) {
      establish();
    }
    return millis();
  }

  private synchronized void establish() {
    // After a long downtime, wait longer for a peer. If this clock were wrong and other nodes
    // adopted it, messages would be deleted.
    Duration alone = wasUnconfirmed ? ClusterTime.HOLD : ISOLATION_TIMEOUT;
    if (!compared
        && nanoClock.getAsLong() - startNanos < alone.toNanos()
        && !peers.get().isEmpty()) {
      throw new IllegalStateException(
          "this node's clock has not been compared with a peer's clock yet");
    }
    if (!known.time.isConfirmed() || hasUnseenLog()) {
      throw new IllegalStateException("this node is confirming its clock after a long downtime");
    }
    isEstablished = true;
  }

  /**
   * Returns whether the node has restored a log whose timestamps have not been included in a clock
   * comparison yet.
   */
  private boolean hasUnseenLog() {
    return !isEstablished && holdsJumps && beforeRestart == null && logMillis.getAsLong() > 0;
  }

  /** Returns this node's clock reading, for a peer that is comparing clocks. */
  public ClockReading reading(ReadClockRequest request) {
    if (request.getAcceptJump()) {
      acceptJump();
    }
    return ClockReading.newBuilder()
        .setMillis(own.millis())
        .setClusterMillis(isEstablished ? millis() : 0)
        .build();
  }

  /** Returns how far this node's clock is ahead of the cluster time; 0 if they agree. */
  public long skewMillis() {
    Known last = known;
    long skew = last.time.offsetMillis() - last.correction;
    return ClockVote.agree(skew, 0) ? 0 : skew;
  }

  /**
   * Returns whether the time is confirmed. After a long downtime, the node cannot append log
   * entries until the time is confirmed.
   */
  public boolean isConfirmed() {
    return known.time.isConfirmed();
  }

  /**
   * Returns whether the clock state allows this node to serve clients. If all clocks jump together,
   * all nodes stay ready.
   */
  public boolean isReady() {
    Known last = known;
    return last.time.isConfirmed() && (last.correction == 0 || skewMillis() == 0);
  }

  /** Returns a description of what is wrong with the clocks; null if nothing is. */
  public @Nullable String problem() {
    Known last = known;
    long offset = last.time.offsetMillis();
    if (!last.time.isConfirmed()) {
      return "the clock is %s the time at which this node last ran; waiting %s s in case the clock is wrong"
          .formatted(relative(offset), ClusterTime.CONFIRMATION.toSeconds());
    }
    if (offset != 0) {
      return "the clocks have jumped, and are %s the cluster time; correct them, or run 'brokerctl cluster accept-clock' if they are right; otherwise the cluster time %s once they have been stable for %s minutes"
          .formatted(
              relative(offset),
              offset > 0 ? "steps forward, which expires messages," : "slows down",
              ClusterTime.HOLD.toMinutes());
    }
    if (last.correction != 0) {
      return ("this node's clock is %s the clocks of other nodes, whose time is used instead;"
              + " correct it")
          .formatted(relative(-last.correction));
    }
    return logAheadMillis > 2 * ClockVote.MAX_SKEW_MILLIS
        ? "the log of a shard is %s the clocks, so its delays and expirations are late; check the clocks"
            .formatted(relative(logAheadMillis))
        : null;
  }

  private static String relative(long aheadMillis) {
    return Duration.ofMillis(aheadMillis).abs().toSeconds()
        + (aheadMillis > 0 ? " s ahead of" : " s behind");
  }

  void compareIfDue() throws InterruptedException {
    if (isDue()) {
      compare();
    }
  }

  /** Returns whether the clocks should be compared now. */
  boolean isDue() {
    return !allAgreed
        || hadProblem
        || hasUnseenLog()
        || nanoClock.getAsLong() - known.time.nanos() >= COMPARE_INTERVAL.toNanos()
        || !ClockVote.agree(millis(), own.millis());
  }

  /** Reads the clocks of some other nodes, and determines the cluster time. */
  void compare() throws InterruptedException {
    List<String> others = new ArrayList<>(peers.get());
    Collections.shuffle(others);
    List<String> asked = others.subList(0, Math.min(others.size(), MAX_ASKED));
    List<Response> responses = read(asked);
    decide(responses, asked.size(), logMillis.getAsLong());
    String problem = problem();
    if (problem != null && !hadProblem) {
      log.atLevel(known.time.isConfirmed() ? Level.ERROR : Level.INFO)
          .addKeyValue("problem", problem)
          .log("clock and cluster time disagree");
    } else if (problem == null && hadProblem) {
      log.atInfo().log("clock and cluster time agree again");
    }
    hadProblem = problem != null;
  }

  private List<Response> read(List<String> members) throws InterruptedException {
    long askedNanos = nanoClock.getAsLong();
    List<CompletableFuture<Response>> calls =
        members.stream()
            .map(id ->
                ask.apply(id).thenApply(reading -> new Response(reading, nanoClock.getAsLong())))
            .toList();
    List<Response> responses = new ArrayList<>();
    for (CompletableFuture<Response> call : calls) {
      try {
        responses.add(call.get(RESPONSE_MILLIS, TimeUnit.MILLISECONDS));
      } catch (ExecutionException | TimeoutException e) {
        log.atTrace().setCause(e).log("a member did not report its time");
      }
    }
    // Discard stale readings, which occur if this process was paused while they were in transit.
    responses.removeIf(
        late -> TimeUnit.NANOSECONDS.toMillis(late.nanos - askedNanos) > RESPONSE_MILLIS);
    return responses;
  }

  private synchronized void decide(List<Response> responses, int asked, long newestEntryMillis) {
    long nanos = nanoClock.getAsLong();
    long now = own.millis();
    List<Long> ahead =
        responses.stream()
            .map(one -> one.reading.getMillis() + one.ageMillis(nanos) - now)
            .toList();
    allAgreed =
        !ahead.isEmpty()
            && ahead.size() == asked
            && ahead.stream().allMatch(millis -> ClockVote.agree(millis, 0));
    boolean isIsolated = responses.isEmpty() && asked > 0;
    if (isIsolated && isEstablished) {
      return; // without responses, the last result stays valid
    }
    if (beforeRestart == null && holdsJumps && newestEntryMillis > 0) {
      beforeRestart = new SavedTime(newestEntryMillis, 0); // a restored node has no saved time
    }
    SavedTime last = beforeRestart;
    long pastMillis = Math.max(newestEntryMillis, last == null ? 0 : last.millis());
    long correction = ClockVote.correction(ahead, pastMillis - now);
    ClusterTime advanced = known.time.advance(nanos, now + correction);
    ClusterTime time = next(holdsJumps ? advanced : advanced.accepted(), responses, pastMillis);
    known = new Known(time, correction);
    wasUnconfirmed |= !time.isConfirmed();
    logAheadMillis = newestEntryMillis - time.millis();
    if (!isIsolated) {
      compared = true;
      // Do not treat the time as established in a new cluster. There is no data to protect yet, and
      // the only clock sampled so far may be wrong.
      boolean hasHistory =
          pastMillis > 0 || responses.stream().anyMatch(one -> one.reading.getClusterMillis() != 0);
      if (time.isConfirmed() && hasHistory) {
        isEstablished = true;
      }
    }
  }

  /**
   * Computes the next cluster time, starting from the time on which most nodes agree, or from the
   * saved time if no node reports a cluster time.
   */
  private ClusterTime next(ClusterTime time, List<Response> responses, long pastMillis) {
    List<Long> times = new ArrayList<>(isEstablished ? List.of(time.millis()) : List.of());
    for (Response response : responses) {
      if (response.reading.getClusterMillis() != 0) {
        times.add(response.reading.getClusterMillis() + response.ageMillis(time.nanos()));
      }
    }
    if (!times.isEmpty()) {
      long first = times.get(0);
      List<Long> ahead = times.stream().skip(1).map(other -> other - first).toList();
      return time.continueFrom(first + ClockVote.correction(ahead, pastMillis - first));
    }
    // Check for version 1.1 peers, which use their wall clock as the cluster time.
    boolean hasOldPeer = responses.stream().anyMatch(one -> !one.reading.hasClusterMillis());
    SavedTime last = beforeRestart;
    return last == null || hasOldPeer
        ? time.continueFrom(time.wallMillis())
        : time.restartFrom(last.millis(), last.offsetMillis());
  }

  /**
   * Persists the cluster time periodically and after a clock jump. Runs separately from clock
   * comparisons, so that a hung disk cannot block them.
   */
  void save() throws IOException {
    if (!isEstablished) {
      return;
    }
    long nanos = nanoClock.getAsLong();
    ClusterTime last = known.time;
    ClusterTime time = last.advance(nanos, last.wallMillisAt(nanos));
    if (saved == null
        || nanos - saved.nanos() >= SAVE_PERIOD.toNanos()
        || !ClockVote.agree(time.offsetMillis(), saved.offsetMillis())) {
      new SavedTime(time.millis(), time.offsetMillis()).write(file);
      saved = time;
    }
  }
}

package org.raftbroker.raft.replica;

import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.consensus.CatchUpStatus;

/**
 * Derives a follower's {@link CatchUpStatus} from its leader's reports of what it lacks.
 * Thread-safe; never blocks.
 */
public final class CatchUpTracker {
  /** The lag at which a catch-up begins. A healthy follower trails by a few entries at most. */
  private static final long START_BYTES = 16L << 20;

  /** The lag at which a catch-up ends. It is lower, to prevent flapping. */
  private static final long END_BYTES = 4L << 20;

  /** The time without a report after which the replica counts as having been absent. */
  private static final long ABSENT_NANOS = TimeUnit.SECONDS.toNanos(10);

  /** How long a connected replica may lag; like Kafka's {@code replica.lag.time.max.ms}. */
  private static final long MAX_LAG_NANOS = TimeUnit.SECONDS.toNanos(30);

  private static final long SAMPLE_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final LongSupplier nanoClock;

  // All guarded by "this".
  private long reportedNanos;
  private @Nullable Run run;

  private record Sample(long nanos, long receivedBytes, long remainingBytes) {}

  /** The state of one catch-up. Rates are measured since the older of two samples. */
  private static final class Run {
    final long startNanos;
    boolean isSnapshot;
    boolean isFarBehind;
    long snapshotBytes;
    long logBytes;
    long remainingBytes;
    Sample older;
    Sample newer;

    Run(Sample first) {
      startNanos = first.nanos;
      older = first;
      newer = first;
    }
  }

  public CatchUpTracker(LongSupplier nanoClock) {
    this.nanoClock = nanoClock;
    this.reportedNanos = nanoClock.getAsLong() - ABSENT_NANOS;
  }

  /**
   * Records a report of the leader.
   *
   * @param downloadedBytes the received part of a snapshot; empty unless one is being downloaded
   */
  public synchronized void onReport(long missingBytes, OptionalLong downloadedBytes) {
    long now = nanoClock.getAsLong();
    boolean wasAbsent = now - reportedNanos >= ABSENT_NANOS;
    reportedNanos = now;
    boolean isSnapshot = downloadedBytes.isPresent();
    if (!isSnapshot && missingBytes <= (run == null ? START_BYTES : END_BYTES)) {
      run = null;
      return;
    }
    if (run == null || (isSnapshot && !run.isSnapshot)) {
      run = new Run(new Sample(now, downloadedBytes.orElse(0), missingBytes));
    }
    run.isSnapshot = isSnapshot;
    run.isFarBehind |= isSnapshot || wasAbsent || now - run.startNanos >= MAX_LAG_NANOS;
    run.snapshotBytes = downloadedBytes.orElse(run.snapshotBytes);
    run.remainingBytes = missingBytes;
    if (now - run.newer.nanos >= SAMPLE_NANOS) {
      run.older = run.newer;
      run.newer = new Sample(now, run.snapshotBytes + run.logBytes, missingBytes);
    }
  }

  /** Records received log entries. */
  public synchronized void onEntries(long bytes) {
    if (run != null) {
      run.logBytes += bytes;
    }
  }

  /** Ends the catch-up of a replica that has stopped or become the leader. */
  synchronized void reset() {
    run = null;
  }

  /** Returns the progress, or null if the replica is not catching up. */
  public synchronized @Nullable CatchUpStatus status() {
    if (run == null) {
      return null;
    }
    long receivedBytes = run.snapshotBytes + run.logBytes;
    double seconds = Math.max(1, (nanoClock.getAsLong() - run.older.nanos) / 1e9);
    long gainedBytes = run.older.remainingBytes - run.remainingBytes;
    return new CatchUpStatus(
        run.isSnapshot,
        receivedBytes,
        run.remainingBytes,
        Math.round(Math.max(0, receivedBytes - run.older.receivedBytes) / seconds),
        gainedBytes > 0 ? (long) Math.ceil(run.remainingBytes * seconds / gainedBytes) : -1,
        isFarBehind());
  }

  /** A replica without a leader is not far behind, because it may have the only surviving copy. */
  synchronized boolean isFarBehind() {
    return run != null && run.isFarBehind && nanoClock.getAsLong() - reportedNanos < ABSENT_NANOS;
  }
}

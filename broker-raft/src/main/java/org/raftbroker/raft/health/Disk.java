package org.raftbroker.raft.health;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.FileStore;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.Arrays;
import java.util.concurrent.TimeUnit;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.leadership.Health;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Monitors the data directory's disk: its free space, and how long it takes to write and fsync a
 * small file. That probe is the same on every node, regardless of its role and load, so nodes can
 * compare their disks. Two dedicated threads access the disk; the accessors never block.
 */
public final class Disk implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(Disk.class);

  private static final long PERIOD_MILLIS = 1_000;

  /** The interval between free space checks when the free space is close to the reserve. */
  private static final long MIN_PERIOD_MILLIS = 50;

  /** An upper bound on the rate at which a node fills its disk: 2 GB per second. */
  private static final long MAX_BYTES_PER_MILLI = 2_000_000;

  /**
   * The number of recent probe latencies to keep, chosen so that a single disk or process pause
   * affects only some of the samples.
   */
  private static final int PROBES = 5;

  private final Path probeFile;
  private final FileStore store;
  private final DiskBudget budget;
  private final Ballast ballast;
  private volatile @Nullable Scheduler threads;

  // Accessed only by the probe.
  private final long[] probeMillis = new long[PROBES];

  private volatile long freeBytes;
  private volatile boolean isLow;
  private volatile long typicalMillis;
  private volatile long fastestMillis;
  private volatile long probeSteps; // the count is odd while a probe is running

  /**
   * Creates a monitor for the disk that holds an existing directory. Deletes the ballast
   * immediately if the disk is full.
   */
  public Disk(Path directory, DiskConfig config) throws IOException {
    this.probeFile = directory.resolve("probe");
    this.store = Files.getFileStore(directory);
    this.budget = DiskBudget.of(store.getTotalSpace(), config);
    this.ballast = new Ballast(directory.resolve("ballast"), budget);

    try {
      measure(Ballast.TIMEOUT_MILLIS);
    } catch (IOException e) {
      log.atWarn().setCause(e).log("cannot read disk usage or adjust the ballast; retrying");
    }
  }

  /** Starts monitoring. {@code onProbed} receives the duration of each probe, in nanoseconds. */
  public void start(Scheduler scheduler, LongConsumer onProbed) {
    Scheduler forked = scheduler.fork("disk", 2);
    threads = forked;
    measureLater(forked, forked.tasks().register("disk-space"));
    forked.repeat(
        "disk-probe", Duration.ZERO, Duration.ofMillis(PERIOD_MILLIS), () -> probe(onProbed));
  }

  private void measureLater(Scheduler scheduler, BackgroundTask task) {
    long untilLow = (freeBytes - budget.reserveBytes()) / MAX_BYTES_PER_MILLI;
    long millis = Math.max(MIN_PERIOD_MILLIS, Math.min(untilLow, PERIOD_MILLIS));
    scheduler.schedule(
        Duration.ofMillis(millis),
        () -> {
          task.run(() -> measure(millis));
          measureLater(scheduler, task);
        });
  }

  private void measure(long millisSinceLast) throws IOException {
    freeBytes = store.getUsableSpace();
    long reserveBytes = budget.reserveBytes();
    boolean low = freeBytes < (isLow ? Health.resumeBytes(reserveBytes) : reserveBytes);
    if (low != isLow) {
      isLow = low;
      log.atLevel(low ? Level.WARN : Level.INFO)
          .addKeyValue("freeBytes", freeBytes)
          .addKeyValue("reserveBytes", budget.reserveBytes())
          .log(low ? "the disk has reached its reserve" : "free disk space has recovered");
    }
    ballast.adjust(freeBytes, millisSinceLast);
  }

  private void probe(LongConsumer onProbed) throws IOException {
    long step = probeSteps;
    probeSteps = step + 1;
    long beganNanos = System.nanoTime();
    try (FileChannel file =
        FileChannel.open(probeFile, StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
      file.write(ByteBuffer.allocate(Long.BYTES).putLong(0, step));
      file.force(false);
    } finally {
      long nanos = System.nanoTime() - beganNanos;
      onProbed.accept(nanos);
      probeMillis[(int) (step / 2 % PROBES)] = TimeUnit.NANOSECONDS.toMillis(nanos);
      long[] sorted = Arrays.stream(probeMillis).sorted().toArray();
      fastestMillis = sorted[0];
      typicalMillis = sorted[PROBES / 2];
      probeSteps = step + 2;
    }
  }

  public DiskBudget budget() {
    return budget;
  }

  /** Returns the free disk space available to this node, in bytes. */
  public long freeBytes() {
    return freeBytes;
  }

  /** Returns whether the free space is below the reserve. */
  public boolean isLow() {
    return isLow;
  }

  /** Returns the typical latency of recent probes. */
  public long typicalMillis() {
    return typicalMillis;
  }

  /** Returns the minimum latency of recent probes. */
  public long fastestMillis() {
    return fastestMillis;
  }

  /** Reports the disk probe's progress to a stall detector, so that a hung probe is detected. */
  public void report(StallTimer stall) {
    long step = probeSteps;
    stall.observe(step % 2 == 1, step);
  }

  @Override
  public void close() {
    Scheduler started = threads;
    if (started != null) {
      started.close();
    }
  }
}

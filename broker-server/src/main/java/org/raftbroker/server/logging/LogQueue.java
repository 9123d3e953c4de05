package org.raftbroker.server.logging;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.raftbroker.time.DaemonThreads;

/**
 * Passes rendered log lines to a thread that writes them, so that a log that is not being read
 * blocks no other thread. Lines that do not fit, or whose write fails, are dropped and counted. An
 * event with a stack trace counts as one line. Thread-safe.
 */
public final class LogQueue {
  /**
   * The queue is full once it has this size, so it holds at most one line more. The thread that
   * writes holds the queue's previous content.
   */
  static final int MAX_BYTES = 2 << 20;

  private final OutputStream out;
  private final Consumer<Count> reporter;

  // Guarded by "this".
  private Batch queued = new Batch();
  private Count dropped = Count.NONE;
  private Count unreported = Count.NONE;
  private boolean isWriting;
  private boolean isFailing;

  /** Only errors and audit lines may use the second half of the queue. */
  enum Kind {
    ORDINARY,
    ERROR,
    AUDIT
  }

  /** A number of audit lines, and of all other lines. */
  public record Count(long audit, long other) {
    static final Count NONE = new Count(0, 0);

    private static Count one(Kind kind) {
      return kind == Kind.AUDIT ? new Count(1, 0) : new Count(0, 1);
    }

    private Count plus(Count more) {
      return new Count(audit + more.audit, other + more.other);
    }
  }

  private static final class Batch {
    final ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    Count lines = Count.NONE;
  }

  /**
   * @param reporter receives the lines that were dropped since its last call, once {@code out}
   *     accepts data again. A line that it adds to the queue marks the gap
   */
  LogQueue(OutputStream out, Consumer<Count> reporter) {
    this.out = out;
    this.reporter = reporter;
  }

  /** Starts the thread that writes, which runs until the process exits. */
  void start() {
    DaemonThreads.start("log-writer", this::writeForever);
  }

  /** Adds a line, including its terminator, or drops it. Never waits for the output. */
  synchronized void add(byte[] line, Kind kind) {
    if (queued.bytes.size() >= (kind == Kind.ORDINARY ? MAX_BYTES / 2 : MAX_BYTES)) {
      drop(Count.one(kind));
      return;
    }
    queued.bytes.writeBytes(line);
    queued.lines = queued.lines.plus(Count.one(kind));
    notifyAll();
  }

  /** Returns the lines that were dropped since the queue was created. */
  synchronized Count dropped() {
    return dropped;
  }

  /** Waits until all lines are written, and returns false if the timeout expires first. */
  synchronized boolean awaitWritten(Duration timeout) throws InterruptedException {
    long end = System.nanoTime() + timeout.toNanos();
    while (isWriting || hasWork()) {
      long leftNanos = end - System.nanoTime();
      if (leftNanos <= 0) {
        return false;
      }
      TimeUnit.NANOSECONDS.timedWait(this, leftNanos);
    }
    return true;
  }

  private synchronized void drop(Count lines) {
    dropped = dropped.plus(lines);
    unreported = unreported.plus(lines);
  }

  private synchronized boolean hasWork() {
    return queued.bytes.size() > 0 || isReportDue();
  }

  /** A report to an output that fails would be dropped too, and cause the next report. */
  private synchronized boolean isReportDue() {
    return !isFailing && !unreported.equals(Count.NONE);
  }

  private void writeForever() {
    try {
      while (true) {
        writeNext();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private void writeNext() throws InterruptedException {
    Batch batch;
    Count gap = Count.NONE;
    synchronized (this) {
      while (!hasWork()) {
        wait();
      }
      batch = queued;
      queued = new Batch();
      isWriting = true;
      if (isReportDue()) {
        gap = unreported;
        unreported = Count.NONE;
      }
    }
    if (!gap.equals(Count.NONE)) {
      reporter.accept(gap); // before the write, while the queue is certain to have room
    }
    boolean hasFailed = false;
    try {
      batch.bytes.writeTo(out);
    } catch (IOException e) {
      hasFailed = true; // a closed pipe or a full disk, which only the counts can show
      drop(batch.lines);
    }
    synchronized (this) {
      isFailing = hasFailed;
      isWriting = false;
      notifyAll();
    }
  }
}

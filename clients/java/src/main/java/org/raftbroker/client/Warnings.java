package org.raftbroker.client;

import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.raftbroker.proto.Lease;

/**
 * Reports messages that a worker had to abandon. Thousands may be lost together, so warnings are
 * rate-limited, and the next warning includes the number of suppressed warnings. Not thread-safe.
 */
final class Warnings {
  static final String TIMED_OUT =
      "the handler timed out, so the attempt failed; make the handler faster, or raise"
          + " WorkerOptions.handlerTimeout";
  static final String LOST =
      "the lease was lost, so the message may be processed again unless it was already settled;"
          + " if no leader changed, look for pauses of this process or its network, or raise the"
          + " group's lease";
  static final String CUT_OFF =
      "no node confirmed the lease in time, so the handler must stop; check the network and the"
          + " cluster";
  static final String STILL_STUCK =
      "the handler of an earlier attempt timed out and is still running";
  static final String ALL_STUCK =
      "all handlers are stuck, so the worker has stopped;"
          + " restart the process, and add timeouts to the calls that the handler makes";

  private static final int LINES_PER_WINDOW = 10;
  private static final long WINDOW_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final String group;
  private final Consumer<String> log;
  private long windowBegan;
  private int lines;
  private long suppressed;

  Warnings(String group, Consumer<String> log) {
    this.group = group;
    this.log = log;
  }

  void add(String problem, Lease lease, long nowNanos) {
    if (lines == 0 || nowNanos - windowBegan >= WINDOW_NANOS) {
      windowBegan = nowNanos;
      lines = 0;
    }
    if (lines == LINES_PER_WINDOW) {
      suppressed++;
      return;
    }
    lines++;
    log.accept(
        "%s: group=%s subject=%s id=%s".formatted(problem, group, lease.getSubject(), lease.getId())
            + (suppressed == 0 ? "" : " suppressed=" + suppressed));
    suppressed = 0;
  }
}

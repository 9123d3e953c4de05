package org.raftbroker.storage.cassandra;

import java.time.Duration;
import java.util.function.LongSupplier;
import org.raftbroker.storage.ArchiveException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Logs the beginning and the end of an outage of Cassandra, but not each request. Any thread. */
final class Outage {
  /** A success ends an outage only this long after the last failure: some requests succeed. */
  private static final Duration QUIET = Duration.ofSeconds(5);

  private static final Logger log = LoggerFactory.getLogger(CassandraArchive.class);

  private final String where;
  private final LongSupplier nanos;

  // Written under the lock of this.
  private volatile boolean isOngoing;

  // Guarded by this.
  private long lastFailureNanos;

  Outage(String where, LongSupplier nanos) {
    this.where = where;
    this.nanos = nanos;
  }

  synchronized void failed(ArchiveException failure) {
    lastFailureNanos = nanos.getAsLong();
    if (!isOngoing) {
      isOngoing = true;
      log.atWarn().addKeyValue("problem", failure.getMessage()).log("archive unavailable");
    }
  }

  void succeeded() {
    if (isOngoing) {
      end(QUIET);
    }
  }

  /** Ends the outage at once, after a new connection: no request can have succeeded before. */
  void over() {
    end(Duration.ZERO);
  }

  private synchronized void end(Duration quiet) {
    if (isOngoing && nanos.getAsLong() - lastFailureNanos >= quiet.toNanos()) {
      isOngoing = false;
      log.atInfo().addKeyValue("archive", where).log("archive available again");
    }
  }
}

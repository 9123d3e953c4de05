package org.raftbroker.storage.cassandra;

import java.time.Duration;
import java.util.function.LongSupplier;
import org.raftbroker.storage.ArchiveException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Logs the start and end of a Cassandra outage instead of every failed request. Thread-safe. */
final class Outage {
  /**
   * The minimum time since the last failure before a successful request ends an outage. Some
   * requests succeed even during an outage.
   */
  private static final Duration QUIET = Duration.ofSeconds(5);

  private static final Logger log = LoggerFactory.getLogger(CassandraArchive.class);

  private final String where;
  private final LongSupplier nanos;

  // Written while holding the lock on "this".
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

  /**
   * Ends the outage immediately after a new connection is established, because no request could
   * have succeeded before.
   */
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

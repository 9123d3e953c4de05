package org.raftbroker.raft.transfer;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Keeps a replica's older snapshots while other nodes are reading them. Losing a lease costs the
 * reader only the files that the latest snapshot does not share. Thread-safe.
 */
public final class SnapshotLeases {
  private static final long IDLE_NANOS = TimeUnit.MINUTES.toNanos(1);

  private final LongSupplier nanoClock;

  // Guarded by "this".
  private final Map<Path, Long> renewedNanos = new HashMap<>();
  private final Map<Path, Long> deadlineNanos = new HashMap<>();
  private final Set<Path> indefinite = new HashSet<>();

  public SnapshotLeases(LongSupplier nanoClock) {
    this.nanoClock = nanoClock;
  }

  /** Records that a snapshot is being read. */
  public synchronized void renew(Path snapshot) {
    renewedNanos.put(snapshot, nanoClock.getAsLong());
  }

  /** Renews a lease and lifts its deadline, for a reader that would otherwise never finish. */
  public synchronized void renewIndefinitely(Path snapshot) {
    renew(snapshot);
    indefinite.add(snapshot);
  }

  /** Ends the current leases after the given time, unless they are renewed indefinitely. */
  public synchronized void expireWithin(long nanos) {
    long deadline = nanoClock.getAsLong() + nanos;
    renewedNanos.keySet().forEach(snapshot -> deadlineNanos.putIfAbsent(snapshot, deadline));
  }

  /** Returns whether a snapshot must be kept. */
  public synchronized boolean holds(Path snapshot) {
    long now = nanoClock.getAsLong();
    endIdle(now);
    Long deadline = indefinite.contains(snapshot) ? null : deadlineNanos.get(snapshot);
    return renewedNanos.containsKey(snapshot) && (deadline == null || now - deadline < 0);
  }

  /** Returns whether a lease has no deadline. Its reader also needs the log after the snapshot. */
  public synchronized boolean hasIndefinite() {
    endIdle(nanoClock.getAsLong());
    return !indefinite.isEmpty();
  }

  private void endIdle(long now) {
    renewedNanos.values().removeIf(renewed -> now - renewed >= IDLE_NANOS);
    deadlineNanos.keySet().retainAll(renewedNanos.keySet());
    indefinite.retainAll(renewedNanos.keySet());
  }

  /** Ends all leases. */
  public synchronized void clear() {
    renewedNanos.clear();
  }
}

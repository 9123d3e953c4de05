package org.raftbroker.raft.replica;

import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Reserves disk space for the snapshots that a node is receiving. Snapshots that fit individually
 * would otherwise fill the disk together, fail together, and start over forever. Thread-safe.
 *
 * @param <G> the ID of a Raft group
 */
public final class SnapshotReservations<G> {
  /** The time without a chunk after which a transfer counts as abandoned. */
  private static final long EXPIRY_NANOS = TimeUnit.SECONDS.toNanos(30);

  private final LongSupplier freeBytes;
  private final LongSupplier nanoClock;
  private final Map<G, Reservation> byGroup = new HashMap<>();

  private record Reservation(long remainingBytes, long renewedNanos) {}

  public SnapshotReservations(LongSupplier freeBytes, LongSupplier nanoClock) {
    this.freeBytes = freeBytes;
    this.nanoClock = nanoClock;
  }

  /** Starts a transfer, replacing the group's previous one. Throws if the snapshot does not fit. */
  public synchronized void reserve(G group, long bytes) throws IOException {
    byGroup.remove(group);
    long available = freeBytes.getAsLong() - reservedByOthers(group);
    if (bytes > available) {
      throw new IOException(
          "the snapshot needs %s bytes, but the disk has room for %s; free some space"
              .formatted(bytes, available));
    }
    byGroup.put(group, new Reservation(bytes, nanoClock.getAsLong()));
  }

  /** Records a chunk, which now occupies the space that was reserved for it. */
  public synchronized void received(G group, long bytes) {
    byGroup.computeIfPresent(
        group,
        (key, before) -> new Reservation(before.remainingBytes - bytes, nanoClock.getAsLong()));
  }

  /** Ends the group's transfer, and returns whether it had one. */
  public synchronized boolean release(G group) {
    return byGroup.remove(group) != null;
  }

  /** Returns the number of bytes that the other groups have yet to receive. */
  public synchronized long reservedByOthers(G group) {
    return byGroup.entrySet().stream()
        .filter(entry -> !entry.getKey().equals(group))
        .map(Map.Entry::getValue)
        .filter(reservation -> nanoClock.getAsLong() - reservation.renewedNanos < EXPIRY_NANOS)
        .mapToLong(Reservation::remainingBytes)
        .sum();
  }
}

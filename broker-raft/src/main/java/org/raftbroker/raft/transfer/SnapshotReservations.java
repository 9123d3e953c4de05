package org.raftbroker.raft.transfer;

import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * Reserves disk space for the snapshots that a node is receiving. Snapshots that fit individually
 * would otherwise fill the disk together, fail together, and start over forever. Thread-safe.
 */
public final class SnapshotReservations {
  /** The time without a chunk after which a transfer counts as abandoned. */
  private static final long EXPIRY_NANOS = TimeUnit.SECONDS.toNanos(30);

  private final LongSupplier roomBytes;
  private final LongSupplier nanoClock;
  private final Map<Integer, Reservation> byShard = new HashMap<>();

  private record Reservation(long remainingBytes, long renewedNanos) {}

  public SnapshotReservations(LongSupplier roomBytes, LongSupplier nanoClock) {
    this.roomBytes = roomBytes;
    this.nanoClock = nanoClock;
  }

  /** Starts a transfer, replacing the shard's previous one. Throws if the snapshot does not fit. */
  public synchronized void reserve(int shard, long bytes) throws IOException {
    byShard.remove(shard);
    long available = roomBytes.getAsLong() - reservedByOthers(shard);
    if (bytes > available) {
      throw new IOException(
          "the snapshot needs %s bytes, but the disk has room for %s; free some space"
              .formatted(bytes, available));
    }
    byShard.put(shard, new Reservation(bytes, nanoClock.getAsLong()));
  }

  /** Records a chunk, which now occupies the space that was reserved for it. */
  public synchronized void received(int shard, long bytes) {
    byShard.computeIfPresent(
        shard,
        (key, before) -> new Reservation(before.remainingBytes - bytes, nanoClock.getAsLong()));
  }

  /** Ends the shard's transfer, and returns whether it had one. */
  public synchronized boolean release(int shard) {
    return byShard.remove(shard) != null;
  }

  /** Returns the number of bytes that the other shards have yet to receive. */
  public synchronized long reservedByOthers(int shard) {
    return byShard.entrySet().stream()
        .filter(entry -> entry.getKey() != shard)
        .map(Map.Entry::getValue)
        .filter(reservation -> nanoClock.getAsLong() - reservation.renewedNanos < EXPIRY_NANOS)
        .mapToLong(Reservation::remainingBytes)
        .sum();
  }
}

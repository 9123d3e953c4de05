package org.raftbroker.storage.rocksdb;

import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.NotServedException;
import org.raftbroker.storage.StoreException;

/**
 * Reads a replica's current store; installing a snapshot replaces the store. A read that is
 * interrupted by the replacement is retried on the new store. A read that finds corruption takes
 * the replica out of service, because the next read could miss the corruption and return incomplete
 * results. A read of a subject that a split has moved fails, because the store's copy is stale or
 * deleted.
 */
public final class GuardedReader extends RocksShardReader {
  private final int shard;
  private final Supplier<@Nullable String> problem;
  private final Consumer<StoreException> damaged;
  private volatile @Nullable RocksShardStore store;

  /**
   * Creates a reader that has no store yet.
   *
   * @param problem returns why the replica is out of service, or null if it is in service
   * @param damaged called on the reading thread when a read finds corruption
   */
  public GuardedReader(
      int shard, Supplier<@Nullable String> problem, Consumer<StoreException> damaged) {
    this.shard = shard;
    this.problem = problem;
    this.damaged = damaged;
  }

  /** Switches reads to the given store. Null makes the replica unreadable. */
  public void use(@Nullable RocksShardStore store) {
    this.store = store;
  }

  public @Nullable RocksShardStore store() {
    return store;
  }

  public Extent extent() {
    Extent extent =
        readIfServed(current ->
            new Extent(
                current.diskBytes(),
                current.subjects(),
                current.reader().archive(),
                current.reader().split().isPruning()));
    return extent == null ? Extent.NOTHING : extent;
  }

  /** The size of the current store. */
  public record Extent(long diskBytes, long subjects, ArchiveState archive, boolean isPruning) {
    static final Extent NOTHING = new Extent(0, 0, ArchiveState.NONE, false);
  }

  @Override
  <T extends @Nullable Object> T read(Subject subject, Function<RocksShardStore, T> action) {
    return read(current -> {
      T response = action.apply(current);
      // Check the hash range after the read, because a split may be applied during the read.
      if (!current.split.range().contains(subject)) {
        throw new NotServedException("a split has moved \"" + subject + "\" out of shard " + shard);
      }
      return response;
    });
  }

  @Override
  <T extends @Nullable Object> T read(Function<RocksShardStore, T> action) {
    // Wrap the result in a list to distinguish a null result from a replica that is not serving.
    List<T> response = readIfServed(current -> Collections.singletonList(action.apply(current)));
    if (response == null) {
      String why = problem.get();
      throw new NotServedException(
          "shard " + shard + " is not served by this node" + (why == null ? " yet" : ": " + why));
    }
    return response.get(0);
  }

  private <T> @Nullable T readIfServed(Function<RocksShardStore, T> action) {
    while (true) {
      RocksShardStore current = store;
      if (current == null || problem.get() != null) {
        return null;
      }
      try {
        return action.apply(current);
      } catch (StoreException e) {
        if (current == store) {
          if (e.isDamage()) {
            damaged.accept(e);
          }
          throw e;
        }
      }
    }
  }
}

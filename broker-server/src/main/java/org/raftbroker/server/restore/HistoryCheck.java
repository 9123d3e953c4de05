package org.raftbroker.server.restore;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.health.Condition;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.archive.Waiter;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.Catalog;
import org.raftbroker.storage.LogPosition;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Compares this node's replicas with the databases, and fences the cluster if it was rolled back or
 * replaced. The cluster map stores the fence, so it applies to all nodes and survives restarts.
 *
 * <p>After a start, a shard assigns no IDs until the comparison has succeeded or a database has
 * failed, and it writes to neither database until the comparison has succeeded. One thread calls
 * {@link #step}, which blocks; the other methods are thread-safe.
 */
public final class HistoryCheck {
  /** How often {@link #step} should be called. Most calls find nothing to do. */
  public static final Duration PERIOD = Duration.ofMillis(200);

  private static final Duration RETRY_PERIOD = Duration.ofSeconds(2);
  private static final Duration TAKEOVER_CHECK_PERIOD = Duration.ofSeconds(5);
  private static final Duration MAP_TIMEOUT = Duration.ofSeconds(5);
  private static final Logger log = LoggerFactory.getLogger(HistoryCheck.class);

  private final ReplicatedShards shards;
  private final DatabaseTier databases;
  private final MapAccess map;
  private final Waiter waiter;

  private final Set<ReplicatedShard> held = ConcurrentHashMap.newKeySet();
  private final Set<Integer> verified = ConcurrentHashMap.newKeySet();
  private volatile @Nullable ArchiveException failure;
  private volatile String fence = "";
  private long dueNanos;

  /**
   * Access to the cluster map.
   *
   * @param current returns null until the node has received a map
   * @param change commits a change to the newest map
   */
  public record MapAccess(
      Supplier<@Nullable ClusterMap> current,
      Function<UnaryOperator<ClusterMap>, CompletableFuture<ClusterMap>> change) {}

  /** Creates the check, and holds back publishes. Must be called before the node accepts calls. */
  public HistoryCheck(
      ReplicatedShards shards, DatabaseTier databases, MapAccess map, Waiter waiter) {
    this.shards = shards;
    this.databases = databases;
    this.map = map;
    this.waiter = waiter;
    this.dueNanos = waiter.nanoTime();
    held.addAll(shards.all());
    var starting =
        new BrokerException(
            Reason.ARCHIVE_NOT_OPEN,
            "this node has just started, and needs a quorum to compare its log with the databases;"
                + " retry later");
    held.forEach(shard -> shard.admission().fence(starting));
  }

  /** Returns the reason why clients must not use this node, if any. */
  public Optional<Condition> condition() {
    if (!fence.isEmpty()) {
      return Optional.of(new Condition(Condition.Type.FENCED, fence));
    }
    return held.stream().allMatch(shard -> shard.status().isLeaderless())
        ? Optional.empty()
        : Optional.of(
            new Condition(
                Condition.Type.STARTING, "the node is comparing its log with the databases"));
  }

  /**
   * Returns whether a shard may write to the databases.
   *
   * @throws ArchiveException if a database has prevented the comparison
   */
  public boolean mayWrite(int shard) {
    ArchiveException last = failure;
    if (last != null && fence.isEmpty() && !verified.contains(shard)) {
      throw new ArchiveException(String.valueOf(last.getMessage()), last);
    }
    return fence.isEmpty() && verified.contains(shard);
  }

  boolean isFenced() {
    return !fence.isEmpty();
  }

  public void step() throws InterruptedException {
    ClusterMap current = map.current.get();
    if (current == null) {
      return;
    }
    adopt(current.fence());
    if (fence.isEmpty()) {
      check(current.archiveId());
    }
    if (!fence.isEmpty()) {
      shards
          .all()
          .forEach(shard ->
              shard.admission().fence(new BrokerException(Reason.ARCHIVE_NOT_OPEN, fence)));
      // Without an archive ID, the databases may be another cluster's, and a restart can correct
      // that.
      if (current.fence().isEmpty() && !current.archiveId().isEmpty()) {
        changeMap(latest -> latest.withFence(fence));
      }
    }
  }

  private void check(String archiveId) throws InterruptedException {
    List<ReplicatedShard> due =
        ReadBarriers.await(shards.all().stream().filter(this::isDue).toList(), waiter);
    List<ReplicatedShard> open = due.stream().filter(HistoryCheck::ownsArchive).toList();
    if (!open.isEmpty()) {
      failure = compare(open, archiveId);
      dueNanos =
          waiter.nanoTime() + (failure == null ? TAKEOVER_CHECK_PERIOD : RETRY_PERIOD).toNanos();
    }
    if (failure != null && due.stream().anyMatch(held::contains)) {
      changeMap(UnaryOperator.identity()); // only the newest map can show an earlier fence
    }
    for (ReplicatedShard shard : due) {
      boolean isDecided =
          failure != null || !open.contains(shard) || verified.contains(shard.number());
      if (isDecided && fence.isEmpty() && held.contains(shard)) {
        shard.admission().fence(null);
        held.remove(shard);
      }
    }
  }

  private boolean isDue(ReplicatedShard shard) {
    if (held.contains(shard)) {
      return !shard.status().isLeaderless();
    }
    boolean isNew = failure == null && !verified.contains(shard.number());
    return (isNew || waiter.nanoTime() - dueNanos >= 0)
        && shard.status().leads()
        && ownsArchive(shard);
  }

  static boolean ownsArchive(ReplicatedShard shard) {
    return shard.status().servesLocally()
        && shard.reader().archive().open()
        && !shard.reader().retention().isDrill();
  }

  /** Compares the shards with each database that responds, and returns the failure of any other. */
  private @Nullable ArchiveException compare(List<ReplicatedShard> open, String archiveId)
      throws InterruptedException {
    // Reading Cassandra's positions involves all of its nodes, so a leader does not repeat it.
    CompletableFuture<List<LogPosition>> inArchive =
        open.stream().allMatch(shard -> verified.contains(shard.number()))
            ? CompletableFuture.completedFuture(List.of())
            : databases.archive().positions(archiveId);
    List<LogPosition> positions = new ArrayList<>();
    ArchiveException failed = null;
    for (Supplier<List<LogPosition>> database :
        List.<Supplier<List<LogPosition>>>of(
            () -> inCatalog(archiveId), () -> ArchiveException.join(inArchive))) {
      try {
        positions.addAll(database.get());
      } catch (ArchiveException e) {
        failed = e;
      }
    }
    // The barriers follow the reads, because a leader may have advanced the databases in between.
    List<ReplicatedShard> current = ReadBarriers.await(open, waiter);
    for (ReplicatedShard shard : current) {
      positions.forEach(position ->
          adopt(
              explain(
                  position,
                  position.relationTo(shard.reader(), shard.number(), shards.layout().first()))));
    }
    if (failed == null && fence.isEmpty()) {
      try {
        current.forEach(this::allowWrites);
      } catch (ArchiveException e) {
        return e;
      }
    }
    return failed;
  }

  private List<LogPosition> inCatalog(String archiveId) {
    Catalog catalog = databases.catalog();
    return archiveId.isEmpty() || catalog.isClaimedBy(archiveId)
        ? catalog.recoveryTables().positions()
        : List.of();
  }

  private void allowWrites(ReplicatedShard shard) {
    if (!verified.contains(shard.number())) {
      // The catalog must never combine this log's subjects with a discarded history's settlements.
      shard
          .reader()
          .retention()
          .recoveries()
          .forEach(recovery ->
              databases.catalog().recoveryTables().discardSnapshots(shard.range(), recovery));
      verified.add(shard.number());
    }
  }

  private static String explain(LogPosition position, LogPosition.Relation relation) {
    return switch (relation) {
      case CONTAINED -> "";
      case SUPERSEDED ->
          ("a restored cluster has taken over shard %s in the databases; stop this cluster, whose"
                  + " unarchived messages exist only on its disks")
              .formatted(position.shard());
      case AHEAD, DIVERGED ->
          ("the databases contain entry %s of shard %s, which this cluster's log lacks, so its"
                  + " disks were rolled back; start all nodes with empty directories and"
                  + " restore.fromDatabases")
              .formatted(position.logIndex(), position.shard());
    };
  }

  private void adopt(String reason) {
    if (fence.isEmpty() && !reason.isEmpty()) {
      fence = reason;
      log.atError().addKeyValue("why", reason).log("the cluster is fenced");
    }
  }

  private void changeMap(UnaryOperator<ClusterMap> change) throws InterruptedException {
    try {
      CompletableFuture<ClusterMap> changed = map.change.apply(change);
      waiter.await(changed, MAP_TIMEOUT);
      adopt(changed.join().fence());
    } catch (ExecutionException | TimeoutException e) {
      log.atDebug().setCause(e).log("cannot update the cluster map"); // shard 0 reports the cause
    }
  }
}

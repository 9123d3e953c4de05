package org.raftbroker.simulation.control;

import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.leadership.ShardHealth;
import org.raftbroker.cluster.leadership.SnapshotFit;
import org.raftbroker.cluster.replica.FollowerPositions;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.simulation.World;

/**
 * A model of how a replica purges its log, and of how it downloads a snapshot if the leader has
 * purged its entries. It calls the real {@link FollowerPositions} and {@link SnapshotFit} as {@code
 * LogCompaction} and {@code LogSender} do. The log takes no disk space.
 */
final class ModelLog {
  /** The paths of a catch-up that the tests' seeds must take. */
  enum Path {
    RETAINED_LOG_IS_SENT,
    RETAINED_LOG_IS_SENT_BY_A_NEW_LEADER,
    FULL_DISK_DROPS_THE_LOG,
    SNAPSHOT_BESIDE_THE_REPLICA,
    REPLICA_IS_REPLACED
  }

  private final ModelReplica replica;
  private final ModelCluster cluster;
  private final World world;

  // Survives a crash.
  private long firstIndex;
  private long downloadIndex = -1;
  private long downloadedBytes;

  /** The first entry after the last full disk, snapshot or split. Only the checks read it. */
  private long gapIndex;

  /** The last entry that a leader knows this replica to have. Only the checks read it. */
  private long reportedIndex;

  /**
   * The last entry that was committed while this replica lagged by more than a snapshot costs. A
   * leader may have purged the entries up to it, even if another leader has since sent some of
   * them. Only the checks read it.
   */
  private long laggedIndex;

  /** The term of the last poll. Only the coverage reads it. */
  private long polledTerm;

  // Lost in a crash.
  private FollowerPositions positions;
  private long retainFrom;
  private boolean isHeldBack;

  ModelLog(ModelReplica replica) {
    this.replica = replica;
    this.cluster = replica.node.cluster;
    this.world = cluster.world;
    this.positions = new FollowerPositions(world::nanos);
  }

  void restartProcess() {
    positions = new FollowerPositions(world::nanos);
    retainFrom = 0;
    isHeldBack = false;
  }

  /** Discards all entries before {@code index}, and the download. */
  void startAt(long index) {
    firstIndex = index;
    gapIndex = index;
    reportedIndex = index;
    laggedIndex = index;
    isHeldBack = false;
    dropDownload();
  }

  private void dropDownload() {
    downloadIndex = -1;
    downloadedBytes = 0;
  }

  long downloadedBytes() {
    return downloadedBytes;
  }

  /** Returns the disk space that the download has reserved, but not yet used. */
  long incomingBytes() {
    return downloadIndex >= 0 && replica.hearsLeader() && !isHeldBack
        ? ModelReplica.BYTES - downloadedBytes
        : 0;
  }

  boolean isHeldBack() {
    return isHeldBack;
  }

  /** Returns whether the leader lacks this replica's last entry, for Raft's consistency check. */
  boolean needsSnapshot() {
    ModelReplica leader = replica.group().leader;
    return leader != null && replica.lastIndex < leader.log.firstIndex;
  }

  boolean acceptsEntries() {
    return replica.leads() || (!isHeldBack && !needsSnapshot());
  }

  /** Returns null unless the replica needs a snapshot. */
  @Nullable SnapshotFit fit() {
    if (!needsSnapshot()) {
      return null;
    }
    long incomingBytes =
        replica.node.replicas().stream().mapToLong(other -> other.log.incomingBytes()).sum();
    return SnapshotFit.of(
        replica.health(),
        ModelReplica.BYTES - downloadedBytes,
        incomingBytes - incomingBytes(),
        replica.usedBytes(),
        ModelReplica.BYTES);
  }

  /** Returns the first entry that would remain if no other replica needed any. */
  private long ownIndex() {
    return replica.appliedIndex() - 2L * cluster.entriesPerTick;
  }

  void purge() {
    if (replica.node.isLow()) {
      if (firstIndex < ownIndex()) {
        world.cover(Path.FULL_DISK_DROPS_THE_LOG);
        firstIndex = ownIndex();
        gapIndex = firstIndex;
      }
    } else {
      firstIndex = Math.max(firstIndex, Math.min(firstNeeded(), ownIndex()));
    }
    if (replica.leads()) {
      replica.group().gapIndex = Math.max(replica.group().gapIndex, gapIndex);
    }
  }

  private long firstNeeded() {
    long firstCheap = Math.max(0, ownIndex() - cluster.entriesPerCopy);
    if (replica.leads()) {
      ModelGroup group = replica.group();
      Set<String> others = new TreeSet<>(replica.voterIds());
      others.addAll(replica.node.placement(group.shard));
      others.remove(replica.node.id);
      positions.lead(group.term, replica.lastIndex);
      long needed = positions.firstNeeded(others, group.term, firstIndex, firstCheap);
      retainFrom = Math.min(needed, replica.appliedIndex());
    }
    return retainFrom > 0 ? retainFrom : firstCheap;
  }

  /** Models the leader's health request to this follower, which also drives the download. */
  void poll(ModelLog leader, ShardHealth shard) {
    ModelGroup group = replica.group();
    retainFrom = leader.retainFrom;
    if (!needsSnapshot() || downloadIndex < leader.firstIndex) {
      dropDownload();
    }
    SnapshotFit fit = fit();
    isHeldBack = fit == null ? shard.holdsBack(replica.node.id) : fit != SnapshotFit.BESIDE;
    long position = replica.lastIndex;
    if (group.committedIndex - position >= cluster.entriesPerCopy) {
      laggedIndex = group.committedIndex;
    }
    if (fit != null) {
      checkSnapshotIsJustified(Math.max(group.gapIndex, leader.gapIndex));
      position = downloadIndex >= 0 ? downloadIndex : leader.replica.appliedIndex();
    } else if (replica.state == ReplicaState.VOTER && position < leader.ownIndex()) {
      world.cover(
          polledTerm == group.term
              ? Path.RETAINED_LOG_IS_SENT
              : Path.RETAINED_LOG_IS_SENT_BY_A_NEW_LEADER);
    }
    reportedIndex = fit == null ? position : reportedIndex;
    polledTerm = group.term;
    leader.positions.record(replica.node.id, group.term, position, isHeldBack);
    if (fit == SnapshotFit.BESIDE && !replica.node.isStalled()) {
      download(position);
    }
  }

  private void checkSnapshotIsJustified(long leadersGapIndex) {
    cluster.check(
        replica.state != ReplicaState.VOTER
            || !replica.voterIds().contains(replica.node.id)
            || Math.min(reportedIndex, replica.lastIndex) < leadersGapIndex
            || replica.lastIndex < laggedIndex,
        "a short absence costs a snapshot",
        replica);
  }

  private void download(long index) {
    long bytes = Math.min(cluster.downloadBytesPerTick, ModelReplica.BYTES - downloadedBytes);
    cluster.check(bytes <= replica.node.freeBytes(), "a snapshot does not fit", replica);
    downloadIndex = index;
    downloadedBytes += bytes;
    if (downloadedBytes == ModelReplica.BYTES) {
      if (replica.hasData()) {
        world.cover(Path.SNAPSHOT_BESIDE_THE_REPLICA);
      }
      world.trace(replica, "installs snapshot", index);
      replica.install(index);
    }
  }
}

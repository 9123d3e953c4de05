package org.raftbroker.raft.placement;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Layout;

/**
 * The cluster's members and replica placement. The map describes the desired state; the Raft groups
 * converge on it step by step, and report their own progress.
 *
 * @param replicas the desired replication factor; at least 1
 * @param members the members, keyed by ID
 * @param placements for each shard, the members that should have a replica, without duplicates; the
 *     first is the preferred leader
 * @param accessPolicy the keys, permissions and tenants that are distributed to every node; opaque
 *     to this class
 * @param id the cluster's ID; empty until the first node has registered
 * @param backupMillis the latest point in time that can be restored from a backup; 0 if there is no
 *     backup
 * @param targetShards the shard count to reach by splitting; 0 if no shard was ever split
 * @param archiveId the archive ID, which is also recorded in both databases; empty until the
 *     cluster has claimed them
 * @param originId the ID of the cluster before its first recovery; empty if it was never recovered
 */
public record ClusterMap(
    int replicas,
    boolean paused,
    SortedMap<String, ClusterMember> members,
    List<List<String>> placements,
    ByteString accessPolicy,
    String id,
    Levels levels,
    long backupMillis,
    int targetShards,
    String archiveId,
    String originId,
    UnknownFields unknown) {

  public ClusterMap {
    members = Collections.unmodifiableSortedMap(new TreeMap<>(members));
    placements = placements.stream().map(List::copyOf).toList();
  }

  /** Returns a map with no replicas placed yet. */
  public static ClusterMap of(int replicas, int shards, Collection<ClusterMember> firstMembers) {
    SortedMap<String, ClusterMember> members = new TreeMap<>();
    firstMembers.forEach(member -> members.put(member.id(), member));
    return new ClusterMap(
        replicas,
        false,
        members,
        Collections.nCopies(shards, List.of()),
        ByteString.EMPTY,
        "",
        Levels.ofNewCluster(),
        0,
        0,
        "",
        "",
        UnknownFields.NONE);
  }

  /**
   * Returns the members that should have a replica of a shard; the first is the preferred leader.
   */
  public List<String> placement(int shard) {
    return placements.get(shard);
  }

  /** Returns a shard's placement, or its parent's placement if the shard is newer than this map. */
  public List<String> likelyPlacement(int shard, Layout layout) {
    return shard < placements.size()
        ? placement(shard)
        : likelyPlacement(layout.parentOf(shard).number(), layout);
  }

  public @Nullable ClusterMember member(String memberId) {
    return members.get(memberId);
  }

  public boolean isPlacedOn(int shard, String memberId) {
    return placements.get(shard).contains(memberId);
  }

  /** Returns whether the member should have a replica of any shard. */
  public boolean isUsed(String memberId) {
    return placements.stream().anyMatch(placement -> placement.contains(memberId));
  }

  /** Returns the IDs of the members that are eligible to host replicas, in ascending order. */
  public List<String> activeMembers() {
    return members.values().stream()
        .filter(member -> member.state() == ClusterMember.State.ACTIVE)
        .map(ClusterMember::id)
        .toList();
  }

  /**
   * Returns the highest feature level that all members support, or 0 if any member has never
   * registered.
   */
  public int commonLevel() {
    return members.values().stream().mapToInt(ClusterMember::supportedLevel).min().orElse(0);
  }

  public ClusterMap withMember(ClusterMember member) {
    SortedMap<String, ClusterMember> changed = new TreeMap<>(members);
    changed.put(member.id(), member);
    return withMembers(changed);
  }

  public ClusterMap withoutMember(String memberId) {
    SortedMap<String, ClusterMember> changed = new TreeMap<>(members);
    changed.remove(memberId);
    return withMembers(changed);
  }

  /**
   * Replaces the members. The upgrade timer is reset if the highest feature level that all members
   * support changes, so that each level gets the full rollback window.
   */
  private ClusterMap withMembers(SortedMap<String, ClusterMember> changed) {
    ClusterMap map =
        new ClusterMap(
            replicas,
            paused,
            changed,
            placements,
            accessPolicy,
            id,
            levels,
            backupMillis,
            targetShards,
            archiveId,
            originId,
            unknown);
    return map.commonLevel() == commonLevel() ? map : map.withLevels(levels.withTimer(0, 0));
  }

  public ClusterMap withPaused(boolean now) {
    return new ClusterMap(
        replicas,
        now,
        members,
        placements,
        accessPolicy,
        id,
        levels,
        backupMillis,
        targetShards,
        archiveId,
        originId,
        unknown);
  }

  public ClusterMap withPlacement(int shard, List<String> placement) {
    List<List<String>> changed = new ArrayList<>(placements);
    changed.set(shard, placement);
    return withPlacements(changed);
  }

  public ClusterMap withPlacements(List<List<String>> all) {
    return new ClusterMap(
        replicas,
        paused,
        members,
        all,
        accessPolicy,
        id,
        levels,
        backupMillis,
        targetShards,
        archiveId,
        originId,
        unknown);
  }

  /**
   * Returns the map extended to every shard of a layout. New shards are placed on the members where
   * they were created. A round of splits that has started is always completed, even if the cluster
   * was restored to a point partway through that round.
   */
  public ClusterMap withShards(Layout layout) {
    return layout.count() <= placements.size()
        ? this
        : withPlacements(
                IntStream.range(0, layout.count())
                    .mapToObj(shard -> likelyPlacement(shard, layout))
                    .toList())
            .withTargetShards(Math.max(targetShards, layout.target()));
  }

  ClusterMap withTargetShards(int target) {
    return new ClusterMap(
        replicas,
        paused,
        members,
        placements,
        accessPolicy,
        id,
        levels,
        backupMillis,
        target,
        archiveId,
        originId,
        unknown);
  }

  public ClusterMap withAccessPolicy(ByteString changed) {
    return new ClusterMap(
        replicas,
        paused,
        members,
        placements,
        changed,
        id,
        levels,
        backupMillis,
        targetShards,
        archiveId,
        originId,
        unknown);
  }

  public ClusterMap withId(String clusterId) {
    return new ClusterMap(
        replicas,
        paused,
        members,
        placements,
        accessPolicy,
        clusterId,
        levels,
        backupMillis,
        targetShards,
        archiveId,
        originId,
        unknown);
  }

  public ClusterMap withLevels(Levels changed) {
    return new ClusterMap(
        replicas,
        paused,
        members,
        placements,
        accessPolicy,
        id,
        changed,
        backupMillis,
        targetShards,
        archiveId,
        originId,
        unknown);
  }

  public ClusterMap withBackupMillis(long millis) {
    return new ClusterMap(
        replicas,
        paused,
        members,
        placements,
        accessPolicy,
        id,
        levels,
        millis,
        targetShards,
        archiveId,
        originId,
        unknown);
  }

  public ClusterMap withArchiveId(String claimed) {
    return new ClusterMap(
        replicas,
        paused,
        members,
        placements,
        accessPolicy,
        id,
        levels,
        backupMillis,
        targetShards,
        claimed,
        originId,
        unknown);
  }

  /**
   * Returns this recovered cluster's map with the fields that it inherits from the previous
   * cluster's map.
   */
  public ClusterMap inheriting(ClusterMap earlier) {
    return new ClusterMap(
        replicas,
        paused,
        members,
        placements,
        earlier.accessPolicy,
        id,
        earlier.levels.recovered(),
        Math.max(backupMillis, earlier.backupMillis),
        targetShards,
        earlier.archiveId,
        earlier.originId.isEmpty() ? earlier.id : earlier.originId,
        unknown);
  }
}

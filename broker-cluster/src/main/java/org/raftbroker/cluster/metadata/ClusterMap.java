package org.raftbroker.cluster.metadata;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Layout;
import org.raftbroker.proto.cluster.ShardPlacement;

/**
 * The cluster's members and replica placement. The map describes the desired state; the Raft groups
 * converge on it step by step, and report their own progress.
 *
 * <p>Immutable. Updates preserve the fields that newer versions have added to the stored message.
 */
public final class ClusterMap {
  /** The highest replication factor. */
  public static final int MAX_REPLICAS = 7;

  private final org.raftbroker.proto.cluster.ClusterMap proto;

  // Derived from the message.
  private final SortedMap<String, ClusterMember> members = new TreeMap<>();
  private final List<List<String>> placements;
  private final Levels levels;

  private ClusterMap(org.raftbroker.proto.cluster.ClusterMap proto) {
    this.proto = proto;
    proto
        .getMembersList()
        .forEach(member -> members.put(member.getId(), new ClusterMember(member)));
    placements =
        proto.getShardsList().stream().map(shard -> List.copyOf(shard.getReplicasList())).toList();
    levels =
        new Levels(
            proto.getLevel(),
            proto.getTargetLevel(),
            proto.getSupportedSinceMillis(),
            proto.getFinalizeAtMillis());
  }

  /** Returns a map with no replicas placed yet. */
  public static ClusterMap of(int replicas, int shards, Collection<ClusterMember> firstMembers) {
    SortedMap<String, ClusterMember> members = new TreeMap<>();
    firstMembers.forEach(member -> members.put(member.id(), member));
    return of(org.raftbroker.proto.cluster.ClusterMap.newBuilder().setReplicas(replicas).build())
        .withMembers(members)
        .withPlacements(Collections.nCopies(shards, List.of()))
        .withLevels(Levels.ofNewCluster());
  }

  public static ClusterMap of(org.raftbroker.proto.cluster.ClusterMap proto) {
    return new ClusterMap(proto);
  }

  /** Decodes a cluster map. Throws if the bytes were not produced by {@link #encode}. */
  public static ClusterMap decode(ByteString bytes) {
    try {
      return of(org.raftbroker.proto.cluster.ClusterMap.parseFrom(bytes));
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("the cluster map cannot be decoded", e);
    }
  }

  public ByteString encode() {
    return proto.toByteString();
  }

  public org.raftbroker.proto.cluster.ClusterMap toProto() {
    return proto;
  }

  /** Returns the cluster's ID; empty until the first node has registered. */
  public String id() {
    return proto.getClusterId();
  }

  /** Returns the cluster's ID before its first recovery; empty if it was never recovered. */
  public String originId() {
    return proto.getOriginId();
  }

  /** Returns the ID that both databases record; empty until the cluster has claimed them. */
  public String archiveId() {
    return proto.getArchiveId();
  }

  /** Returns why the cluster must never assign an ID again; empty unless it is fenced. */
  public String fence() {
    return proto.getFence();
  }

  /** Returns the desired replication factor, which is at least 1. */
  public int replicas() {
    return proto.getReplicas();
  }

  /** Returns whether automatic rebalancing is paused. */
  public boolean paused() {
    return proto.getPaused();
  }

  /** Returns the encoded keys, permissions and tenants. */
  public ByteString accessPolicy() {
    return proto.getAccessPolicy();
  }

  public Levels levels() {
    return levels;
  }

  /** Returns the latest point in time that a backup can restore; 0 if there is no backup. */
  public long backupMillis() {
    return proto.getBackupMillis();
  }

  /** Returns the shard count to reach by splitting; 0 if no shard was ever split. */
  public int targetShards() {
    return proto.getTargetShards();
  }

  /** Returns the members, keyed by ID. */
  public SortedMap<String, ClusterMember> members() {
    return Collections.unmodifiableSortedMap(members);
  }

  /** Returns the {@link #placement} of every shard. */
  public List<List<String>> placements() {
    return placements;
  }

  /**
   * Returns the members that should have a replica of a shard; the first is the preferred leader.
   */
  public List<String> placement(int shard) {
    return placements.get(shard);
  }

  /**
   * Returns the members that must keep a replica of a shard: its placement, and as many other
   * voters as the replication factor requires. A placement is too short after the factor was
   * raised, or after an older version drained too many members.
   */
  public List<String> safePlacement(int shard, List<String> voters) {
    List<String> placement = placement(shard);
    return Stream.concat(placement.stream(), voters.stream().filter(id -> member(id) != null))
        .distinct()
        .limit(Math.max(placement.size(), replicas()))
        .toList();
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
    changed.merge(
        member.id(),
        member,
        (before, after) ->
            new ClusterMember(
                after.proto().toBuilder()
                    .setUnknownFields(before.proto().getUnknownFields())
                    .build()));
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
    var next = proto.toBuilder().clearMembers();
    changed.values().forEach(member -> next.addMembers(member.proto()));
    ClusterMap map = new ClusterMap(next.build());
    return map.commonLevel() == commonLevel() ? map : map.withLevels(levels.withTimer(0, 0));
  }

  public ClusterMap withReplicas(int replicas) {
    return new ClusterMap(proto.toBuilder().setReplicas(replicas).build());
  }

  public ClusterMap withPaused(boolean paused) {
    return new ClusterMap(proto.toBuilder().setPaused(paused).build());
  }

  public ClusterMap withPlacement(int shard, List<String> placement) {
    List<List<String>> changed = new ArrayList<>(placements);
    changed.set(shard, placement);
    return withPlacements(changed);
  }

  public ClusterMap withPlacements(List<List<String>> all) {
    var next = proto.toBuilder().clearShards();
    for (int shard = 0; shard < all.size(); shard++) {
      ShardPlacement before =
          shard < placements.size() ? proto.getShards(shard) : ShardPlacement.getDefaultInstance();
      next.addShards(before.toBuilder().clearReplicas().addAllReplicas(all.get(shard)));
    }
    return new ClusterMap(next.build());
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
            .withTargetShards(Math.max(targetShards(), layout.target()));
  }

  public ClusterMap withTargetShards(int target) {
    return new ClusterMap(proto.toBuilder().setTargetShards(target).build());
  }

  public ClusterMap withAccessPolicy(ByteString policy) {
    return new ClusterMap(proto.toBuilder().setAccessPolicy(policy).build());
  }

  public ClusterMap withId(String clusterId) {
    return new ClusterMap(proto.toBuilder().setClusterId(clusterId).build());
  }

  public ClusterMap withLevels(Levels changed) {
    return new ClusterMap(
        proto.toBuilder()
            .setLevel(changed.level())
            .setTargetLevel(changed.target())
            .setSupportedSinceMillis(changed.supportedSinceMillis())
            .setFinalizeAtMillis(changed.finalizeAtMillis())
            .build());
  }

  public ClusterMap withBackupMillis(long millis) {
    return new ClusterMap(proto.toBuilder().setBackupMillis(millis).build());
  }

  public ClusterMap withFence(String reason) {
    return new ClusterMap(proto.toBuilder().setFence(reason).build());
  }

  public ClusterMap withArchiveId(String archiveId) {
    return new ClusterMap(proto.toBuilder().setArchiveId(archiveId).build());
  }

  /**
   * Returns this recovered cluster's map with the fields that it inherits from the previous
   * cluster's map.
   */
  public ClusterMap inheriting(ClusterMap earlier) {
    var next =
        proto.toBuilder()
            .setAccessPolicy(earlier.accessPolicy())
            .setBackupMillis(Math.max(backupMillis(), earlier.backupMillis()))
            .setArchiveId(earlier.archiveId())
            .setOriginId(earlier.originId().isEmpty() ? earlier.id() : earlier.originId());
    for (var member : next.getMembersBuilderList()) {
      ClusterMember before = earlier.member(member.getId());
      // A restore onto empty nodes, which has no cluster ID yet, may be at another site.
      if (before != null && !id().isEmpty()) {
        member.setZone(before.zone());
      }
    }
    return new ClusterMap(next.build()).withLevels(earlier.levels.recovered());
  }

  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof ClusterMap that && proto.equals(that.proto);
  }

  @Override
  public int hashCode() {
    return proto.hashCode();
  }

  /** Omits the access policy, which contains key hashes. */
  @Override
  public String toString() {
    return proto.toBuilder().clearAccessPolicy().toString();
  }
}

package org.raftbroker.raft.placement;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * The cluster's members, and which of them should have which replicas. The map says what is wanted;
 * the Raft groups follow it one step at a time, and report themselves how far they are.
 *
 * @param replicas how many replicas a shard has, if there are enough members; at least 1
 * @param members by id
 * @param placements by shard: the members that should have a replica, without repetition; the first
 *     should lead
 * @param accessPolicy keys, permissions and tenants, which every node needs, too; not interpreted
 *     here
 */
public record ClusterMap(
    int replicas,
    boolean paused,
    SortedMap<String, ClusterMember> members,
    List<List<String>> placements,
    ByteString accessPolicy) {

  public ClusterMap {
    members = Collections.unmodifiableSortedMap(new TreeMap<>(members));
    placements = placements.stream().map(List::copyOf).toList();
  }

  /** Returns a map in which nothing is placed yet. */
  public static ClusterMap of(int replicas, int shards, Collection<ClusterMember> firstMembers) {
    SortedMap<String, ClusterMember> members = new TreeMap<>();
    firstMembers.forEach(member -> members.put(member.id(), member));
    return new ClusterMap(
        replicas, false, members, Collections.nCopies(shards, List.of()), ByteString.EMPTY);
  }

  /** Returns the members that should have a replica of a shard; the first should lead. */
  public List<String> placement(int shard) {
    return placements.get(shard);
  }

  public @Nullable ClusterMember member(String id) {
    return members.get(id);
  }

  public boolean isPlacedOn(int shard, String memberId) {
    return placements.get(shard).contains(memberId);
  }

  /** Returns whether the member should have a replica of any shard. */
  public boolean isUsed(String memberId) {
    return placements.stream().anyMatch(placement -> placement.contains(memberId));
  }

  /** Returns the ids of the members that may have replicas, rising. */
  public List<String> activeMembers() {
    return members.values().stream()
        .filter(member -> member.state() == ClusterMember.State.ACTIVE)
        .map(ClusterMember::id)
        .toList();
  }

  public ClusterMap withMember(ClusterMember member) {
    SortedMap<String, ClusterMember> changed = new TreeMap<>(members);
    changed.put(member.id(), member);
    return new ClusterMap(replicas, paused, changed, placements, accessPolicy);
  }

  public ClusterMap withoutMember(String id) {
    SortedMap<String, ClusterMember> changed = new TreeMap<>(members);
    changed.remove(id);
    return new ClusterMap(replicas, paused, changed, placements, accessPolicy);
  }

  public ClusterMap withPaused(boolean now) {
    return new ClusterMap(replicas, now, members, placements, accessPolicy);
  }

  public ClusterMap withPlacement(int shard, List<String> placement) {
    List<List<String>> changed = new ArrayList<>(placements);
    changed.set(shard, placement);
    return new ClusterMap(replicas, paused, members, changed, accessPolicy);
  }

  public ClusterMap withPlacements(List<List<String>> all) {
    return new ClusterMap(replicas, paused, members, all, accessPolicy);
  }

  public ClusterMap withAccessPolicy(ByteString changed) {
    return new ClusterMap(replicas, paused, members, placements, changed);
  }
}

package org.raftbroker.cluster.bootstrap;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.cluster.BootstrapResponse;

/**
 * Decides whether a node with an empty disk bootstraps, joins or waits, based on what it has
 * learned about the other nodes. Has no side effects.
 *
 * <p>An empty disk belongs either to a new cluster, or to a node that has lost everything it ever
 * acknowledged. In the first case the node may vote immediately. In the second case its vote could
 * cause message loss. The cluster is new only if all initial members report that they have no data
 * either. If any initial member may have voted, the cluster already exists. The exception is a
 * member that lists this disk among the disks with which the cluster was bootstrapped.
 *
 * <p>Members that joined later are considered too, because they may be the only nodes that still
 * have data.
 */
public final class Bootstrap {
  private Bootstrap() {}

  /** The next action of a node with an empty disk. */
  public sealed interface Decision {}

  /**
   * The cluster is new: bootstrap it on these disks, restoring a backup if a restore point is
   * given.
   */
  public record Begin(SortedMap<String, String> firstDisks, String restorePoint)
      implements Decision {}

  /** The cluster exists: join it with an empty disk. */
  public record Join(String why) implements Decision {}

  /** The responses are inconclusive: query the members again. */
  public record Wait(String why) implements Decision {}

  /**
   * What this node has learned about the nodes that are not initial members.
   *
   * @param withData nodes that belong to an existing cluster
   * @param unreachable nodes that are expected to exist, but do not respond
   * @param isComplete whether the membership provider has responded and any undiscovered nodes have
   *     had time to announce themselves
   */
  public record Discovery(
      SortedSet<String> withData, SortedSet<String> unreachable, boolean isComplete) {}

  /**
   * Decides this node's next action.
   *
   * @param own this node's own bootstrap response
   * @param responses the responses of all other initial members, keyed by member ID; null for a
   *     member that did not respond
   */
  public static Decision decide(
      BootstrapResponse own,
      SortedMap<String, @Nullable BootstrapResponse> responses,
      Discovery discovery) {
    String selfId = own.getMemberId();
    String disk = own.getDisk();
    SortedMap<String, String> disks = new TreeMap<>(Map.of(selfId, disk));
    List<String> silent = new ArrayList<>(discovery.unreachable());
    SortedSet<String> withData = new TreeSet<>(discovery.withData());
    for (Map.Entry<String, @Nullable BootstrapResponse> entry : responses.entrySet()) {
      BootstrapResponse response = entry.getValue();
      if (response != null && indicatesCluster(own, response)) {
        if (disk.equals(response.getFirstDisksMap().get(selfId))) {
          return new Begin(new TreeMap<>(response.getFirstDisksMap()), response.getRestorePoint());
        }
        withData.add(entry.getKey());
      }
    }
    if (!withData.isEmpty()) {
      return new Join(withData.first() + " already has data and does not recognize this disk");
    }
    for (Map.Entry<String, @Nullable BootstrapResponse> entry : responses.entrySet()) {
      BootstrapResponse response = entry.getValue();
      if (response == null) {
        silent.add(entry.getKey());
      } else if (!response.getMemberId().equals(entry.getKey())) {
        return new Wait(
            "the node at the address of %s identifies itself as %s"
                .formatted(entry.getKey(), response.getMemberId()));
      } else if (!differences(own, response).isEmpty()) {
        return new Wait(
            "%s has different bootstrap settings than this node: %s"
                .formatted(entry.getKey(), differences(own, response)));
      } else {
        disks.put(entry.getKey(), response.getDisk());
      }
    }
    if (silent.isEmpty() && !discovery.isComplete()) {
      return new Wait(
          "this disk is empty; waiting for the membership provider, and for members of an existing cluster, before bootstrapping a new cluster");
    }
    return silent.isEmpty()
        ? new Begin(disks, own.getRestorePoint())
        : new Wait(
            String.format(
                "this disk is empty, and while %s%s not respond, this node cannot"
                    + " determine whether the cluster is new or it has lost its data",
                String.join(", ", silent), silent.size() == 1 ? " does" : " do"));
  }

  /**
   * Returns whether a peer's response proves that a cluster already exists. A peer that is still
   * joining and has a different list of initial members proves nothing: it may be joining only
   * because its configuration omits it.
   */
  private static boolean indicatesCluster(BootstrapResponse own, BootstrapResponse other) {
    return other.getBootstrapped()
        && (!other.getJoining() || other.getFirstMembersList().equals(own.getFirstMembersList()));
  }

  /** Returns the settings on which two initial members disagree, as text; empty if they agree. */
  private static String differences(BootstrapResponse own, BootstrapResponse other) {
    return Stream.of(
            difference("cluster.shards", own.getShards(), other.getShards()),
            difference("cluster.replicas", own.getReplicas(), other.getReplicas()),
            difference("cluster.members", own.getFirstMembersList(), other.getFirstMembersList()),
            difference(
                "the backup to restore",
                quoted(own.getRestorePoint()),
                quoted(other.getRestorePoint())),
            difference("feature level", own.getSupportedLevel(), other.getSupportedLevel()))
        .flatMap(Optional::stream)
        .collect(Collectors.joining("; "));
  }

  private static String quoted(String text) {
    return '"' + text + '"';
  }

  private static Optional<String> difference(String name, Object own, Object other) {
    return own.equals(other)
        ? Optional.empty()
        : Optional.of("%s is %s there and %s here".formatted(name, other, own));
  }

  /**
   * Returns the map with a node's current addresses, disk and version.
   *
   * @param diskClusterId the cluster ID on the node's disk; empty if the node is joining
   * @throws BrokerException if the disk belongs to another cluster, or the cluster has no ID yet
   */
  public static ClusterMap register(ClusterMap map, ClusterMember self, String diskClusterId) {
    String clusterId = map.id().isEmpty() ? diskClusterId : map.id();
    if (clusterId.isEmpty()) {
      throw new BrokerException(Reason.CONFLICT, "none of the initial members has registered yet");
    }
    if (!diskClusterId.isEmpty() && !diskClusterId.equals(clusterId)) {
      throw new BrokerException(
          Reason.NOT_A_PEER,
          "the peer belongs to cluster %s, but this disk belongs to cluster %s"
              .formatted(clusterId, diskClusterId));
    }
    ClusterMember known = map.member(self.id());
    return map.withId(clusterId).withMember(known == null ? self : self.withState(known.state()));
  }
}

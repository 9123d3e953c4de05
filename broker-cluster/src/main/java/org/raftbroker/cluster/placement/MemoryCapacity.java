package org.raftbroker.cluster.placement;

import java.util.ArrayList;
import java.util.List;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;

/**
 * Checks that members have enough memory for their replicas, following the production checklist.
 */
final class MemoryCapacity {
  /** A node's minimum memory, which covers {@link #INCLUDED_REPLICAS} replicas. */
  private static final long BASE_MIB = 768;

  private static final long INCLUDED_REPLICAS = 10;
  private static final long MIB_PER_REPLICA = 15;

  private MemoryCapacity() {}

  /**
   * Throws if a member would gain replicas that exceed its memory. Unknown sizes are not checked.
   */
  static void require(ClusterMap before, ClusterMap after, Reason reason) {
    List<String> shortages = new ArrayList<>();
    for (ClusterMember member : after.members().values()) {
      long replicas = replicasOn(after, member);
      long neededMib = BASE_MIB + MIB_PER_REPLICA * Math.max(0, replicas - INCLUDED_REPLICAS);
      long availableMib = member.memoryBytes() >> 20;
      if (availableMib > 0 && neededMib > availableMib && replicas > replicasOn(before, member)) {
        shortages.add(
            "%s would need %s MiB for %s replicas, but has %s MiB"
                .formatted(member.id(), neededMib, replicas, availableMib));
      }
    }
    if (!shortages.isEmpty()) {
      throw new BrokerException(
          reason,
          "not enough memory: "
              + String.join("; ", shortages)
              + "; raise the memory limit (BROKER_MEMORY), or add nodes first");
    }
  }

  private static long replicasOn(ClusterMap map, ClusterMember member) {
    return map.placements().stream().filter(placement -> placement.contains(member.id())).count();
  }
}

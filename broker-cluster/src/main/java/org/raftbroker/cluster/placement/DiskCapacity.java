package org.raftbroker.cluster.placement;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;

/**
 * A member's disk space.
 *
 * @param storeBytes the total size of its stores
 * @param spareBytes its free space beyond the reserve
 */
public record DiskCapacity(long storeBytes, long spareBytes) {
  private static final long MIB = 1 << 20;

  /**
   * Throws if a change starts a split, unless every member with replicas is known to have room for
   * it. A split needs free space equal to the stores' size, because both resulting shards rewrite
   * their part of the files.
   */
  public static void requireForSplit(
      ClusterMap before, ClusterMap after, Map<String, DiskCapacity> diskByMember) {
    if (after.targetShards() == before.targetShards()) {
      return;
    }
    List<String> obstacles = new ArrayList<>();
    for (String id : after.members().keySet().stream().filter(after::isUsed).toList()) {
      DiskCapacity disk = diskByMember.get(id);
      if (disk == null) {
        obstacles.add(
            id + " did not report its free disk space; retry when it is reachable, or remove it");
      } else if (disk.spareBytes < disk.storeBytes) {
        obstacles.add(
            "%s has %s MiB free beyond its reserve, but needs the size of its stores, %s MiB; enlarge its disk, or remove messages"
                .formatted(id, disk.spareBytes / MIB, (disk.storeBytes + MIB - 1) / MIB));
      }
    }
    if (!obstacles.isEmpty()) {
      throw new BrokerException(
          Reason.SPLIT_REFUSED, "the shards cannot be split now: " + String.join("; ", obstacles));
    }
  }
}

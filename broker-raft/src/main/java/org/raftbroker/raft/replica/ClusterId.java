package org.raftbroker.raft.replica;

import java.nio.charset.StandardCharsets;
import java.util.SortedMap;
import java.util.UUID;
import java.util.stream.Collectors;

/** The ID that distinguishes clusters with the same name and addresses. */
public final class ClusterId {
  private ClusterId() {}

  /**
   * Derives the cluster ID from the initial disks. Disk names are random and agreed on by the
   * initial members, so each member computes the same ID before its first vote.
   *
   * @param firstDisks the disk names, keyed by member ID
   */
  public static String of(SortedMap<String, String> firstDisks) {
    String disks =
        firstDisks.entrySet().stream()
            .map(disk -> disk.getKey() + "=" + disk.getValue())
            .collect(Collectors.joining(","));
    return UUID.nameUUIDFromBytes(disks.getBytes(StandardCharsets.UTF_8)).toString();
  }
}

package org.raftbroker.raft.ratis;

import java.nio.charset.StandardCharsets;
import java.util.SortedMap;
import java.util.UUID;
import java.util.stream.Collectors;

/** The id that tells clusters with the same name and addresses apart. */
public final class ClusterId {
  private ClusterId() {}

  /**
   * Returns the id of the cluster that began on these disks. Their names are random, and the first
   * members have agreed on them. So each of them computes the same id before its first vote.
   *
   * @param firstDisks by member id
   */
  public static String of(SortedMap<String, String> firstDisks) {
    String disks =
        firstDisks.entrySet().stream()
            .map(disk -> disk.getKey() + "=" + disk.getValue())
            .collect(Collectors.joining(","));
    return UUID.nameUUIDFromBytes(disks.getBytes(StandardCharsets.UTF_8)).toString();
  }
}

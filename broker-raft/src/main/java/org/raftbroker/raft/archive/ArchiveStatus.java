package org.raftbroker.raft.archive;

import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.LostRange;

/**
 * This node's view of a shard's archive.
 *
 * @param resync the resynchronization progress, or null if this node is not resynchronizing
 * @param lost messages that are missing from both the archive and all nodes; truncated if there are
 *     many
 * @param lostMessages the total number of lost messages found so far
 */
public record ArchiveStatus(
    int shard, @Nullable Progress resync, List<LostRange> lost, long lostMessages) {
  public ArchiveStatus {
    lost = List.copyOf(lost);
  }

  /**
   * The progress of a resynchronization.
   *
   * @param verifiedBytes the size of the messages that were compared so far
   * @param copiedBytes the size of the missing messages that were copied to the archive
   */
  public record Progress(long verifiedBytes, long copiedBytes) {}

  /** Returns this status with the given loss added, unless it is already listed. */
  ArchiveStatus with(LostRange found) {
    return lost.stream().anyMatch(found::overlaps)
        ? this
        : new ArchiveStatus(
            shard,
            resync,
            Stream.concat(lost.stream(), Stream.of(found)).toList(),
            lostMessages + found.messages());
  }
}

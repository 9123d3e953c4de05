package org.raftbroker.raft.archive;

import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.LostRange;

/**
 * What this node knows about a shard's messages in the archive.
 *
 * @param resync the progress of a resynchronization; null unless this node runs one
 * @param lost messages that the archive lacks and no node has; only the first if there are many
 * @param lostMessages how many there are in all, as far as they have been found
 */
public record ArchiveStatus(
    int shard, @Nullable Progress resync, List<LostRange> lost, long lostMessages) {
  public ArchiveStatus {
    lost = List.copyOf(lost);
  }

  /**
   * How far a resynchronization has come.
   *
   * @param verifiedBytes the size of the messages that were compared so far
   * @param copiedBytes the size of those that the archive lacked, and that were copied
   */
  public record Progress(long verifiedBytes, long copiedBytes) {}

  /** Returns this status with another loss, unless that is listed already. */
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

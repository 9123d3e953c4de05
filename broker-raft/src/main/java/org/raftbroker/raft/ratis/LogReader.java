package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.util.List;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.server.raftlog.RaftLog;
import org.jspecify.annotations.Nullable;

/**
 * Reads a replica's log entries from Ratis or, once Ratis has purged them, from the {@link
 * RetainedLog}. It caches one retained segment, so reads should be sequential. Not thread-safe.
 */
final class LogReader {
  private final RaftLog raftLog;
  private final RetainedLog retained;
  private List<LogEntryProto> segment = List.of();

  LogReader(RaftLog raftLog, RetainedLog retained) {
    this.raftLog = raftLog;
    this.retained = retained;
  }

  /** Returns an entry, or null if it is unavailable. May block. */
  @Nullable LogEntryProto get(long index) throws IOException {
    // Ask Ratis first, because a segment is retained before it is purged.
    LogEntryProto entry = raftLog.get(index);
    if (entry != null) {
      release();
      return entry;
    }
    if (segment.isEmpty()
        || index < segment.get(0).getIndex()
        || index > segment.getLast().getIndex()) {
      release();
      segment = retained.segmentOf(index);
    }
    return segment.isEmpty() ? null : segment.get((int) (index - segment.get(0).getIndex()));
  }

  /** Frees the cached segment. */
  void release() {
    segment = List.of();
  }
}

package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.StandardOpenOption;
import java.util.List;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.thirdparty.com.google.protobuf.CodedOutputStream;

/**
 * Keeps Ratis from writing a follower's log twice during a catch-up. Ratis fills new space with
 * zeros before it writes entries there. That speeds up the fsyncs of later requests, but is wasted
 * on a request that overwrites the zeros at once. Ratis leaves a file alone that is long enough
 * already.
 */
final class OpenSegment {
  private static final int HEADER_BYTES = 8;
  private static final int CHECKSUM_BYTES = 4;

  private OpenSegment() {}

  /**
   * Extends the open segment with a hole for the entries that it will take. The caller must hold
   * the group's write lock. A wrong estimate only costs time, because a hole reads as zeros.
   *
   * @return how many of the entries to append before the next call: up to the one that starts a
   *     segment
   */
  static int extendFor(List<LogEntryProto> entries, RaftServer.Division division, LogFiles files)
      throws IOException {
    RaftLog raftLog = division.getRaftLog();
    List<LogFiles.Segment> segments = files.segments();
    LogFiles.Segment open = segments.isEmpty() ? null : segments.getLast();
    if (open == null || open.last() >= 0) {
      return 1;
    }
    long bytes = HEADER_BYTES;
    for (long index = open.first(); index < raftLog.getNextIndex(); index++) {
      LogEntryProto entry = raftLog.get(index);
      bytes += entry == null ? 0 : frameBytes(entry);
    }
    long maxBytes =
        RaftServerConfigKeys.Log.segmentSizeMax(division.getRaftServer().getProperties()).getSize();
    if (bytes > maxBytes) {
      return entries
          .size(); // the group started with larger segments, or an entry exceeded the limit
    }
    int fitting = 0;
    while (fitting < entries.size() && bytes + frameBytes(entries.get(fitting)) <= maxBytes) {
      bytes += frameBytes(entries.get(fitting++));
    }
    // Ratis must not write the file meanwhile. Only a leader appends without the write lock, and
    // becoming the leader needs this monitor.
    synchronized (division) {
      if (!division.getInfo().isLeader() && raftLog.getFlushIndex() + 1 == raftLog.getNextIndex()) {
        try (FileChannel file = FileChannel.open(open.file(), StandardOpenOption.WRITE)) {
          if (file.size() < bytes) {
            file.write(ByteBuffer.allocate(1), bytes - 1);
          }
        }
      }
    }
    return Math.min(entries.size(), fitting + 1);
  }

  private static long frameBytes(LogEntryProto entry) {
    int size = entry.getSerializedSize();
    return (long) CodedOutputStream.computeUInt32SizeNoTag(size) + size + CHECKSUM_BYTES;
  }
}

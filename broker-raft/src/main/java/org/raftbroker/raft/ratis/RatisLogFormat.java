package org.raftbroker.raft.ratis;

import com.google.protobuf.UnsafeByteOperations;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.apache.ratis.io.CorruptedFileException;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.thirdparty.com.google.protobuf.InvalidProtocolBufferException;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.raft.backup.BackupSource.EncodedEntry;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.raft.staging.LogFormat;
import org.raftbroker.storage.rocksdb.RocksShardStore;

/** Reads and writes the storage directory of a Ratis group without a Ratis server. Stateless. */
public final class RatisLogFormat implements LogFormat {
  /**
   * The number of log segments, counted from the end, that can contain an unapplied membership
   * change.
   */
  private static final int SCANNED_SEGMENTS = 2;

  @Override
  public String directoryName(String cluster, int shard) {
    return RaftGroupHandle.id(cluster, shard).getUuid().toString();
  }

  @Override
  public void writeSnapshot(Path directory, RocksShardStore store) throws IOException {
    Path snapshots = Files.createDirectories(directory.resolve("sm"));
    store.checkpoint(
        snapshots.resolve(SnapshotDirectory.name(store.appliedTerm(), store.appliedIndex())));
    DurableFiles.sync(snapshots);
    TermRecord.writeForRatis(directory, store.appliedTerm());
    DurableFiles.sync(directory);
  }

  @Override
  public long snapshotIndex(Path directory) throws IOException {
    return SnapshotDirectory.latestIndex(directory.resolve("sm"));
  }

  @Override
  public Path latestSnapshot(Path directory) throws IOException {
    return SnapshotDirectory.latestIn(directory.resolve("sm"));
  }

  @Override
  public DiskReport.Replica.Builder inspect(Path directory, int shard, List<String> firstVoters)
      throws IOException {
    var replica =
        DiskReport.Replica.newBuilder().setShard(shard).setIndex(-1).addAllVoters(firstVoters);
    SnapshotDirectory.latestEntry(directory.resolve("sm"))
        .ifPresent(last -> replica.setTerm(last.getTerm()).setIndex(last.getIndex()));
    appliedVoters(directory).ifPresent(entry -> setVoters(replica, entry));
    List<LogFiles.Segment> segments = new LogFiles(directory).segments();
    for (LogFiles.Segment segment :
        segments.subList(Math.max(0, segments.size() - SCANNED_SEGMENTS), segments.size())) {
      for (LogEntryProto entry : LogScan.entries(Files.readAllBytes(segment.file()))) {
        if (entry.hasStateMachineLogEntry()) {
          ByteBuffer content = encoded(entry).content().asReadOnlyByteBuffer();
          replica.setTimeMillis(CommandCodec.leaderTimeMillis(content));
        }
        if (entry.getIndex() > replica.getIndex()) {
          setVoters(replica.setTerm(entry.getTerm()).setIndex(entry.getIndex()), entry);
        }
      }
    }
    return replica;
  }

  /**
   * Returns the last applied membership change, if any.
   *
   * @throws CorruptedFileException if its file is corrupt
   */
  static Optional<LogEntryProto> appliedVoters(Path directory) throws IOException {
    Path file = directory.resolve("current").resolve("raft-meta.conf");
    if (!Files.exists(file)) {
      return Optional.empty();
    }
    try {
      LogEntryProto entry = LogEntryProto.parseFrom(Files.readAllBytes(file));
      if (!entry.hasConfigurationEntry()) {
        throw new CorruptedFileException(file.toFile(), "it lists no voters");
      }
      return Optional.of(entry);
    } catch (InvalidProtocolBufferException e) {
      throw new CorruptedFileException(file.toFile(), e.toString());
    }
  }

  private static void setVoters(DiskReport.Replica.Builder replica, LogEntryProto entry) {
    if (entry.hasConfigurationEntry()) {
      replica.clearVoters().clearFormerVoters();
      entry
          .getConfigurationEntry()
          .getPeersList()
          .forEach(peer -> replica.addVoters(peer.getId().toStringUtf8()));
      entry
          .getConfigurationEntry()
          .getOldPeersList()
          .forEach(peer -> replica.addFormerVoters(peer.getId().toStringUtf8()));
    }
  }

  @Override
  public void replay(Path directory, int shard, long firstIndex, EntryConsumer consumer)
      throws IOException {
    long next = firstIndex;
    for (LogFiles.Segment segment : new LogFiles(directory).segments()) {
      boolean isApplied = 0 <= segment.last() && segment.last() < next;
      byte[] content = isApplied ? new byte[0] : Files.readAllBytes(segment.file());
      if (segment.first() > next || LogScan.of(content).ending() == LogScan.Ending.DAMAGED) {
        throw new IOException(
            ("the log of shard %s is corrupt near entry %s; recover from another surviving node, or"
                    + " restore a backup")
                .formatted(shard, next));
      }
      for (LogEntryProto entry : LogScan.entries(content)) {
        if (entry.getIndex() == next && entry.hasStateMachineLogEntry()) {
          consumer.accept(encoded(entry));
        }
        next = Math.max(next, entry.getIndex() + 1);
      }
    }
  }

  static EncodedEntry encoded(LogEntryProto entry) {
    byte[] masked = entry.getStateMachineLogEntry().getLogData().toByteArray();
    return new EncodedEntry(
        entry.getTerm(), entry.getIndex(), UnsafeByteOperations.unsafeWrap(EntryMask.show(masked)));
  }
}

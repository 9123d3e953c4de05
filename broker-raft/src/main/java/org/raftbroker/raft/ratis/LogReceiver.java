package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalLong;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto.AppendResult;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotReplyProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotRequestProto.SnapshotChunkProto;
import org.apache.ratis.proto.RaftProtos.InstallSnapshotResult;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.raftbroker.proto.cluster.DownloadProgress;
import org.raftbroker.proto.cluster.HealthRequest;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.raft.transfer.SnapshotDownload;

/**
 * The follower's side of a {@link LogSender}: admits entries as memory permits, and downloads and
 * stages snapshots. It lives as long as one start of the replica. Thread-safe.
 */
final class LogReceiver implements RaftRequestHandler.Receiver {
  private final RatisReplica replica;
  private final SnapshotDownload.Context transfers;
  private final Path groupDirectory;
  private final SnapshotDownload download;
  private final ApplyWindow window = new ApplyWindow();

  /** Whether a leader before version 1.5 is pushing a snapshot. */
  private volatile boolean isPushed;

  LogReceiver(RatisReplica replica, Path groupDirectory, SnapshotDownload.Context transfers)
      throws IOException {
    this.replica = replica;
    this.transfers = transfers;
    this.groupDirectory = groupDirectory;
    this.download =
        new SnapshotDownload(
            replica.number(),
            SnapshotDirectory.dispensable(groupDirectory).resolve("download"),
            transfers);
  }

  /** Follows the instructions in a leader's health request, and returns the download's progress. */
  DownloadProgress follow(String leaderId, HealthRequest request) throws IOException {
    if (request.hasMinSnapshotIndex()) {
      download.request(leaderId, request.getMinSnapshotIndex());
    } else if (request.getHeldBack() && replica.host.data().diskMonitor().isLow()) {
      download.discard();
    } else if (request.getHeldBack()) {
      download.pause();
    }
    DownloadProgress progress = download.progress();
    replica
        .health()
        .catchUp()
        .onReport(
            request.getMissingBytes(),
            download.isRequested()
                ? OptionalLong.of(progress.getReceivedBytes())
                : OptionalLong.empty());
    return progress;
  }

  @Override
  public void throttle(long bytes) {
    if (replica.isLearner()) {
      transfers.throttle().acquire(bytes);
    }
  }

  @Override
  public boolean hasRoom(RaftServer.Division division) {
    ShardStateMachine machine = (ShardStateMachine) division.getStateMachine();
    long maxBytes = replica.logMemoryBytes() / 2;
    // Ratis also indexes applied entries until a snapshot lets it purge them.
    boolean awaitsSnapshot =
        replica.hasUsableStore()
            && machine.entriesSinceSnapshot.get() * RaftSettings.HEAP_BYTES_PER_ENTRY > maxBytes;
    return window.hasRoom(
            replica.appliedIndex(), division.getRaftLog().getLastCommittedIndex(), maxBytes)
        && !awaitsSnapshot;
  }

  @Override
  public int prepare(RaftServer.Division division, List<LogEntryProto> entries) throws IOException {
    return entries.isEmpty() || replica.health().catchUp().status() == null
        ? entries.size()
        : OpenSegment.extendFor(entries, division, replica.logFiles);
  }

  @Override
  public void onAppended(AppendEntriesRequestProto request, AppendResult result)
      throws IOException {
    if (isPushed && result != AppendResult.NOT_LEADER) {
      // The leader has stopped pushing. A partial copy could leave no room for the next attempt.
      isPushed = false;
      transfers.reservations().release(replica.number());
      SnapshotDirectory.deleteInterrupted(groupDirectory);
    }
    if (result == AppendResult.SUCCESS && request.getEntriesCount() > 0) {
      int bytes = request.getSerializedSize();
      window.add(request.getEntries(0).getIndex(), request.getEntriesCount(), bytes);
      replica.health().catchUp().onEntries(bytes);
      download.discard(); // this leader has the entries that an earlier leader lacked
    }
  }

  @Override
  public InstallSnapshotReplyProto install(RaftServer server, InstallSnapshotRequestProto request)
      throws IOException {
    SnapshotChunkProto chunk = request.getSnapshotChunk();
    if (chunk.getFileChunksCount() == 0) {
      return installDownloaded(server, request);
    }
    transfers.throttle().acquire(request.getSerializedSize());
    if (chunk.getRequestIndex() == 0) {
      download.discard();
      SnapshotDirectory.deleteInterrupted(groupDirectory);
      transfers.reservations().reserve(replica.number(), chunk.getTotalSize());
      isPushed = true;
    }
    chunk
        .getFileChunksList()
        .forEach(
            file -> transfers.reservations().received(replica.number(), file.getData().size()));
    return server.installSnapshot(request);
  }

  /**
   * Puts the downloaded files where Ratis would have received them, and lets Ratis install them.
   */
  private InstallSnapshotReplyProto installDownloaded(
      RaftServer server, InstallSnapshotRequestProto request) throws IOException {
    TermIndex last = TermIndex.valueOf(request.getSnapshotChunk().getTermIndex());
    SnapshotDirectory.deleteInterrupted(groupDirectory);
    try {
      download.linkInto(
          SnapshotDirectory.incoming(
              groupDirectory, request.getSnapshotChunk().getRequestId(), last),
          last.getIndex());
      InstallSnapshotReplyProto reply = server.installSnapshot(request);
      if (reply.getResult() != InstallSnapshotResult.NOT_LEADER) {
        DurableFiles.sync(groupDirectory);
        download.discard();
      }
      return reply;
    } finally {
      SnapshotDirectory.deleteInterrupted(groupDirectory);
    }
  }

  void close() {
    download.close();
  }
}

package org.raftbroker.raft.ratis;

import com.google.protobuf.UnsafeByteOperations;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import org.apache.ratis.server.storage.FileInfo;
import org.raftbroker.proto.cluster.ListSnapshotRequest;
import org.raftbroker.proto.cluster.ReadSnapshotRequest;
import org.raftbroker.proto.cluster.SnapshotChunk;
import org.raftbroker.proto.cluster.SnapshotFile;
import org.raftbroker.proto.cluster.SnapshotListing;
import org.raftbroker.raft.ratis.SnapshotDirectory.Snapshot;
import org.raftbroker.raft.replica.FileTag;
import org.raftbroker.raft.transfer.SnapshotDownload;
import org.raftbroker.storage.rocksdb.RocksStores;

/**
 * Serves a replica's snapshots to the {@link SnapshotDownload}s of other nodes. Thread-safe;
 * blocks.
 */
record SnapshotSource(RatisReplica replica) {
  private static final int CHUNK_BYTES = 512 << 10;

  /** Lists the resumed or else the latest snapshot, and keeps it while it is being read. */
  SnapshotListing list(ListSnapshotRequest request) throws IOException {
    ShardStateMachine machine = intact();
    if (machine.snapshotIndex() < request.getMinIndex()
        && replica.appliedIndex() >= request.getMinIndex()) {
      machine.snapshot();
    }
    Snapshot snapshot =
        machine.snapshots.leasedOrLatest(request.getResumedSnapshot(), request.getMinIndex());
    if (snapshot == null || snapshot.getIndex() < request.getMinIndex()) {
      throw new IOException(
          "this replica has no snapshot that includes entry " + request.getMinIndex());
    }
    machine.snapshots.leases.renew(snapshot.path);
    var listing =
        SnapshotListing.newBuilder()
            .setName(snapshot.path.getFileName().toString())
            .setTerm(snapshot.getTerm())
            .setIndex(snapshot.getIndex());
    // RocksDB numbers its SST files in the order of their creation, padded to six digits.
    Comparator<Path> oldestFirst =
        Comparator.comparing((Path file) -> !RocksStores.isTable(file))
            .thenComparingInt(file -> file.toString().length())
            .thenComparing(Comparator.naturalOrder());
    for (Path file :
        snapshot.getFiles().stream().map(FileInfo::getPath).sorted(oldestFirst).toList()) {
      listing.addFiles(describe(file));
    }
    return listing.build();
  }

  /**
   * Reads a chunk. An SST file is verified before its first chunk, so that corruption does not
   * spread to another disk; the chunks then come from the page cache.
   */
  SnapshotChunk read(ReadSnapshotRequest request) throws IOException {
    SnapshotDirectory snapshots = intact().snapshots;
    Path snapshot = snapshots.named(request.getSnapshot());
    Path file = snapshot.resolve(request.getFile().getName());
    // The description has no directory part, so the comparison also rejects other paths.
    if (!describe(file).equals(request.getFile())) {
      throw new IOException(request.getFile().getName() + " has changed since it was listed");
    }
    if (request.getKeepSnapshot()) {
      snapshots.leases.renewIndefinitely(snapshot);
    } else {
      snapshots.leases.renew(snapshot);
    }
    if (request.getOffset() == 0 && RocksStores.isTable(file)) {
      replica.verify(file);
    }
    try (InputStream in = Files.newInputStream(file)) {
      in.skipNBytes(request.getOffset());
      byte[] data =
          new byte[(int) Math.min(CHUNK_BYTES, request.getFile().getBytes() - request.getOffset())];
      int length = in.readNBytes(data, 0, data.length);
      return SnapshotDownload.chunk(UnsafeByteOperations.unsafeWrap(data, 0, length));
    }
  }

  private SnapshotFile describe(Path file) throws IOException {
    return SnapshotFile.newBuilder()
        .setName(file.getFileName().toString())
        .setTag(FileTag.of(replica.host.data().disk(), replica.number(), file))
        .setBytes(Files.size(file))
        .build();
  }

  private ShardStateMachine intact() throws IOException {
    ShardStateMachine machine = replica.stateMachine();
    if (machine == null || !replica.isIntact()) {
      throw new IOException("this node has no intact replica of shard " + replica.number());
    }
    return machine;
  }
}

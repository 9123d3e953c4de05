package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.storage.FileInfo;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.SnapshotRetentionPolicy;
import org.apache.ratis.statemachine.StateMachineStorage;
import org.apache.ratis.statemachine.impl.FileListSnapshotInfo;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.raft.transfer.SnapshotLeases;

/**
 * A replica's snapshots: checkpoints of its store, each a directory {@code
 * snapshot.<term>_<index>}. When a follower installs a snapshot, Ratis replaces the directory that
 * contains them as a whole.
 *
 * <p>Further snapshots at the same index, taken after the store was compacted, get a numeric
 * suffix: .1, .2, …
 *
 * <p>A snapshot is created by a rename, so a directory with a matching name is complete. An
 * interrupted RocksDB checkpoint or Ratis transfer has a different name.
 */
final class SnapshotDirectory implements StateMachineStorage {
  private static final Pattern NAME = Pattern.compile("snapshot\\.(\\d+)_(\\d+)(?:\\.(\\d+))?");
  private static final String UNFINISHED = "unfinished";

  /** The suffix of the checksum file that Ratis writes next to each received snapshot file. */
  private static final String DIGEST_SUFFIX = ".md5";

  /** The prefix of the directory in which Ratis assembles an incoming snapshot. */
  private static final String INCOMING = "snapshot-";

  final SnapshotLeases leases;
  private volatile @Nullable Path directory;
  private volatile @Nullable Snapshot latest;

  SnapshotDirectory(SnapshotLeases leases) {
    this.leases = leases;
  }

  /**
   * Returns the directory for a group's files that only save time. Versions before 1.5 delete it
   * when they start, so a rollback leaves no deleted messages behind.
   */
  static Path dispensable(Path groupDirectory) {
    return groupDirectory.resolve("tmp");
  }

  /** Returns where Ratis expects the files of the snapshot that a request installs. */
  static Path incoming(Path groupDirectory, String requestId, TermIndex last) throws IOException {
    if (!requestId.matches("[\\w-]+")) {
      throw new IOException("invalid snapshot request ID: " + requestId);
    }
    return dispensable(groupDirectory)
        .resolve(INCOMING + requestId)
        .resolve(name(last.getTerm(), last.getIndex()));
  }

  /** Returns the index of the latest snapshot in a state machine's directory, or -1 if none. */
  static long latestIndex(Path stateMachineDirectory) throws IOException {
    return latestEntry(stateMachineDirectory).map(TermIndex::getIndex).orElse(-1L);
  }

  /** Returns the last entry of the latest snapshot in a state machine's directory, if any. */
  static Optional<TermIndex> latestEntry(Path stateMachineDirectory) throws IOException {
    return newestFirst(stateMachineDirectory).stream().map(Named::at).findFirst();
  }

  /** Returns the latest snapshot in a state machine's directory. */
  static Path latestIn(Path stateMachineDirectory) throws IOException {
    return newestFirst(stateMachineDirectory).stream()
        .findFirst()
        .orElseThrow(() -> new IOException(stateMachineDirectory + " contains no snapshot"))
        .path;
  }

  static String name(long term, long index) {
    return "snapshot." + term + "_" + index;
  }

  private static List<Named> newestFirst(Path place) throws IOException {
    if (!Files.isDirectory(place)) {
      return List.of();
    }
    try (Stream<Path> children = Files.list(place)) {
      return children
          .flatMap(Named::of)
          .sorted(Comparator.comparing(Named::at).thenComparingLong(Named::renewals).reversed())
          .toList();
    }
  }

  @Override
  public void init(RaftStorage storage) throws IOException {
    Path place = storage.getStorageDir().getStateMachineDir().toPath();
    directory = place;
    Files.createDirectories(place);
    DurableFiles.deleteTree(place.resolve(UNFINISHED));
    deleteInterrupted(storage.getStorageDir().getRoot().toPath());
    reload();
  }

  /** Deletes what Ratis has left of an interrupted snapshot transfer or installation. */
  static void deleteInterrupted(Path groupDirectory) throws IOException {
    deleteChildren(dispensable(groupDirectory), INCOMING);
    deleteChildren(groupDirectory, "sm.tmp");
  }

  private static void deleteChildren(Path directory, String prefix) throws IOException {
    if (!Files.exists(directory)) {
      return;
    }
    try (Stream<Path> children = Files.list(directory)) {
      for (Path child : children.toList()) {
        if (child.getFileName().toString().startsWith(prefix)) {
          DurableFiles.deleteTree(child);
        }
      }
    }
  }

  /** Adopts the snapshot that Ratis has received, and makes it durable. */
  void takeOverInstalled() throws IOException {
    reload();
    Snapshot installed = latest;
    if (installed != null) {
      try (Stream<Path> files = Files.list(installed.path)) {
        for (Path file : files.toList()) {
          DurableFiles.sync(file);
        }
      }
      DurableFiles.sync(installed.path);
      DurableFiles.sync(place());
      DurableFiles.sync(place().resolve("..")); // Ratis has replaced this directory, too
    }
  }

  private void reload() throws IOException {
    List<Named> snapshots = newestFirst(place());
    latest = snapshots.isEmpty() ? null : info(snapshots.get(0));
  }

  private static Snapshot info(Named snapshot) throws IOException {
    try (Stream<Path> files = Files.list(snapshot.path)) {
      // Omit the file digests. Most snapshots are never sent, and Ratis computes missing digests
      // during a transfer.
      List<FileInfo> list =
          files
              .filter(file -> !file.getFileName().toString().endsWith(DIGEST_SUFFIX))
              .sorted()
              .map(file -> new FileInfo(file, null))
              .toList();
      return new Snapshot(list, snapshot);
    }
  }

  /** A snapshot and its files. */
  static final class Snapshot extends FileListSnapshotInfo {
    final Path path;

    /** The size of the files. */
    final long bytes;

    private Snapshot(List<FileInfo> files, Named snapshot) {
      super(files, snapshot.at);
      this.path = snapshot.path;
      this.bytes = files.stream().mapToLong(FileInfo::getFileSize).sum();
    }

    @Override
    public String toString() {
      return path.toString();
    }
  }

  /**
   * Deletes the old snapshots, and returns the path for a new checkpoint. {@link #publish} turns
   * that checkpoint into a snapshot.
   */
  Path makeRoom() throws IOException {
    deleteOld();
    Path unfinished = place().resolve(UNFINISHED);
    DurableFiles.deleteTree(unfinished);
    return unfinished;
  }

  /** Deletes all snapshots but the latest and those that other nodes are reading. */
  void deleteOld() throws IOException {
    for (Path old : all().stream().skip(1).filter(each -> !leases.holds(each)).toList()) {
      DurableFiles.deleteTree(old);
    }
  }

  /**
   * Returns the named snapshot if it is leased and includes the given entry, or else the latest.
   */
  @Nullable Snapshot leasedOrLatest(String name, long minIndex) throws IOException {
    for (Named each : newestFirst(place())) {
      boolean isNamed = each.path.getFileName().toString().equals(name);
      if (isNamed && each.at.getIndex() >= minIndex && leases.holds(each.path)) {
        return info(each);
      }
    }
    return latest;
  }

  /** Returns the directory of a snapshot. Throws if it has been deleted. */
  Path named(String name) throws IOException {
    return all().stream()
        .filter(snapshot -> snapshot.getFileName().toString().equals(name))
        .findFirst()
        .orElseThrow(() -> new IOException(name + " has been replaced by a later snapshot"));
  }

  /** Returns the directories of the snapshots, the latest first. */
  private List<Path> all() throws IOException {
    return newestFirst(place()).stream().map(Named::path).toList();
  }

  /**
   * Fsyncs the group's membership file, which Ratis renames without an fsync. Once the log is
   * purged up to a snapshot, that file is the only record of the members.
   */
  void syncMembers() throws IOException {
    DurableFiles.sync(place().resolveSibling("current"));
  }

  void publish(TermIndex at) throws IOException {
    syncMembers();
    String suffix =
        newestFirst(place()).stream()
            .filter(earlier -> earlier.at.equals(at))
            .findFirst()
            .map(earlier -> "." + (earlier.renewals + 1))
            .orElse("");
    Path snapshot = place().resolve(name(at.getTerm(), at.getIndex()) + suffix);
    Files.move(place().resolve(UNFINISHED), snapshot, StandardCopyOption.ATOMIC_MOVE);
    DurableFiles.sync(place());
    reload();
  }

  @Override
  public @Nullable Snapshot getLatestSnapshot() {
    return latest;
  }

  @Override
  public void format() {}

  /** Does nothing; see {@link #makeRoom}. */
  @Override
  public void cleanupOldSnapshots(SnapshotRetentionPolicy policy) {}

  private Path place() {
    Path place = directory;
    if (place == null) {
      throw new IllegalStateException("the snapshot directory is not initialized");
    }
    return place;
  }

  private record Named(Path path, TermIndex at, long renewals) {
    static Stream<Named> of(Path path) {
      Matcher name = NAME.matcher(path.getFileName().toString());
      return name.matches()
          ? Stream.of(
              new Named(
                  path,
                  TermIndex.valueOf(Long.parseLong(name.group(1)), Long.parseLong(name.group(2))),
                  name.group(3) == null ? 0 : Long.parseLong(name.group(3))))
          : Stream.empty();
    }
  }
}

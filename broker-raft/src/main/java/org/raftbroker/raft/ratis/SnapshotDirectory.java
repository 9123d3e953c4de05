package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.io.UncheckedIOException;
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
import org.apache.ratis.util.function.CheckedConsumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.raft.replica.DurableFiles;

/**
 * A replica's snapshots: checkpoints of its store, each a directory {@code
 * snapshot.<term>_<index>}. Ratis copies the directory that contains them to a lagging follower,
 * and replaces the follower's directory as a whole.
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

  private final CheckedConsumer<Path, IOException> verifier;
  private volatile @Nullable Path directory;
  private volatile @Nullable VerifiedSnapshot latest;

  /**
   * @param verifier reads a whole snapshot before it is sent to another node; throws a {@link
   *     org.raftbroker.storage.StoreException} if the snapshot is corrupt or unreadable
   */
  SnapshotDirectory(CheckedConsumer<Path, IOException> verifier) {
    this.verifier = verifier;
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
          .sorted(Comparator.comparing(Named::at).thenComparing(Named::renewals).reversed())
          .toList();
    }
  }

  @Override
  public void init(RaftStorage storage) throws IOException {
    Path place = storage.getStorageDir().getStateMachineDir().toPath();
    directory = place;
    Files.createDirectories(place);
    DurableFiles.deleteTree(place.resolve(UNFINISHED));
    deleteInterrupted(storage);
    reload();
  }

  /** Deletes the leftovers of an interrupted snapshot transfer or installation. */
  static void deleteInterrupted(RaftStorage storage) throws IOException {
    DurableFiles.deleteTree(storage.getStorageDir().getTmpDir().toPath());
    String replaced = storage.getStorageDir().getStateMachineDir().getName() + ".tmp";
    try (Stream<Path> children = Files.list(storage.getStorageDir().getRoot().toPath())) {
      for (Path child : children.toList()) {
        if (child.getFileName().toString().startsWith(replaced)) {
          DurableFiles.deleteTree(child);
        }
      }
    }
  }

  /** Adopts the snapshot that Ratis has received, and makes it durable. */
  void takeOverInstalled() throws IOException {
    reload();
    VerifiedSnapshot installed = latest;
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

  private VerifiedSnapshot info(Named snapshot) throws IOException {
    try (Stream<Path> files = Files.list(snapshot.path)) {
      // Omit the file digests. Most snapshots are never sent, and Ratis computes missing digests
      // during a transfer.
      List<FileInfo> list =
          files
              .filter(file -> !file.getFileName().toString().endsWith(DIGEST_SUFFIX))
              .sorted()
              .map(file -> new FileInfo(file, null))
              .toList();
      return new VerifiedSnapshot(list, snapshot);
    }
  }

  /**
   * A snapshot that is verified when Ratis requests its file list, which Ratis does only to send
   * the snapshot.
   */
  final class VerifiedSnapshot extends FileListSnapshotInfo {
    final Path path;

    // Guarded by "this", because the snapshot may be sent to two followers concurrently.
    private boolean verified;

    VerifiedSnapshot(List<FileInfo> files, Named snapshot) {
      super(files, snapshot.at);
      this.path = snapshot.path;
    }

    @Override
    public synchronized List<FileInfo> getFiles() {
      if (!verified) {
        try {
          verifier.accept(path);
        } catch (IOException e) {
          throw new UncheckedIOException(e);
        }
        verified = true;
      }
      return super.getFiles();
    }

    /** Returns the size of the files, without reading them. */
    long bytes() {
      return super.getFiles().stream().mapToLong(file -> file.getPath().toFile().length()).sum();
    }

    @Override
    public String toString() {
      return path.toString();
    }
  }

  /**
   * Deletes all snapshots except the latest, and returns the path for a new checkpoint. {@link
   * #publish} turns that checkpoint into a snapshot.
   */
  Path makeRoom() throws IOException {
    deleteOld();
    Path unfinished = place().resolve(UNFINISHED);
    DurableFiles.deleteTree(unfinished);
    return unfinished;
  }

  /** Deletes all snapshots but the latest. */
  void deleteOld() throws IOException {
    for (Path old : all().stream().skip(1).toList()) {
      DurableFiles.deleteTree(old);
    }
  }

  /** Returns the directories of the snapshots, the latest first. */
  List<Path> all() throws IOException {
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
  public @Nullable VerifiedSnapshot getLatestSnapshot() {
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

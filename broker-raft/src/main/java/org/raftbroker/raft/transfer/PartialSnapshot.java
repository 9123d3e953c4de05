package org.raftbroker.raft.transfer;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.Properties;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.cluster.SnapshotFile;
import org.raftbroker.proto.cluster.SnapshotListing;
import org.raftbroker.raft.replica.DurableFiles;

/**
 * The files of a snapshot download. Each is named after its {@linkplain SnapshotFile#getTag tag},
 * so it can be reused for any later snapshot that contains it. A file gets that name only when it
 * is complete and durable, and an incomplete file resumes from its durable part, so the directory
 * needs no verification after a crash. Not thread-safe.
 */
final class PartialSnapshot {
  private static final Pattern TAG = Pattern.compile("[0-9a-f]{32}");
  private static final Pattern NAME = Pattern.compile("\\w[\\w.-]*");
  private static final String SOURCE = "source";
  private static final String INCOMPLETE = ".part";

  /** A file is synced whenever it passes a multiple of this size. No chunk is larger. */
  private static final long SYNC_BYTES = 8L << 20;

  private final Path directory;
  private final Set<SnapshotFile> missing = new LinkedHashSet<>();
  private @Nullable String source;
  private long receivedBytes;

  /** Opens the files of an earlier download, if there are any. */
  PartialSnapshot(Path directory) throws IOException {
    this.directory = directory;
    this.source = DurableFiles.read(directory.resolve(SOURCE)).getProperty(SOURCE);
    if (Files.exists(directory)) {
      try (var incomplete = Files.newDirectoryStream(directory, "*" + INCOMPLETE)) {
        for (Path file : incomplete) {
          truncateToDurablePart(file);
        }
      }
    }
    retain(tag -> TAG.matcher(tag).matches());
  }

  /** A crash may have interrupted the last sync, but not the one before it. */
  private static void truncateToDurablePart(Path file) throws IOException {
    try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
      channel.truncate(Math.max(0, channel.size() / SYNC_BYTES - 1) * SYNC_BYTES);
      channel.force(true);
    }
  }

  /** Returns the member from which the files came, or null if there are none. */
  @Nullable String source() {
    return source;
  }

  long receivedBytes() {
    return receivedBytes;
  }

  /** Selects the snapshot to complete, and deletes the files that it does not contain. */
  void select(String memberId, SnapshotListing listing) throws IOException {
    Set<String> tags = new HashSet<>();
    for (SnapshotFile file : listing.getFilesList()) {
      if (!TAG.matcher(file.getTag()).matches() || !NAME.matcher(file.getName()).matches()) {
        throw new IOException(memberId + " listed an invalid snapshot file: " + file.getName());
      }
      tags.add(file.getTag());
    }
    if (!memberId.equals(source)) {
      Properties properties = new Properties();
      properties.setProperty(SOURCE, memberId);
      DurableFiles.write(
          directory.resolve(SOURCE), properties, "The member that has the other files.");
      DurableFiles.sync(directory.resolve(".."));
      DurableFiles.sync(directory.resolve("../.."));
      source = memberId;
    }
    retain(tags::contains);
    missing.clear();
    listing.getFilesList().stream()
        .filter(file -> !Files.exists(directory.resolve(file.getTag())))
        .forEach(missing::add);
  }

  private void retain(Predicate<String> isWantedTag) throws IOException {
    receivedBytes = 0;
    if (!Files.exists(directory)) {
      return;
    }
    try (Stream<Path> files = Files.list(directory)) {
      for (Path file : files.filter(each -> !each.endsWith(SOURCE)).toList()) {
        if (isWantedTag.test(file.getFileName().toString().replace(INCOMPLETE, ""))) {
          receivedBytes += Files.size(file);
        } else {
          Files.delete(file);
        }
      }
    }
  }

  /** Returns a view of the selected snapshot's incomplete files, in the order of its listing. */
  Set<SnapshotFile> missing() {
    return Collections.unmodifiableSet(missing);
  }

  /** Returns how much of a missing file has been received. */
  long offset(SnapshotFile file) throws IOException {
    return Files.exists(incomplete(file)) ? Files.size(incomplete(file)) : 0;
  }

  private Path incomplete(SnapshotFile file) {
    return directory.resolve(file.getTag() + INCOMPLETE);
  }

  /** Appends to a missing file. After a failure, the file starts over. */
  void append(SnapshotFile file, ByteBuffer data) throws IOException {
    Path incomplete = incomplete(file);
    long size;
    try (FileChannel out =
        FileChannel.open(incomplete, StandardOpenOption.CREATE, StandardOpenOption.APPEND)) {
      long before = out.size();
      while (data.hasRemaining()) {
        out.write(data);
      }
      size = out.size();
      // Sync incrementally, so that a Raft log fsync does not wait for a whole SST file.
      if (size == file.getBytes() || size / SYNC_BYTES > before / SYNC_BYTES) {
        out.force(true);
      }
      receivedBytes += size - before;
    } catch (IOException e) {
      // A failed fsync may have dropped earlier writes, and a later fsync would not report that.
      Files.deleteIfExists(incomplete);
      throw e;
    }
    if (size == file.getBytes()) {
      Files.move(incomplete, directory.resolve(file.getTag()), StandardCopyOption.ATOMIC_MOVE);
      DurableFiles.sync(directory);
      missing.remove(file);
    }
  }

  /** Durably links the files of the complete snapshot into a new directory, under their names. */
  void linkInto(Path target, SnapshotListing listing) throws IOException {
    Files.createDirectories(target);
    for (SnapshotFile file : listing.getFilesList()) {
      Files.createLink(target.resolve(file.getName()), directory.resolve(file.getTag()));
    }
    DurableFiles.sync(target);
    DurableFiles.sync(target.resolve(".."));
  }

  void delete() throws IOException {
    source = null;
    receivedBytes = 0;
    missing.clear();
    DurableFiles.deleteTree(directory);
  }
}

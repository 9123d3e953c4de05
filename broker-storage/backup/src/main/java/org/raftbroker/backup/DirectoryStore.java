package org.raftbroker.backup;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * Stores objects as files under a directory, which may also contain unrelated files. Created files
 * are accessible only to their owner.
 */
record DirectoryStore(Path root) implements ObjectStore {
  /** The directory for files that are being written. */
  private static final String DRAFTS = "tmp";

  private static final String DRAFT_PREFIX = "raftbroker-draft-";

  /** Temporary files older than this are assumed to be leftovers of a killed process. */
  private static final Duration DRAFT_AGE = Duration.ofHours(1);

  @Override
  public void put(String name, byte[] content) throws IOException {
    Path file = root.resolve(name);
    // createTempFile makes the file readable only by its owner.
    Path draft = Files.createTempFile(created(root.resolve(DRAFTS)), DRAFT_PREFIX, "");
    try {
      deleteDraftsBefore(Files.getLastModifiedTime(draft).toInstant().minus(DRAFT_AGE));
      sync(Files.write(draft, content));
      Path folder = created(parent(file));
      Files.move(draft, file, StandardCopyOption.ATOMIC_MOVE);
      sync(folder);
    } finally {
      Files.deleteIfExists(draft);
    }
  }

  private void deleteDraftsBefore(Instant time) throws IOException {
    for (String name : list(DRAFTS)) {
      Path draft = root.resolve(DRAFTS).resolve(name);
      if (name.matches(DRAFT_PREFIX + "[0-9]+")
          && draft.toFile().lastModified() < time.toEpochMilli()) {
        Files.deleteIfExists(draft);
      }
    }
  }

  /** Creates a directory durably. */
  private static Path created(Path directory) throws IOException {
    if (!Files.isDirectory(directory)) {
      Path parent = created(parent(directory));
      Files.createDirectories(
          directory,
          PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
      sync(parent);
    }
    return directory;
  }

  private static Path parent(Path path) {
    return Objects.requireNonNull(path.toAbsolutePath().getParent());
  }

  private static void sync(Path path) throws IOException {
    try (FileChannel channel = FileChannel.open(path, StandardOpenOption.READ)) {
      channel.force(true);
    }
  }

  @Override
  public byte @Nullable [] get(String name) throws IOException {
    try {
      return Files.readAllBytes(root.resolve(name));
    } catch (NoSuchFileException e) {
      return null;
    }
  }

  @Override
  public SortedMap<String, Long> sizes(String folder) throws IOException {
    SortedMap<String, Long> sizes = new TreeMap<>();
    try (DirectoryStream<Path> files = Files.newDirectoryStream(root.resolve(folder))) {
      files.forEach(file -> sizes.put(file.getFileName().toString(), file.toFile().length()));
      return sizes;
    } catch (NoSuchFileException e) {
      return sizes;
    }
  }

  @Override
  public void delete(String name) throws IOException {
    Path file = root.resolve(name);
    Files.deleteIfExists(file);
    try {
      // Remove the parent only if it is a backup's log folder, because top-level folders may
      // predate the repository.
      if (Path.of(name).getNameCount() > 2) {
        Files.deleteIfExists(parent(file));
      }
    } catch (DirectoryNotEmptyException stillUsed) {
      // Ignore: the folder will be removed when its last object is deleted.
    }
  }

  @Override
  public void close() {}
}

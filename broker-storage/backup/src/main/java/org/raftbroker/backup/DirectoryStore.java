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
import java.time.Duration;
import java.util.Objects;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/** Objects as files below a directory. */
record DirectoryStore(Path root) implements ObjectStore {
  /** Has the files that are being written. */
  private static final String DRAFTS = "tmp";

  /** An older draft belongs to a process that was killed. */
  private static final Duration DRAFT_AGE = Duration.ofHours(1);

  @Override
  public void put(String name, byte[] content) throws IOException {
    Path file = root.resolve(name);
    Path draft = created(root.resolve(DRAFTS)).resolve(UUID.randomUUID().toString());
    deleteOldDrafts();
    try {
      sync(Files.write(draft, content));
      Path folder = created(parent(file));
      Files.move(draft, file, StandardCopyOption.ATOMIC_MOVE);
      sync(folder);
    } finally {
      Files.deleteIfExists(draft);
    }
  }

  private void deleteOldDrafts() throws IOException {
    for (String name : list(DRAFTS)) {
      Path draft = root.resolve(DRAFTS).resolve(name);
      if (System.currentTimeMillis() - draft.toFile().lastModified() > DRAFT_AGE.toMillis()) {
        Files.deleteIfExists(draft);
      }
    }
  }

  /** Creates a directory whose name survives a power failure. */
  private static Path created(Path directory) throws IOException {
    if (!Files.isDirectory(directory)) {
      Path parent = created(parent(directory));
      Files.createDirectories(directory);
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
  public SortedSet<String> list(String folder) throws IOException {
    SortedSet<String> names = new TreeSet<>();
    try (DirectoryStream<Path> files = Files.newDirectoryStream(root.resolve(folder))) {
      files.forEach(file -> names.add(file.getFileName().toString()));
      return names;
    } catch (NoSuchFileException e) {
      return names;
    }
  }

  @Override
  public void delete(String name) throws IOException {
    Path file = root.resolve(name);
    Files.deleteIfExists(file);
    try {
      Files.deleteIfExists(parent(file));
    } catch (DirectoryNotEmptyException stillUsed) {
      // The folder goes with its last object.
    }
  }

  @Override
  public void close() {}
}

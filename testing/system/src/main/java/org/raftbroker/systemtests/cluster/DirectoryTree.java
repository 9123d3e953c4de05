package org.raftbroker.systemtests.cluster;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/** Copies and deletes directories recursively. */
public final class DirectoryTree {
  private DirectoryTree() {}

  /** Copies a directory to a path that does not exist yet. */
  public static void copy(Path root, Path to) {
    try (Stream<Path> all = Files.walk(root)) {
      Files.createDirectories(to.toAbsolutePath().getParent());
      for (Path path : all.toList()) {
        Files.copy(path, to.resolve(root.relativize(path)));
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  public static void delete(Path root) {
    try (Stream<Path> all = Files.walk(root)) {
      List<Path> deepestFirst = all.sorted(Comparator.reverseOrder()).toList();
      for (Path path : deepestFirst) {
        Files.delete(path);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}

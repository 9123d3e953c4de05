package org.raftbroker.systemtests.support;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/** The working copy in which the tests run. */
public final class Repository {
  public static final Path ROOT = Path.of("../..").toAbsolutePath().normalize();

  /** Directories that builds, tests and tools create. */
  private static final Set<String> GENERATED =
      Set.of("target", "data", "dist", "node_modules", "__pycache__");

  private static final Set<String> HIDDEN_SOURCES = Set.of(".ci", ".mvn");

  private Repository() {}

  /**
   * Returns all source files, sorted. Does not use Git, because the source tree may not be a Git
   * checkout.
   */
  public static List<Path> files() throws IOException {
    List<Path> files = new ArrayList<>();
    collect(ROOT, files);
    return files;
  }

  private static void collect(Path directory, List<Path> files) throws IOException {
    try (Stream<Path> entries = Files.list(directory)) {
      for (Path entry : entries.sorted().toList()) {
        String name = entry.getFileName().toString();
        boolean isHidden = name.startsWith(".") && !HIDDEN_SOURCES.contains(name);
        if (isHidden || GENERATED.contains(name) || Files.isSymbolicLink(entry)) {
          continue;
        }
        if (Files.isDirectory(entry)) {
          collect(entry, files);
        } else {
          files.add(entry);
        }
      }
    }
  }
}

package org.raftbroker.simulation;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.stream.Stream;

/**
 * A directory for the stores of one simulation. It is kept in memory if possible, because creating
 * a store takes several fsyncs.
 */
final class ScratchDirectory implements AutoCloseable {
  private static final Path MEMORY = Path.of("/dev/shm");

  final Path path;

  ScratchDirectory() {
    try {
      path =
          Files.isWritable(MEMORY)
              ? Files.createTempDirectory(MEMORY, "raftbroker-simulation")
              : Files.createTempDirectory("raftbroker-simulation");
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Override
  public void close() {
    try (Stream<Path> files = Files.walk(path)) {
      for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(file);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}

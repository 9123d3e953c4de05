package org.raftbroker.systemtests.disk;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.PathMatcher;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;

/**
 * Flips single bits in files, like a failing disk. Other processes may use the files at the same
 * time. Not thread-safe.
 */
public final class BitFlips {
  private final Random random;

  public BitFlips(long seed) {
    this.random = new Random(seed);
  }

  /**
   * Flips one bit of one file. Never chooses the zeros at the end of a file: they may be a log's
   * preallocated space.
   *
   * @param directory the directory to search recursively
   * @param glob selects files by their path relative to {@code directory}, such as {@code **.sst}
   * @return the file and the position of the bit
   * @throws IllegalStateException if no selected file contains anything but zeros
   */
  public String flip(Path directory, String glob) {
    while (true) {
      try {
        return flipIn(choose(directory, glob));
      } catch (NoSuchFileException e) {
        // The file was deleted concurrently; choose another file.
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  }

  private Path choose(Path directory, String glob) throws IOException {
    PathMatcher selected = directory.getFileSystem().getPathMatcher("glob:" + glob);
    try (Stream<Path> all = Files.walk(directory)) {
      List<Path> files =
          all.filter(path -> selected.matches(directory.relativize(path)))
              .filter(BitFlips::hasContent) // a new SST file may contain only zeros
              .sorted()
              .toList();
      if (files.isEmpty()) {
        throw new IllegalStateException("there is no " + glob + " in " + directory);
      }
      return files.get(random.nextInt(files.size()));
    } catch (UncheckedIOException e) {
      throw e.getCause();
    }
  }

  private static boolean hasContent(Path file) {
    try {
      return contentEnd(Files.readAllBytes(file)) > 0;
    } catch (NoSuchFileException e) {
      return false;
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Returns the offset of the trailing zeros. */
  private static int contentEnd(byte[] bytes) {
    int end = bytes.length;
    while (end > 0 && bytes[end - 1] == 0) {
      end--;
    }
    return end;
  }

  private String flipIn(Path file) throws IOException {
    byte[] bytes = Files.readAllBytes(file);
    int at = random.nextInt(contentEnd(bytes));
    int bit = random.nextInt(Byte.SIZE);
    byte[] flipped = {(byte) (bytes[at] ^ (1 << bit))};
    try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
      channel.write(ByteBuffer.wrap(flipped), at);
    }
    return "bit " + bit + " of byte " + at + " of " + file;
  }
}

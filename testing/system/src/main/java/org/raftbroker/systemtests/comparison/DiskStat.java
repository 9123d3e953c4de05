package org.raftbroker.systemtests.comparison;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.OptionalLong;

/**
 * Disk statistics from Linux's {@code /sys}. Unlike process statistics, they include the file
 * system's own writes, and count only what reaches the disk.
 */
final class DiskStat {
  private static final int SECTORS_WRITTEN = 6;
  private static final int SECTOR_BYTES = 512;

  private DiskStat() {}

  /**
   * Flushes the page cache, and returns the total bytes written to a directory's disk; empty if its
   * file system has no block device, as with an overlay.
   */
  static OptionalLong bytesWritten(Path directory) throws IOException, InterruptedException {
    Path disk = Path.of(Files.getFileStore(directory).name());
    if (!Files.exists(disk)) {
      return OptionalLong.empty();
    }
    Path stat =
        Path.of("/sys/class/block").resolve(disk.toRealPath().getFileName()).resolve("stat");
    if (!Files.exists(stat) || new ProcessBuilder("sync").start().waitFor() != 0) {
      return OptionalLong.empty();
    }
    List<String> fields = List.of(Files.readString(stat).strip().split(" +", -1));
    return OptionalLong.of(Long.parseLong(fields.get(SECTORS_WRITTEN)) * SECTOR_BYTES);
  }
}

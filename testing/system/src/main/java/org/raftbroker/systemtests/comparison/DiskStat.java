package org.raftbroker.systemtests.comparison;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * Disk statistics from Linux's {@code /sys}. Unlike process statistics, they include the file
 * system's own writes, and count only what reaches the disk.
 */
final class DiskStat {
  private static final int SECTORS_WRITTEN = 6;
  private static final int SECTOR_BYTES = 512;

  private DiskStat() {}

  /**
   * Returns the total bytes written to a directory's disk; NaN if its file system has no block
   * device, as with an overlay.
   */
  static double bytesWritten(Path directory) throws IOException {
    Path disk = Path.of(Files.getFileStore(directory).name());
    if (!Files.exists(disk)) {
      return Double.NaN;
    }
    Path stat =
        Path.of("/sys/class/block").resolve(disk.toRealPath().getFileName()).resolve("stat");
    if (!Files.exists(stat)) {
      return Double.NaN;
    }
    List<String> fields = List.of(Files.readString(stat).strip().split(" +", -1));
    return Double.parseDouble(fields.get(SECTORS_WRITTEN)) * SECTOR_BYTES;
  }
}

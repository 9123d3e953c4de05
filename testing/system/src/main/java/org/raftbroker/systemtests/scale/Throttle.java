package org.raftbroker.systemtests.scale;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * Limits how fast one process writes to one disk, and optionally its CPU time, with cgroups v1 or
 * v2. Needs root. Not thread-safe.
 *
 * <p>Cgroups v1 throttles only the process's own flushes, not kernel writeback, so callers should
 * compare {@link #writtenBytes} with the limit.
 */
public final class Throttle {
  private static final Path ROOT = Path.of("/sys/fs/cgroup");
  private static final int PERIOD_MICROS = 100_000;
  private static final int SECTORS_WRITTEN = 6;
  private static final int SECTOR_BYTES = 512;

  private final boolean isVersion2 = Files.exists(ROOT.resolve("cgroup.controllers"));
  private final List<Path> groups = new ArrayList<>();
  private final long pid;
  private final Path disk;

  /** Creates a throttle without limits for the disk that contains the given directory. */
  public Throttle(long pid, Path directory) throws IOException {
    this.pid = pid;
    this.disk =
        Path.of("/sys/class/block")
            .resolve(Path.of(Files.getFileStore(directory).name()).getFileName());
  }

  public static boolean isAvailable() {
    return Files.isWritable(ROOT.resolve("cgroup.subtree_control"))
        || Files.isWritable(ROOT.resolve("blkio/cgroup.procs"));
  }

  /**
   * Sets the limits.
   *
   * @param cpuPercent the CPU limit as a percentage of one core; 0 for no limit
   */
  public void limit(long bytesPerSecond, int cpuPercent) throws IOException {
    String device = Files.readString(disk.resolve("dev")).strip();
    int quotaMicros = PERIOD_MICROS / 100 * cpuPercent;
    if (isVersion2) {
      Files.writeString(ROOT.resolve("cgroup.subtree_control"), "+io +memory +cpu");
      Path group = enter(ROOT);
      Files.writeString(group.resolve("io.max"), device + " wbps=" + bytesPerSecond);
      if (cpuPercent > 0) {
        Files.writeString(group.resolve("cpu.max"), quotaMicros + " " + PERIOD_MICROS);
      }
    } else {
      Files.writeString(
          enter(ROOT.resolve("blkio")).resolve("blkio.throttle.write_bps_device"),
          device + " " + bytesPerSecond);
      if (cpuPercent > 0) {
        Files.writeString(enter(ROOT.resolve("cpu")).resolve("cpu.cfs_quota_us"), "" + quotaMicros);
      }
    }
  }

  private Path enter(Path hierarchy) throws IOException {
    Path group = Files.createDirectory(hierarchy.resolve("raftbroker-" + pid));
    groups.add(group);
    Files.writeString(group.resolve("cgroup.procs"), Long.toString(pid));
    return group;
  }

  /** Returns the total bytes written to the disk, by the process or by the kernel. */
  public long writtenBytes() throws IOException {
    List<String> fields = List.of(Files.readString(disk.resolve("stat")).strip().split(" +", -1));
    return Long.parseLong(fields.get(SECTORS_WRITTEN)) * SECTOR_BYTES;
  }

  /** Removes the limits and their cgroups. The process may already have exited. */
  public void lift() throws IOException {
    for (Path group : groups) {
      for (String member : Files.readAllLines(group.resolve("cgroup.procs"))) {
        Files.writeString(group.resolveSibling("cgroup.procs"), member);
      }
      Files.delete(group);
    }
    groups.clear();
  }
}

package org.raftbroker.systemtests.comparison;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Process statistics from Linux's {@code /proc}. */
final class ProcessStat {
  /** The unit of CPU times in /proc. USER_HZ is 100 on every architecture that Java supports. */
  private static final double TICKS_PER_SECOND = 100;

  /** Positions of utime and stime, counted after the process name, which may contain spaces. */
  private static final int UTIME = 11;

  private static final int STIME = 12;

  private ProcessStat() {}

  static long peakResidentBytes(long pid) {
    for (String line : read(pid, "status").split("\n", -1)) {
      if (line.startsWith("VmHWM:")) {
        return Long.parseLong(line.replaceAll("\\D", "")) * 1024;
      }
    }
    throw new IllegalStateException("process " + pid + " has no resident memory");
  }

  static double cpuSeconds(long pid) {
    return cpuSeconds(read(pid, "stat"));
  }

  private static double cpuSeconds(String stat) {
    List<String> fields = List.of(stat.substring(stat.lastIndexOf(')') + 2).split(" ", -1));
    return (Long.parseLong(fields.get(UTIME)) + Long.parseLong(fields.get(STIME)))
        / TICKS_PER_SECOND;
  }

  /** Returns the CPU time of each of HotSpot's compiler threads; empty for other programs. */
  static Map<Path, Double> cpuSecondsByCompiler(long pid) throws IOException {
    Map<Path, Double> seconds = new HashMap<>();
    try (var threads = Files.newDirectoryStream(Path.of("/proc/" + pid, "task"))) {
      for (Path thread : threads) {
        try {
          String stat = Files.readString(thread.resolve("stat"));
          if (stat.contains(" CompilerThre")) { // Linux truncates thread names
            seconds.put(thread, cpuSeconds(stat));
          }
        } catch (IOException exited) {
          // The thread exited after it was listed.
        }
      }
    }
    return seconds;
  }

  private static String read(long pid, String file) {
    try {
      return Files.readString(Path.of("/proc", Long.toString(pid), file));
    } catch (IOException e) {
      throw new UncheckedIOException("cannot read /proc/" + pid + "/" + file, e);
    }
  }
}

package org.raftbroker.systemtests.soak;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.CpuPriority;

/**
 * The resources that a node uses.
 *
 * @param liveHeapBytes used heap right after a garbage collection
 */
public record Usage(long liveHeapBytes, long threads, long openFiles) {
  private static final Pattern TOTAL = Pattern.compile("(?m)^Total +\\d+ +(\\d+)");

  /**
   * Triggers a garbage collection on the node and measures its resource usage.
   *
   * @throws IllegalStateException if the required tools are missing
   */
  public static Usage of(BrokerProcess node) {
    long liveHeapBytes = liveHeapBytes(node.pid());
    return new Usage(liveHeapBytes, entries(node.pid(), "task"), entries(node.pid(), "fd"));
  }

  private static long entries(long pid, String directory) {
    try (Stream<Path> entries = Files.list(Path.of("/proc/" + pid, directory))) {
      return entries.count();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /**
   * Collects garbage and measures the heap in one pause, so that a busy node's new garbage does not
   * count.
   */
  private static long liveHeapBytes(long pid) {
    // On saturated CPUs, the pause would otherwise last for seconds and cause an election.
    String collector = vmThread(pid);
    CpuPriority.set(collector, true);
    String histogram;
    try {
      histogram = jcmd(pid, "GC.class_histogram");
    } finally {
      CpuPriority.set(collector, false);
    }
    Matcher total = TOTAL.matcher(histogram);
    if (!total.find()) {
      throw new IllegalStateException("the jcmd output has no heap total: " + histogram);
    }
    return Long.parseLong(total.group(1));
  }

  /** Returns the ID of the thread that works while the JVM is paused. */
  private static String vmThread(long pid) {
    try (Stream<Path> threads = Files.list(Path.of("/proc/" + pid, "task"))) {
      return threads
          .filter(Usage::isVmThread)
          .findFirst()
          .orElseThrow(() -> new IllegalStateException("process " + pid + " has no VM thread"))
          .getFileName()
          .toString();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static boolean isVmThread(Path thread) {
    try {
      return Files.readString(thread.resolve("comm")).strip().equals("VM Thread");
    } catch (IOException e) {
      return false; // the thread has ended
    }
  }

  private static String jcmd(long pid, String command) {
    Path jcmd = Path.of(System.getProperty("java.home"), "bin", "jcmd");
    try {
      Process process =
          new ProcessBuilder(jcmd.toString(), Long.toString(pid), command)
              .redirectErrorStream(true)
              .start();
      String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
      if (process.waitFor() != 0) {
        throw new IllegalStateException("jcmd " + pid + " " + command + " said: " + output);
      }
      return output;
    } catch (IOException e) {
      throw new UncheckedIOException("cannot run " + jcmd + "; use the java of a JDK", e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
  }
}

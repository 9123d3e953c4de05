package org.raftbroker.systemtests.scale;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.raftbroker.systemtests.cluster.BrokerProcess;

/**
 * The resources that a node uses.
 *
 * @param liveHeapBytes used heap right after a garbage collection
 */
public record Usage(long residentBytes, long liveHeapBytes, long threads, long openFiles) {
  // Matches one line for each generation. Some collectors print one line for the whole heap.
  private static final Pattern USED = Pattern.compile("total \\d+K, used (\\d+)K");

  /**
   * Makes the node collect its garbage, and measures its resources.
   *
   * @throws IllegalStateException if the tools for that are missing
   */
  public static Usage of(BrokerProcess node) {
    long liveHeapBytes = liveHeapBytes(node.pid());
    return new Usage(
        node.residentBytes(),
        liveHeapBytes,
        entries(node.pid(), "task"),
        entries(node.pid(), "fd"));
  }

  /** Returns the processor time since the node's start, without disturbing the node. */
  public static Duration cpu(BrokerProcess node) {
    return ProcessHandle.of(node.pid())
        .flatMap(process -> process.info().totalCpuDuration())
        .orElseThrow(() -> new IllegalStateException("no processor time of " + node.id()));
  }

  private static long entries(long pid, String directory) {
    try (Stream<Path> entries = Files.list(Path.of("/proc/" + pid, directory))) {
      return entries.count();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static long liveHeapBytes(long pid) {
    String unused = jcmd(pid, "GC.run");
    String info = jcmd(pid, "GC.heap_info");
    long kib = USED.matcher(info).results().mapToLong(m -> Long.parseLong(m.group(1))).sum();
    if (kib == 0) {
      throw new IllegalStateException("jcmd does not say how full the heap is: " + info);
    }
    return kib << 10;
  }

  private static String jcmd(long pid, String command) {
    Path jcmd = Path.of(System.getProperty("java.home"), "bin", "jcmd");
    try {
      Process process =
          new ProcessBuilder(jcmd.toString(), Long.toString(pid), command)
              .redirectErrorStream(true)
              .start();
      String said = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
      if (process.waitFor() != 0) {
        throw new IllegalStateException("jcmd " + pid + " " + command + " said: " + said);
      }
      return said;
    } catch (IOException e) {
      throw new UncheckedIOException("cannot run " + jcmd + "; use the java of a JDK", e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
  }
}

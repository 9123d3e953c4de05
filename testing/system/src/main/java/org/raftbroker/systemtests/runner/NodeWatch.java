package org.raftbroker.systemtests.runner;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.scale.Memory;
import org.raftbroker.systemtests.soak.Usage;

/**
 * Waits for conditions during one step. Meanwhile, it samples the nodes' memory, and throws if a
 * node exits. Not thread-safe.
 */
final class NodeWatch {
  /** Long, because each sample pauses the nodes for a full garbage collection. */
  static final Duration SAMPLE_INTERVAL = Duration.ofSeconds(15);

  /** The slowest copy that a step waits for; an eighth of the default rate limit. */
  private static final long MIN_COPY_BYTES_PER_SECOND = 8 << 20;

  private static final Duration PROGRESS_INTERVAL = Duration.ofSeconds(30);

  private final Testbed testbed;
  private final Duration interval;
  private final Duration timeout;
  private final Set<Integer> stopped = new HashSet<>();
  private final Map<String, List<Long>> heapByNode = new TreeMap<>();
  private Memory peak = Memory.NONE;
  private Duration sampledAt;
  private Duration printedAt;

  NodeWatch(Testbed testbed, Duration interval, Duration timeout) {
    this.testbed = testbed;
    this.interval = interval;
    this.timeout = timeout;
    this.sampledAt = testbed.report.elapsed();
    this.printedAt = sampledAt;
  }

  /** Returns a timeout that suffices to copy a store. */
  static Duration timeoutFor(long storeBytes) {
    return Wait.WAIT_LIMIT.plusSeconds(storeBytes / MIN_COPY_BYTES_PER_SECOND);
  }

  void until(String what, Callable<Boolean> condition) {
    Wait.until(
        what,
        timeout,
        () -> {
          requireRunning();
          if (condition.call()) {
            return true;
          }
          if (testbed.report.elapsed().minus(sampledAt).compareTo(interval) >= 0) {
            sampledAt = testbed.report.elapsed();
            printProgress(what, sample());
          }
          return false;
        });
  }

  /** Lets time pass, during which the given nodes are expected to be down. */
  void during(String what, Duration duration, Set<Integer> down) {
    Duration end = testbed.report.elapsed().plus(duration);
    stopped.addAll(down);
    until(what, () -> testbed.report.elapsed().compareTo(end) >= 0);
    stopped.clear();
  }

  private void requireRunning() {
    for (int n : testbed.brokers().all()) {
      BrokerProcess node = testbed.cluster().node(n);
      if (!node.isRunning() && !stopped.contains(n)) {
        throw new IllegalStateException(
            "%s exited with code %s%n%s"
                .formatted(node.id(), node.awaitEnd(Duration.ZERO), node.lastLogLines(10)));
      }
    }
  }

  /** Measures the nodes, and returns a description of each. */
  private List<String> sample() {
    List<String> texts = new ArrayList<>();
    for (int n : testbed.brokers().all()) {
      BrokerProcess node = testbed.cluster().node(n);
      // jcmd sends SIGQUIT, which would kill a process that is still starting its JVM.
      if (node.httpStatus("/healthz") != 0) {
        Memory memory = new Memory(Usage.of(node).liveHeapBytes(), node.anonymousBytes());
        peak = peak.max(memory);
        heapByNode.computeIfAbsent(node.id(), id -> new ArrayList<>()).add(memory.liveHeapBytes());
        texts.add(
            "%s %s/%s/%s"
                .formatted(
                    node.id(),
                    memory.liveHeapBytes() >> 20,
                    memory.anonymousBytes() >> 20,
                    node.writtenBytes() >> 20));
      }
    }
    return texts;
  }

  private void printProgress(String what, List<String> nodes) {
    if (sampledAt.minus(printedAt).compareTo(PROGRESS_INTERVAL) >= 0) {
      printedAt = sampledAt;
      testbed.report.print(
          "waiting until %s; heap/anonymous/written MiB: %s; %s GiB of disk free"
              .formatted(
                  what,
                  String.join(", ", nodes),
                  testbed.directory.toFile().getUsableSpace() >> 30));
    }
  }

  /** Takes a last sample, and returns the highest usage of any node. */
  Memory finish() {
    requireRunning();
    sample();
    return peak;
  }

  /** Returns a node's live heap samples so far, in bytes. */
  List<Long> heapOf(String id) {
    return List.copyOf(heapByNode.getOrDefault(id, List.of()));
  }
}

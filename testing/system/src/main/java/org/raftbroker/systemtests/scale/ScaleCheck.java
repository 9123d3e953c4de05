package org.raftbroker.systemtests.scale;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;

/** Finds costs that grow with the size of the store, or with the duration of a transfer. */
public final class ScaleCheck {
  private static final long MIB = 1 << 20;

  /** The Helm chart's memory limit. */
  private static final long MEMORY_LIMIT = 768 * MIB;

  /** The subject and log caches are bounded, but a small store does not fill them. */
  private static final long HEAP_TOLERANCE = 48 * MIB;

  /** A JVM may commit the second half of its 224 MiB heap at any time. */
  private static final long ANONYMOUS_TOLERANCE = 128 * MIB;

  /** A message is written to the Raft log and to the store, and may be compacted. */
  private static final int WRITE_AMPLIFICATION = 3;

  /** A flush or a compaction may coincide with a step in only one of the runs. */
  private static final long WRITE_TOLERANCE = 128 * MIB;

  private static final Duration MAX_RETURN_TIME = Duration.ofMinutes(1);

  /** What 28,000 retained Raft entries occupy. */
  private static final long TRANSFER_HEAP_TOLERANCE = 8 * MIB;

  private static final int MIN_SAMPLES = 4;

  private ScaleCheck() {}

  /** Returns the findings of two runs that have the same steps in the same order. */
  public static List<String> compare(List<Measurement> small, List<Measurement> large) {
    // A short step has few samples, so the baseline is the peak of the whole run.
    Memory baseline = small.stream().map(Measurement::peak).reduce(Memory.NONE, Memory::max);
    List<String> findings = new ArrayList<>();
    for (int i = 0; i < large.size(); i++) {
      checkLimits(small.get(i), findings);
      checkLimits(large.get(i), findings);
      checkMemoryGrowth(baseline, large.get(i), findings);
      checkWriteGrowth(small.get(i), large.get(i), findings);
    }
    return findings;
  }

  private static void checkLimits(Measurement step, List<String> findings) {
    String name = "%s with %s MiB".formatted(step.step(), step.storeBytes() / MIB);
    if (step.peak().anonymousBytes() > MEMORY_LIMIT) {
      findings.add(
          "%s: a node used %s MiB of anonymous memory; the limit is %s MiB"
              .formatted(name, step.peak().anonymousBytes() / MIB, MEMORY_LIMIT / MIB));
    }
    if (step.step() == ScaleStep.ABSENCE && step.duration().compareTo(MAX_RETURN_TIME) > 0) {
      findings.add(
          "%s: the node was in service after %s s; the limit is %s s"
              .formatted(name, step.duration().toSeconds(), MAX_RETURN_TIME.toSeconds()));
    }
    if (step.step() == ScaleStep.ABSENCE && excessBytes(step) > 0) {
      findings.add(
          "%s: the node wrote %s MiB, more than %s times the %s MiB that it missed"
              .formatted(
                  name, step.writtenBytes() / MIB, WRITE_AMPLIFICATION, step.missedBytes() / MIB));
    }
  }

  private static void checkMemoryGrowth(Memory baseline, Measurement large, List<String> findings) {
    Memory peak = large.peak();
    if (peak.liveHeapBytes() > baseline.liveHeapBytes() + HEAP_TOLERANCE) {
      findings.add(growth(large, "the live heap", baseline.liveHeapBytes(), peak.liveHeapBytes()));
    }
    if (peak.anonymousBytes() > baseline.anonymousBytes() + ANONYMOUS_TOLERANCE) {
      findings.add(
          growth(large, "anonymous memory", baseline.anonymousBytes(), peak.anonymousBytes()));
    }
  }

  private static void checkWriteGrowth(
      Measurement small, Measurement large, List<String> findings) {
    if (!large.step().copiesStore() && excessBytes(large) > excessBytes(small) + WRITE_TOLERANCE) {
      findings.add(growth(large, "the amount written", small.writtenBytes(), large.writtenBytes()));
    }
  }

  /** Returns the written bytes that the missed messages do not explain. */
  private static long excessBytes(Measurement step) {
    return Math.max(0, step.writtenBytes() - WRITE_AMPLIFICATION * step.missedBytes());
  }

  private static String growth(Measurement large, String what, long from, long to) {
    return "%s: %s grows with the store, from %s to %s MiB"
        .formatted(large.step(), what, from / MIB, to / MIB);
  }

  /**
   * Returns a finding unless a node's live heap is flat. The heap rises and falls with each Raft
   * snapshot, so this compares the last quarter's minimum with the first quarter's maximum.
   *
   * @param samples bytes, at regular intervals during a transfer
   */
  public static Optional<String> heapGrowth(List<Long> samples) {
    if (samples.size() < MIN_SAMPLES) {
      return Optional.of(
          "only %s heap samples; detecting growth needs %s".formatted(samples.size(), MIN_SAMPLES));
    }
    int quarter = samples.size() / 4;
    long first = Collections.max(samples.subList(0, quarter));
    long last = Collections.min(samples.subList(samples.size() - quarter, samples.size()));
    return last - first > TRANSFER_HEAP_TOLERANCE
        ? Optional.of(
            "the live heap grows during the transfer, from %s to %s MiB"
                .formatted(first / MIB, last / MIB))
        : Optional.empty();
  }
}

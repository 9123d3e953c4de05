package org.raftbroker.systemtests.runner;

import java.io.PrintStream;
import java.time.Duration;
import java.util.Map;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentLinkedQueue;

/** Prints the events of a run, and collects its findings. Thread-safe. */
final class Report {
  private final PrintStream out;
  private final long startedAtNanos = System.nanoTime();
  private final Queue<String> findings = new ConcurrentLinkedQueue<>();
  private final Map<String, Integer> countByStep = new TreeMap<>();

  Report(PrintStream out) {
    this.out = out;
  }

  PrintStream out() {
    return out;
  }

  Duration elapsed() {
    return Duration.ofNanos(System.nanoTime() - startedAtNanos);
  }

  void print(String event) {
    out.printf("%4d s  %s%n", elapsed().toSeconds(), event);
  }

  /** Records a finding, which fails the run. */
  void fail(String finding) {
    findings.add(finding);
    print("FAILED: " + finding);
  }

  void fail(Exception failure) {
    failure.printStackTrace(out);
    fail(failure.toString().lines().findFirst().orElseThrow());
  }

  void require(boolean holds, String otherwise) {
    if (!holds) {
      fail(otherwise);
    }
  }

  synchronized void completed(Step step) {
    countByStep.merge(step.toString(), 1, Integer::sum);
    print(step + " completed");
  }

  boolean passed() {
    return findings.isEmpty();
  }

  /** Prints the summary, which {@code testing/fault-report} quotes as the last line. */
  synchronized void conclude(int seed) {
    out.printf(
        "steps %s, findings %d, seed %d: %s%n",
        countByStep, findings.size(), seed, passed() ? "PASS" : "FAIL");
  }

  /** Like {@link #conclude(int)}, for a run that makes no random choices. */
  void conclude(String summary) {
    out.printf("%s, findings %d: %s%n", summary, findings.size(), passed() ? "PASS" : "FAIL");
  }
}

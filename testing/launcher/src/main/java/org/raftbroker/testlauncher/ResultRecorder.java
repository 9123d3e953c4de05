package org.raftbroker.testlauncher;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.reporting.ReportEntry;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;

/**
 * Prints the progress of a run, and records it in the output directory. Thread-safe.
 *
 * <ul>
 *   <li>{@code results/CLASS} is empty until the class has finished, so a crash cannot pass for a
 *       success. It then has the line {@code PASSED FAILED SKIPPED SECONDS}.
 *   <li>{@code failed.log} and {@code skipped.log} name each such test, with the reason. Several
 *       JVMs may append to them.
 * </ul>
 */
final class ResultRecorder implements TestExecutionListener {
  private static final int MAX_REASON_LINES = 60;

  private final Path output;
  private final PrintStream progress;
  private final Map<String, Tally> tallyByClass = new HashMap<>();
  private final Map<TestIdentifier, Long> startNanos = new HashMap<>();

  @SuppressWarnings("NullAway.Init") // JUnit's first event provides it
  private TestPlan plan;

  private static final class Tally {
    int passed;
    int failed;
    int skipped;
    double seconds;

    /** The number of engines, such as Jupiter and ArchUnit, that have yet to finish the class. */
    int pendingEngines;
  }

  ResultRecorder(Path output, PrintStream progress) {
    this.output = output;
    this.progress = progress;
  }

  @Override
  public synchronized void testPlanExecutionStarted(TestPlan plan) {
    this.plan = plan;
    for (TestIdentifier engine : plan.getRoots()) {
      for (TestIdentifier type : plan.getChildren(engine)) {
        tally(type).pendingEngines++;
        append("results/" + className(type), "");
      }
    }
  }

  @Override
  public synchronized void executionStarted(TestIdentifier test) {
    startNanos.put(test, System.nanoTime());
  }

  @Override
  public void reportingEntryPublished(TestIdentifier test, ReportEntry entry) {
    System.err.println(test.getDisplayName() + ": " + entry.getKeyValuePairs());
  }

  @Override
  public synchronized void executionSkipped(TestIdentifier test, String reason) {
    skip(test, reason);
    finish(test);
  }

  @Override
  public synchronized void executionFinished(TestIdentifier test, TestExecutionResult result) {
    switch (result.getStatus()) {
      case SUCCESSFUL -> tally(test).passed += test.isTest() ? 1 : 0;
      case ABORTED -> skip(test, result.getThrowable().map(Throwable::getMessage).orElse(""));
      case FAILED -> fail(test, result.getThrowable().orElseThrow());
    }
    finish(test);
  }

  private void skip(TestIdentifier test, String reason) {
    tally(test).skipped++;
    String cause = reason.replace('\n', ' ').replaceFirst(".*(Assumption failed|skipped): ", "");
    append("skipped.log", "skipped: %s: %s%n".formatted(name(test), cause));
  }

  private void fail(TestIdentifier test, Throwable failure) {
    tally(test).failed++;
    progress.println("FAILED: " + name(test));
    System.err.println("FAILED: " + name(test));
    failure.printStackTrace();
    String reason =
        failure.toString().lines().limit(MAX_REASON_LINES).collect(Collectors.joining("\n  "));
    append("failed.log", "FAILED: %s: %s%n".formatted(name(test), reason));
  }

  private void finish(TestIdentifier test) {
    long now = System.nanoTime();
    double seconds = (now - startNanos.getOrDefault(test, now)) / 1e9;
    System.err.printf(Locale.ROOT, "finished in %.1f s: %s%n", seconds, name(test));
    Tally tally = tally(test);
    if (isClass(test)) {
      tally.seconds += seconds;
      if (--tally.pendingEngines == 0) {
        write(className(test), tally);
      }
    } else if (test.getParentId().isEmpty() && tally.failed > 0) {
      write(className(test), tally); // an engine has failed, for example to close a shared resource
    }
  }

  private void write(String className, Tally tally) {
    append(
        "results/" + className,
        String.format(
            Locale.ROOT,
            "%d %d %d %.1f%n",
            tally.passed,
            tally.failed,
            tally.skipped,
            tally.seconds));
    // A single write, so that the lines of several JVMs do not mix.
    String line =
        String.format(
            Locale.ROOT,
            "%-6s %6.1f s  %s%n",
            tally.failed == 0 ? "ok" : "FAILED",
            tally.seconds,
            className.replace("org.raftbroker.", ""));
    progress.print(line);
  }

  private Tally tally(TestIdentifier test) {
    return tallyByClass.computeIfAbsent(className(test), name -> new Tally());
  }

  private boolean isClass(TestIdentifier test) {
    return plan.getParent(test).filter(plan.getRoots()::contains).isPresent();
  }

  /** Returns the qualified name of a test's top-level class, or the name of an engine. */
  private String className(TestIdentifier test) {
    if (isClass(test) && test.getSource().orElse(null) instanceof ClassSource source) {
      return source.getClassName();
    }
    return plan.getParent(test).map(this::className).orElse(test.getDisplayName());
  }

  /** Returns a name such as {@code ApplierTest#assignsIds()}. */
  private String name(TestIdentifier test) {
    return plan.getParent(test)
            .filter(parent -> !isClass(test))
            .map(parent -> name(parent) + "#")
            .orElse("")
        + test.getDisplayName();
  }

  private void append(String file, String text) {
    try {
      Files.write(output.resolve(file), text.getBytes(UTF_8), CREATE, APPEND);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}

package org.raftbroker.simulation;

import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/** Implements {@code ./dev simulate}. */
public final class Simulate {
  private static final String USAGE =
      """
      Usage: ./dev simulate SEED        prints the trace of one seed, and its digest last
             ./dev simulate FIRST LAST  runs these seeds on all CPUs, and lists those that fail

      With --control as the first argument, simulates the control plane instead of the data plane.
      A seed is an integer. The exit code is 1 if an invariant was violated.\
      """;

  private Simulate() {}

  public static void main(String[] all) {
    boolean isControl = all.length > 0 && all[0].equals("--control");
    Plane plane = isControl ? Plane.CONTROL : Plane.DATA;
    String[] arguments = Arrays.copyOfRange(all, isControl ? 1 : 0, all.length);
    if (arguments.length < 1
        || arguments.length > 2
        || !Stream.of(arguments).allMatch(word -> word.matches("-?[0-9]{1,18}"))
        || Long.parseLong(arguments[0]) > Long.parseLong(arguments[arguments.length - 1])) {
      System.err.println(USAGE);
      System.exit(List.of(arguments).equals(List.of("--help")) ? 0 : 2);
    }
    long first = Long.parseLong(arguments[0]);
    boolean passed =
        arguments.length == 1
            ? replay(plane, first)
            : search(plane, first, Long.parseLong(arguments[1]));
    System.exit(passed ? 0 : 1);
  }

  private static boolean replay(Plane plane, long seed) {
    Simulation.Result result = plane.run(seed, System.out::println);
    if (result.failure() != null) {
      result.failure().printStackTrace(System.out);
    }
    System.out.printf("seed %s %s%n", seed, result.failure() == null ? "passed" : "FAILED");
    System.out.println(result.digest());
    return result.failure() == null;
  }

  private static boolean search(Plane plane, long first, long last) {
    long beginNanos = System.nanoTime();
    List<String> failures = failures(run(plane, first, last));
    failures.forEach(System.out::println);
    System.out.printf(
        "%s seeds in %s s, %s failed%n",
        last - first + 1,
        TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - beginNanos),
        failures.size());
    return failures.isEmpty();
  }

  /** Runs seeds on all CPUs, and discards their traces. */
  static Stream<Simulation.Result> run(Plane plane, long first, long last) {
    return LongStream.rangeClosed(first, last)
        .parallel()
        .mapToObj(seed -> plane.run(seed, line -> {}));
  }

  static List<String> failures(Stream<Simulation.Result> results) {
    return results
        .filter(result -> result.failure() != null)
        .map(result -> "seed " + result.seed() + ": " + result.failure())
        .toList();
  }
}

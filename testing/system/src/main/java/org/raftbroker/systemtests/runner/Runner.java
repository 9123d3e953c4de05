package org.raftbroker.systemtests.runner;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.Callable;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Implements {@code ./dev faults}. */
@Command(
    name = "./dev faults",
    sortOptions = false,
    usageHelpWidth = 100,
    description = {
      "Starts a cluster, runs workloads while it injects faults and performs"
          + " operations, and checks that nothing is lost, duplicated or reordered, and that"
          + " health reports are accurate.",
      "Each round runs every listed fault and operation once, in an order determined"
          + " by the seed. The run ends after the round in which it reaches --seconds,"
          + " --rounds or --jobs.",
      "Exit code: 0 passed, 1 failed, 2 invalid option, 3 this machine lacks a prerequisite."
    })
public final class Runner implements Callable<Integer> {
  static final int EXIT_MISSING_PREREQUISITE = 3;

  @Mixin private final Plan plan = new Plan();
  @Spec private CommandSpec command;

  @Option(names = "--help", usageHelp = true, description = "Prints this help message.")
  boolean help;

  private Runner() {}

  public static void main(String[] args) {
    System.exit(commandLine().execute(args));
  }

  /** Returns the parser, which takes the values of absent options from the chosen preset. */
  public static CommandLine commandLine() {
    Runner runner = new Runner();
    CommandLine line = new CommandLine(runner).setCaseInsensitiveEnumValuesAllowed(true);
    return line.setDefaultValueProvider(argument ->
        argument instanceof OptionSpec option
            ? runner.plan.presetValue(option, line.getCommandSpec())
            : null);
  }

  Plan plan() {
    return plan;
  }

  @Override
  public Integer call() throws IOException {
    Optional<String> conflict = plan.conflict();
    if (conflict.isPresent()) {
      throw new ParameterException(command.commandLine(), conflict.get());
    }
    Optional<String> missing = Testbed.missingPrerequisite(plan);
    if (missing.isPresent()) {
      System.err.println("cannot run: needs " + missing.get());
      return EXIT_MISSING_PREREQUISITE;
    }
    Path directory = Testbed.createDirectory();
    Report report = new Report(System.out);
    report.print("seed %s; logs and data in %s".formatted(plan.seed, directory));
    Random random = new Random(plan.seed);
    Schedule schedule = new Schedule(plan, random.nextLong());
    for (int n = 1; n <= plan.clusters && report.passed(); n++) {
      Path home = Files.createDirectory(directory.resolve("cluster-" + n));
      new Run(plan, schedule, report).execute(home, new Random(random.nextLong()));
      if (report.passed()) {
        DirectoryTree.delete(home);
      }
    }
    if (report.passed()) {
      Files.delete(directory);
    } else {
      report.print("logs and data are kept in " + directory);
    }
    report.conclude(plan.seed);
    return report.passed() ? 0 : 1;
  }
}

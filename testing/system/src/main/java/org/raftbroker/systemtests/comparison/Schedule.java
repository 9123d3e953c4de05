package org.raftbroker.systemtests.comparison;

import com.sun.management.OperatingSystemMXBean;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Runs a plan, and appends each result to a file. The systems run side by side and take turns under
 * load, so that changes in the machine's speed affect all of them. After a failure, the JVM must
 * exit, which kills the servers.
 */
final class Schedule {
  private static final String MEMORY = "768MiB";
  private static final Duration COLD = Duration.ofSeconds(20);

  private final Plan plan;
  private final Path directory;
  private final Path results;
  private final double fsyncMillis;
  private final WarmUp warmUp;
  private final Map<Contender, RunningSystem> running = new EnumMap<>(Contender.class);

  Schedule(Plan plan, Path directory, Path results, double fsyncMillis) {
    this.plan = plan;
    this.directory = directory;
    this.results = results;
    this.fsyncMillis = fsyncMillis;
    warmUp = new WarmUp(plan.unit(), Duration.ofSeconds(plan.warmUpSeconds()));
  }

  void run() throws Exception {
    for (Benchmark benchmark : plan.benchmarks()) {
      if (!benchmark.needsNewServers()) {
        alternate(benchmark, prepare(benchmark));
      }
    }
    running.values().forEach(RunningSystem::remove);
    for (Benchmark benchmark : plan.benchmarks()) {
      if (benchmark.needsNewServers()) {
        alternateNewServers(benchmark);
      }
    }
  }

  /** Starts and warms up the systems that run a benchmark. */
  private Map<RunningSystem, Trial> prepare(Benchmark benchmark) throws Exception {
    Map<RunningSystem, Trial> trials = new LinkedHashMap<>();
    for (Contender contender : plan.contendersOf(benchmark)) {
      report(benchmark, contender, "preparing");
      if (!running.containsKey(contender)) {
        running.put(contender, RunningSystem.start(contender, plan, directory, MEMORY));
      }
      RunningSystem system = running.get(contender);
      Trial trial = system.metered(system.trials().prepare(benchmark));
      system.meter().awaitIdle();
      report(benchmark, contender, warmUp.run(trial));
      trials.put(system, trial);
    }
    return trials;
  }

  private void alternate(Benchmark benchmark, Map<RunningSystem, Trial> trials) throws Exception {
    Duration slice = plan.unit().multipliedBy(benchmark.units).dividedBy(benchmark.slices());
    for (int round = 0; round < plan.rounds(); round++) {
      Map<RunningSystem, Sample> samples = new LinkedHashMap<>();
      for (int i = 0; i < benchmark.slices(); i++) {
        for (var trial : trials.entrySet()) {
          samples.merge(trial.getKey(), trial.getValue().run(slice), Sample::plus);
        }
      }
      for (var sample : samples.entrySet()) {
        save(benchmark, sample.getKey(), sample.getValue());
      }
    }
  }

  private void alternateNewServers(Benchmark benchmark) throws Exception {
    String memory = benchmark == Benchmark.WRITES ? "2GiB" : MEMORY;
    for (int round = 0; round < plan.rounds(); round++) {
      for (Contender contender : plan.contendersOf(benchmark)) {
        report(benchmark, contender, "starting new servers");
        RunningSystem system = RunningSystem.start(contender, plan, directory, memory);
        measureNewServers(benchmark, system);
        system.remove();
      }
    }
  }

  private void measureNewServers(Benchmark benchmark, RunningSystem system) throws Exception {
    if (benchmark == Benchmark.SUSTAINED) {
      SustainedRun run = new SustainedRun(system);
      report(benchmark, system.contender(), warmUp.run(system.metered(run::warmUp)));
      Growth growth = run.fill(plan.gigabytes());
      save(system, growth.figures(), growth.compilerShare(), growth.curve());
    } else {
      Duration duration =
          benchmark == Benchmark.COLD ? COLD : plan.unit().multipliedBy(benchmark.units);
      save(benchmark, system, system.metered(system.trials().prepare(benchmark)).run(duration));
    }
  }

  private void save(Benchmark benchmark, RunningSystem system, Sample sample) throws Exception {
    Map<Row, Double> figures = Row.figures(benchmark, sample);
    if (system.servers().leader().isEmpty()) {
      figures.keySet().removeAll(List.of(Row.P50_AT_LEADER, Row.P50_AT_FOLLOWERS));
    }
    save(system, figures, sample.cost().compilerShare(), null);
  }

  private void save(
      RunningSystem system,
      Map<Row, Double> figures,
      double compilerShare,
      @Nullable List<Turn.Point> curve)
      throws IOException {
    figures.forEach((row, figure) ->
        System.err.printf("  %s: %s: %s%n", system.contender().id, row.title, row.show(figure)));
    var machine = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
    Results.append(
        results,
        new Turn(
            system.contender(),
            plan.profile(),
            system.servers().version(),
            LocalDate.now(ZoneOffset.UTC).toString(),
            cpuModel(),
            machine.getAvailableProcessors(),
            Math.round(machine.getTotalMemorySize() / (double) (1 << 30)),
            fsyncMillis,
            plan.seconds(),
            figures,
            compilerShare,
            curve));
  }

  /** Includes the family and model numbers, because a virtual machine may hide the product name. */
  private static String cpuModel() throws IOException {
    Path info = Path.of("/proc/cpuinfo");
    String text = Files.exists(info) ? Files.readString(info) : "";
    Matcher model =
        Pattern.compile("cpu family\\s*: (\\d+)\nmodel\\s*: (\\d+)\nmodel name\\s*: (.+)")
            .matcher(text);
    return model.find()
        ? "%s, family %s, model %s".formatted(model.group(3), model.group(1), model.group(2))
        : System.getProperty("os.arch");
  }

  private void report(Benchmark benchmark, Contender contender, String message) {
    System.err.printf("%s, %s, %s: %s%n", plan.profile(), benchmark, contender.id, message);
  }
}

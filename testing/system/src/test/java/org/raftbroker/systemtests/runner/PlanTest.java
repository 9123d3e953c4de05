package org.raftbroker.systemtests.runner;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import picocli.CommandLine;

class PlanTest {
  @ParameterizedTest
  @EnumSource
  void everyPresetIsAValidCombinationOfExistingOptions(Preset preset) {
    assertThat(Runner.commandLine().getCommandSpec().optionsMap().keySet())
        .containsAll(preset.options().keySet());
    Plan plan = parse("--preset=" + preset);
    assertThat(plan.conflict()).isEmpty();
    assertThat(plan.faults.size() + plan.disasters.size()).isPositive();
  }

  @Test
  void commandLineOptionsOverridePreset() {
    Plan plan =
        parse("--faults=kill-leader,pause", "--preset=production", "--operations", "--shards=4");

    assertThat(plan.faults).containsExactly(Fault.KILL_LEADER, Fault.PAUSE);
    assertThat(plan.operations).isEmpty();
    assertThat(plan.shards).isEqualTo(4);
    assertThat(plan.cassandraNodes).isEqualTo(3);
  }

  @Test
  void commandLineLimitOverridesAllPresetLimits() {
    Duration day = Duration.ofDays(1);

    assertThat(parse("--preset=soak").isOver(1, day)).isTrue();
    assertThat(parse("--preset=soak", "--jobs=5000000").isOver(1, day)).isFalse();
    assertThat(parse("--preset=power", "--seconds=600").isOver(16, Duration.ZERO)).isFalse();
  }

  @Test
  void settingsAreMergedKeyByKey() {
    Plan plan = parse("--settings=archive: {interval: 5s}");

    String yaml =
        new NodeSettings(plan, "archive: {enabled: true, interval: 1s}", Optional.empty()).of(1);

    assertThat(yaml).isEqualTo("archive:\n  enabled: true\n  interval: 5s\n");
  }

  private static Plan parse(String... arguments) {
    CommandLine line = Runner.commandLine();
    line.parseArgs(arguments);
    return line.<Runner>getCommand().plan();
  }
}

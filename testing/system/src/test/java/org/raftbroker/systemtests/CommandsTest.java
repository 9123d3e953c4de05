package org.raftbroker.systemtests;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.PrintWriter;
import java.io.StringWriter;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.systemtests.runner.Runner;
import org.raftbroker.systemtests.runner.Scale;
import picocli.CommandLine;

@Tag("system")
class CommandsTest {
  @Test
  void rejectsInvalidOptionsWithTheReason() {
    assertRejected(
        Runner.commandLine(), "'0' is not a whole number from 1 to 2147483647", "--seconds", "0");
    assertRejected(Runner.commandLine(), "'0' is not a whole number", "--jobs", "0");
    assertRejected(Runner.commandLine(), "Unknown option: '--cut=3'", "--cut=3");
    assertRejected(Runner.commandLine(), "need --storage databases", "--faults=kill-cassandra");
    assertRejected(Scale.commandLine(), "needs the step backup", "--steps=incremental-backup");
    assertRejected(Scale.commandLine(), "do not apply", "--long-transfer", "--size=1GiB");
    assertRejected(Compare.commandLine(), "known: [raftbroker, previous, ", "--only", "rabbit");
  }

  @Test
  void everyPrintedSeedIsAcceptedAsAnOption() {
    Runner.commandLine().parseArgs("--seed", String.valueOf(Integer.MAX_VALUE));
  }

  private static void assertRejected(CommandLine line, String reason, String... arguments) {
    StringWriter errors = new StringWriter();

    assertThat(line.setErr(new PrintWriter(errors)).execute(arguments)).isEqualTo(2);

    assertThat(errors.toString()).contains(reason);
  }
}

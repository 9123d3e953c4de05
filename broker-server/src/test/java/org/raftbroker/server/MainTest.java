package org.raftbroker.server;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.PrintWriter;
import java.io.StringWriter;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.server.logging.StandardError;

/** Tests the error messages for invalid options. */
final class MainTest {
  private final StringWriter err = new StringWriter();

  private int run(String... args) {
    return Main.commandLine(new StandardError(System.err))
        .setErr(new PrintWriter(err, true))
        .execute(args);
  }

  @Test
  void suggestsCorrectionForMisspelledOption() {
    assertThat(run("--confg", "x.yaml")).isEqualTo(2);

    assertThat(err.toString()).contains("'--confg'").contains("--config").contains("--help");
  }

  @Test
  void reportsMissingOption() {
    assertThat(run()).isEqualTo(2);

    assertThat(err.toString()).contains("--config=FILE", "--dev", "--help");
  }

  @ParameterizedTest
  @CsvSource({
    "--dev --config x.yaml, Specify either",
    "--config x.yaml --port 1, --dev",
    "--dev --port 65536, not a port from 0 to 65535"
  })
  void rejectsInvalidDevNodeOptions(String arguments, String reason) {
    assertThat(run(arguments.split(" ", -1))).isEqualTo(2);

    assertThat(err.toString()).contains(reason);
  }
}

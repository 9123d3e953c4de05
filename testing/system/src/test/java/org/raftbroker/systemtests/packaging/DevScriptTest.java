package org.raftbroker.systemtests.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.systemtests.support.Shell;

@Tag("system")
class DevScriptTest {
  @ParameterizedTest
  @ValueSource(strings = {"", "build -h", "hostile 10 --help", "fault-report -h power"})
  void printsHelpInsteadOfStartingATask(String arguments) throws Exception {
    assertThat(Shell.run("./dev " + arguments)).startsWith("Usage: ./dev");
  }
}

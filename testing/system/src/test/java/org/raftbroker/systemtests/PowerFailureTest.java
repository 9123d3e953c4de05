package org.raftbroker.systemtests;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.disk.ForgetfulDisk;
import picocli.CommandLine;

/** A short run of {@code testing/power}. */
@Tag("slow")
class PowerFailureTest {
  @TempDir(cleanup = CleanupMode.ON_SUCCESS)
  private Path directory;

  @Test
  @Tag("system")
  void nodesRecoverFromPowerFailuresAndLoseNothing() throws InterruptedException {
    Optional<String> missing = ForgetfulDisk.prepare();
    Program.skipUnless(missing.isEmpty(), missing.orElse(""));

    Power power = new Power();
    // Other tests may keep the machine busy, so an outage may be long.
    new CommandLine(power).parseArgs("--cuts=2", "--max-outage=120", "--seed=15");
    assertThat(power.run(directory, TestLogs.directory("PowerFailureTest.nodesRecover")))
        .as("findings; disks are kept in %s", directory)
        .isEmpty();
  }
}

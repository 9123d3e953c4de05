package org.raftbroker.systemtests;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.CleanupMode;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.disk.ForgetfulDisk;
import org.raftbroker.testservers.NeedsPostgres;
import picocli.CommandLine;

/** One round of {@code testing/split}. */
@Tag("slow")
@NeedsPostgres
class SplitTest {
  @TempDir(cleanup = CleanupMode.ON_SUCCESS)
  private Path directory;

  @Test
  @Tag("system")
  void splitsWithPowerFailuresLoseNothing() throws Exception {
    Optional<String> missing = ForgetfulDisk.prepare();
    Program.skipUnless(missing.isEmpty(), missing.orElse(""));

    Split split = new Split();
    new CommandLine(split).parseArgs("--rounds=1");
    assertThat(split.run(directory, TestLogs.directory("SplitTest"))).isEmpty();
  }
}

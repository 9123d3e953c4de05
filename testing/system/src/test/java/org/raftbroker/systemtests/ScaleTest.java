package org.raftbroker.systemtests;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;

/** A short run of {@code testing/scale}. */
@Tag("slow")
class ScaleTest {
  @TempDir private Path directory;

  @Test
  @Tag("system")
  void growingClusterBalancesReplicasWithoutLoss() throws InterruptedException {
    Scale scale = new Scale();
    new CommandLine(scale)
        .parseArgs(
            "--nodes=4", "--shards=6", "--subjects=1000", "--subscribers=200", "--idle-seconds=3");

    assertThat(scale.run(directory, TestLogs.directory("ScaleTest.grows"))).isEmpty();
  }
}

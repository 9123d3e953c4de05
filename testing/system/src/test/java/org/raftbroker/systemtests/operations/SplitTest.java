package org.raftbroker.systemtests.operations;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.systemtests.disk.ForgetfulDisk;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Shell;

/** Runs {@code testing/run --preset split} on a single cluster. */
@Tag("system")
@Tag("slow")
class SplitTest {
  @Test
  void powerFailuresDuringSplitsLoseNoData() throws Exception {
    Optional<String> missing = ForgetfulDisk.prepare();
    Program.skipUnless(missing.isEmpty(), missing.orElse(""));

    String printed = Shell.run("testing/run --preset split --clusters 1");

    assertThat(printed).contains("steps {power-during-split=2}");
  }
}

package org.raftbroker.systemtests.storage;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.systemtests.disk.ForgetfulDisk;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Shell;

/** A short run of {@code testing/run --preset power}. */
@Tag("system")
@Tag("slow")
class PowerFailureTest {
  @Test
  void nodesRecoverFromPowerFailuresWithoutDataLoss() throws Exception {
    Optional<String> missing = ForgetfulDisk.prepare();
    Program.skipUnless(missing.isEmpty(), missing.orElse(""));

    // Tolerate long outages, because other tests may keep the machine busy.
    String printed = Shell.run("testing/run --preset power --rounds 2 --max-outage 120 --seed 15");

    assertThat(printed).contains("steps {power=2}");
  }
}

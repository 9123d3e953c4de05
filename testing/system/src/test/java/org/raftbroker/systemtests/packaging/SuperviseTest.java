package org.raftbroker.systemtests.packaging;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.systemtests.support.Shell;

/** Tests that an interrupted {@code ./test} leaves no process behind. */
@Tag("system")
class SuperviseTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  @ParameterizedTest
  @ValueSource(strings = {"exit 7", "kill -TERM $PPID; sleep 90", "kill -KILL $PPID; sleep 90"})
  void endsAnOrphanInAnotherProcessGroup(String ending, @TempDir Path directory) throws Exception {
    Path pidFile = directory.resolve("pid");

    assertThat(
            Shell.succeeds(
                "testing/supervise bash -c '(set -m; sleep 90 & echo $! >%s); %s'"
                    .formatted(pidFile, ending)))
        .isFalse();

    long pid = Long.parseLong(Files.readString(pidFile).strip());
    // A zombie has no command, and may remain in a container without an init process.
    await()
        .atMost(TIMEOUT)
        .until(() -> ProcessHandle.of(pid).flatMap(orphan -> orphan.info().command()).isEmpty());
  }
}

package org.raftbroker.systemtests.packaging;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.systemtests.support.FixedPorts.ctl;

import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.ResourceLock;
import org.raftbroker.systemtests.support.FixedPorts;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Shell;

/** Tests {@code docker/compose.yaml} against a Docker engine. */
@Tag("system")
@Tag("slow")
@ResourceLock(FixedPorts.LOCK)
class ComposeTest {
  /** A separate project name, so that a user's own cluster and its volumes are not touched. */
  private static final String COMPOSE =
      "env BROKER_ARCHIVE_ENABLED=true docker compose --project-name raftbroker-test"
          + " --file docker/compose.yaml --profile '*' ";

  @BeforeEach
  void requireCompose() throws Exception {
    Program.skipUnless(Shell.succeeds("docker compose version"), "Docker Compose");
  }

  @Test
  void composeFileIsValid() throws Exception {
    Shell.run(COMPOSE + "config --quiet");
  }

  @Test
  void threeNodesAndTheirDatabasesRunInContainers() throws Exception {
    Program.skipUnless(Shell.succeeds("docker info"), "a Docker engine that this user may use");
    FixedPorts.requireOrSkip(8443, 9090, 3000);
    try {
      Shell.run(COMPOSE + "up --build --wait --wait-timeout 900");

      assertThat(ctl(1, "publish orders contained")).isEqualTo("1");
      FixedPorts.awaitArchived();
      assertThat(ctl(3, "fetch orders 1")).isEqualTo("contained");
      Shell.run(COMPOSE + "exec --no-TTY n1 brokerctl --server n1:9091 cluster --check");
    } finally {
      Shell.run(COMPOSE + "down --volumes");
    }
  }
}

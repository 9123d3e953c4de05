package org.raftbroker.raft.control;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.raft.replica.Quarantine;

final class ReplicaLifecycleTest {
  @TempDir Path directory;

  @Test
  void failedVoterKeepsItsFirstProblemUntilItRestarts() throws IOException {
    ReplicaLifecycle replica = startProcess();

    replica.fail("the disk is full", null);
    replica.fail("the log is closed", null);

    assertThat(replica.status().state()).isEqualTo(ReplicaState.FAILED);
    assertThat(replica.status().problem()).isEqualTo("the disk is full");
    replica.reset();
    replica.startVoter();
    assertThat(replica.status().state()).isEqualTo(ReplicaState.VOTER);
  }

  @Test
  void corruptReplicaDoesNotBecomeAVoterByRestarting() throws IOException {
    ReplicaLifecycle replica = startProcess();
    replica.fail("bad checksum", null);
    replica.quarantine();

    replica.reset();
    replica.startVoter();

    assertThat(replica.status().state()).isEqualTo(ReplicaState.QUARANTINED);
    assertThat(startProcess().status().state()).isEqualTo(ReplicaState.QUARANTINED);
    assertThat(startProcess().status().problem()).contains("bad checksum");
  }

  @Test
  void learnerIsPromotedOnlyWithAnIntactCopy() throws IOException {
    ReplicaLifecycle replica = startProcess();
    replica.create();
    replica.advanceTo(Quarantine.Step.REJOINING);

    replica.fail("bad snapshot", null);
    replica.quarantine();

    assertThat(replica.promote()).isFalse();
    replica.advanceTo(Quarantine.Step.REJOINING);
    replica.startLearner();
    assertThat(replica.promote()).isTrue();
    assertThat(replica.status()).isEqualTo(startProcess().status());
  }

  private ReplicaLifecycle startProcess() throws IOException {
    var replica = new ReplicaLifecycle(0, new Quarantine(directory.resolve("marker")));
    if (!replica.resumeRebuild()) {
      replica.startVoter();
    }
    return replica;
  }
}

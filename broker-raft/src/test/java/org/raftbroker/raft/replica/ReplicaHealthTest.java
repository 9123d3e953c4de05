package org.raftbroker.raft.replica;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.cluster.leadership.Health;
import org.raftbroker.cluster.leadership.SnapshotFit;
import org.raftbroker.raft.health.Disk;
import org.raftbroker.raft.health.DiskConfig;

final class ReplicaHealthTest {
  private static final Health REPORT = new Health(0, 1_000, 100, false, 0, true, false, false);

  private final ReplicaHealth health;

  ReplicaHealthTest(@TempDir Path directory) throws IOException {
    health =
        new ReplicaHealth(
            "n1",
            new Leader(),
            new Disk(directory, new DiskConfig(16 << 20, 0)),
            System::nanoTime,
            2_000,
            250);
  }

  /** Such a voter may lack only a few large entries, but a quorum that needs it cannot commit. */
  @Test
  void voterThatNeedsASnapshotIsCatchingUp() {
    health.heard("n2", REPORT, SnapshotFit.NONE);
    health.heard("n3", REPORT, null);

    assertThat(health.shard().followers().values())
        .extracting(Health::isCatchingUp)
        .containsExactly(true, false);
  }

  /** A learner that returns with enough space would otherwise be told to abandon its new copy. */
  @Test
  void departedLearnerIsNoLongerHeldBack() {
    health.heard("n4", REPORT, SnapshotFit.NONE);
    assertThat(health.request("n4").getHeldBack()).isTrue();

    await()
        .untilAsserted(() -> {
          health.check();
          assertThat(health.request("n4").getHeldBack()).isFalse();
        });
  }

  private static final class Leader implements ReplicaHealth.Replica {
    @Override
    public int number() {
      return 0;
    }

    @Override
    public boolean isStarted() {
      return true;
    }

    @Override
    public boolean isIntact() {
      return true;
    }

    @Override
    public boolean isApplying() {
      return false;
    }

    @Override
    public long appliedIndex() {
      return 0;
    }

    @Override
    public boolean isLeader() {
      return true;
    }

    @Override
    public List<String> voterIds() {
      return List.of("n1", "n2", "n3");
    }

    @Override
    public void reportServingState() {}
  }
}

package org.raftbroker.raft.read;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.raft.consensus.ReplicatedLog;
import org.raftbroker.storage.Outcome;

class ReadIndexTest {
  private static final Set<String> THREE = Set.of("n1", "n2", "n3");
  private static final Set<String> NONE = Set.of();

  private final Map<String, RaftState> standingById = new HashMap<>();
  private final List<String> asked = new ArrayList<>();
  private @Nullable String leaderId = "n2";

  @Test
  void followerQueriesOnlyTheLeader() {
    stands("n1", 4, false, 90, THREE, NONE);
    stands("n2", 4, true, 100, THREE, NONE);

    assertThat(find()).isEqualTo(100);
    assertThat(asked).containsExactly("n2");
  }

  @Test
  void oneFollowerIsEnoughToConfirmLeader() {
    stands("n1", 4, true, 100, THREE, NONE);
    stands("n3", 4, false, 90, THREE, NONE);

    assertThat(find()).isEqualTo(100);
  }

  @Test
  void rejectsStaleLeaderThatIsUnawareOfNewTerm() {
    stands("n1", 4, true, 100, THREE, NONE);
    stands("n3", 5, false, 90, THREE, NONE);

    assertThatThrownBy(this::find).hasMessageContaining("n3 reports a newer leader in term 5");
  }

  @Test
  void rejectsLeaderKnownToBeDeposed() {
    stands("n1", 5, false, 90, THREE, NONE);
    stands("n2", 4, true, 100, THREE, NONE);

    assertThatThrownBy(this::find).hasMessageContaining("n1 reports a newer leader");
  }

  @Test
  void rejectsIndexFromNonLeader() {
    stands("n1", 4, false, 90, THREE, NONE);
    stands("n2", 4, false, 100, THREE, NONE);

    assertThatThrownBy(this::find).hasMessageContaining("n2 is not the leader");
  }

  @Test
  void failsWithoutQuorum() {
    stands("n1", 4, true, 100, THREE, NONE);

    assertThatThrownBy(this::find).hasMessageContaining("no quorum confirmed");
    leaderId = null;
    stands("n1", 4, false, 100, THREE, NONE);
    assertThatThrownBy(this::find).hasMessageContaining("no leader is known");
  }

  @Test
  void jointConsensusRequiresBothMajorities() {
    Set<String> later = Set.of("n1", "n4", "n5");
    stands("n1", 4, true, 100, later, THREE);
    stands("n4", 4, false, 90, later, THREE);

    assertThatThrownBy(this::find).hasMessageContaining("no quorum confirmed");
    stands("n3", 4, false, 90, later, THREE);
    assertThat(find()).isEqualTo(100);
  }

  @Test
  void nonVoterDoesNotCountTowardsQuorum() {
    Set<String> others = Set.of("n2", "n3", "n4");
    stands("n1", 4, false, 90, others, NONE);
    stands("n2", 4, true, 100, others, NONE);

    assertThatThrownBy(this::find).hasMessageContaining("no quorum confirmed");
    stands("n4", 4, false, 90, others, NONE);
    assertThat(find()).isEqualTo(100);
  }

  private void stands(
      String id, long term, boolean leads, long committed, Set<String> voters, Set<String> former) {
    standingById.put(id, new RaftState(term, leads, committed, voters, former));
  }

  private long find() {
    return new ReadIndex("n1", new OwnLog(), this::other).find().join();
  }

  private ShardQueries other(String member) {
    asked.add(member);
    RaftState raftState = standingById.get(member);
    return new BareReplica(
        new CompletableFuture<>(),
        raftState == null
            ? CompletableFuture.failedFuture(new IOException(member + " is down"))
            : CompletableFuture.completedFuture(raftState));
  }

  private final class OwnLog implements ReplicatedLog {
    @Override
    public CompletableFuture<List<Outcome>> append(List<Submission> submissions) {
      throw new UnsupportedOperationException("nobody writes here");
    }

    @Override
    public boolean leads() {
      return raftState().leads();
    }

    @Override
    public @Nullable String leaderId() {
      return leaderId;
    }

    @Override
    public long leaderlessMillis() {
      return 0;
    }

    @Override
    public RaftState raftState() {
      return Objects.requireNonNull(standingById.get("n1"));
    }

    @Override
    public CompletableFuture<Void> applied(long index) {
      throw new UnsupportedOperationException("nobody reads here");
    }

    @Override
    public @Nullable String problem() {
      return null;
    }
  }
}

package org.raftbroker.cli.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.raftbroker.cli.Ctl;
import org.raftbroker.cli.MemoryBroker;
import org.raftbroker.cli.MemoryStore;
import org.raftbroker.cli.RunningCtl;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.proto.admin.ClusterMember.State;

/** Tests the commands that change replica placement. */
class ClusterMoveTest {
  private ClusterNodes nodes;

  @BeforeEach
  void start() throws IOException {
    nodes = new ClusterNodes();
  }

  @AfterEach
  void stop() {
    nodes.close();
  }

  @Test
  void drainReportsProgressUntilTheMemberIsEmpty() throws Exception {
    try (RunningCtl run = running("n1", "cluster", "drain", "n1")) {
      run.awaitErr("n1 has 1 replica; 1 shard to go\n");
      nodes.cluster().step();
      run.awaitErr("n1 has 1 replica; shard 0 moves n1 -> n4 (not created yet)\n");
      nodes.cluster().step();
      run.awaitErr("n1 has 1 replica; shard 0 moves n1 -> n4 (42 entries behind)\n");
      nodes.cluster().step();
      run.awaitErr("n1 has 1 replica; shard 0 leaves n1\n");
      nodes.cluster().step();

      Ctl done = run.await();

      assertThat(done.exitCode()).isZero();
      assertThat(done.out()).isEqualTo("n1 is drained: it has no replicas\n");
      assertThat(done.err().lines()).hasSize(4);
      assertThat(nodes.cluster().state("n1")).isEqualTo(State.DRAINING);
    }
  }

  @Test
  void drainCanReturnWithoutWaiting() {
    Ctl run = ctl("cluster", "drain", "n1", "--no-wait");

    assertThat(run.exitCode()).isZero();
    assertThat(run.out()).isEqualTo("n1 is being drained\n");
    assertThat(run.err()).isEmpty();
    assertThat(ctl("cluster", "drain", "n1", "--no-wait", "--output", "json").out())
        .isEqualTo("{\"member\":\"n1\",\"membership\":\"DRAINING\",\"done\":false}\n");
  }

  @Test
  void drainOfAnEmptyMemberCompletesImmediately() {
    assertThat(ctl("cluster", "drain", "n5", "--output", "json").out())
        .isEqualTo("{\"member\":\"n5\",\"membership\":\"DRAINING\",\"done\":true}\n");
  }

  @Test
  void drainOfADeadMemberCompletesWhenItIsReplaced() throws Exception {
    nodes.stop("n1");
    try (RunningCtl run = running("n2", "cluster", "drain", "n1")) {
      run.awaitErr("n1 is not responding, and not all shards have their replicas elsewhere yet");
      nodes.cluster().steps(3);

      assertThat(run.await().out()).isEqualTo("n1 is drained: it has no replicas\n");
    }
  }

  @Test
  void drainNamesAMemberThatIsDown() {
    nodes.stop("n2");

    assertThat(ctl("cluster", "drain", "n1", "--wait-timeout", "0").err()).contains("n2 is down");
  }

  @Test
  void drainIsRetriedUntilAServerAcceptsIt() {
    nodes.node("n1").rejectNext(1);

    assertThat(ctl("cluster", "drain", "n5").exitCode()).isZero();
  }

  @Test
  void ctrlCCancelsOnlyTheWait() throws Exception {
    try (RunningCtl run = running("n1", "cluster", "drain", "n1")) {
      run.awaitErr("1 shard to go\n");

      Ctl interrupted = run.interrupt();

      assertThat(interrupted.exitCode()).isEqualTo(ExitCode.INTERRUPTED);
      assertThat(interrupted.err())
          .endsWith("the operation continues in the background; see 'brokerctl cluster'\n");
      assertThat(interrupted.out()).isEmpty();
    }
  }

  @Test
  void waitTimeoutReportsRemainingWork() {
    Ctl run = ctl("cluster", "drain", "n1", "--wait-timeout", "0");

    assertThat(run.exitCode()).isEqualTo(ExitCode.UNAVAILABLE);
    assertThat(run.err())
        .endsWith(
            "error: DEADLINE_EXCEEDED STILL_MOVING not completed within --wait-timeout: n1"
                + " has 1 replica; 1 shard to go (the operation continues in the background; see"
                + " 'brokerctl cluster' and --wait-timeout)\n");
  }

  @Test
  void waitCanOutlastTheCallTimeout() throws Exception {
    try (RunningCtl run = running("n1", "cluster", "drain", "n1", "--timeout", "2s")) {
      // The command polls twice per second, so these steps outlast the 2 s call timeout.
      run.awaitErr("n1 has 1 replica; 1 shard to go\n");
      nodes.cluster().step();
      run.awaitErr("(not created yet)\n");
      nodes.cluster().step();
      run.awaitErr("(42 entries behind)\n");
      nodes.cluster().step();
      run.awaitErr("shard 0 leaves n1\n");
      nodes.cluster().step();

      assertThat(run.await().exitCode()).isZero();
    }
  }

  @Test
  void drainStopsWhenTheMemberIsReactivated() throws Exception {
    try (RunningCtl run = running("n1", "cluster", "drain", "n1")) {
      run.awaitErr("1 shard to go\n");

      assertThat(ctl("cluster", "activate", "n1").out())
          .isEqualTo("n1 is active: it can host replicas\n");

      Ctl ended = run.await();
      assertThat(ended.exitCode()).isEqualTo(ExitCode.REJECTED);
      assertThat(ended.err())
          .contains(
              "MOVE_CHANGED another command has reactivated \"n1\" (see 'brokerctl cluster')");
    }
  }

  @Test
  void drainWarnsWhenRebalanceIsPaused() {
    assertThat(ctl("cluster", "pause").out()).isEqualTo("rebalancing is paused\n");

    Ctl run = ctl("cluster", "drain", "n1", "--no-wait");

    assertThat(run.err())
        .isEqualTo(
            "rebalancing is paused: no replicas are moved until 'brokerctl cluster resume'\n");
    assertThat(ctl("cluster", "resume", "--output", "json").out())
        .isEqualTo("{\"paused\":false}\n");
    assertThat(ctl("cluster").lines()).contains("rebalance: 1 shard to go");
  }

  @Test
  void removePromptsForTheMemberNameAndWaitsForRemoval() throws Exception {
    try (RunningCtl run = running("n2", "cluster", "remove", "n1", "--yes")) {
      run.awaitErr("n1 has 1 replica; 1 shard to go\n");
      nodes.cluster().steps(4);
      run.awaitErr("n1 has no replicas and is still a member\n");
      nodes.cluster().step();

      assertThat(run.await().out())
          .isEqualTo("n1 is no longer a member; its process can be stopped now\n");
    }

    Ctl rejected = Ctl.atTerminal("n3\n", nodes.asking("n2", "cluster", "remove", "n2"));

    assertThat(rejected.exitCode()).isEqualTo(ExitCode.USAGE);
    assertThat(rejected.err())
        .startsWith(
            "this removes n2 from the cluster and moves 2 replicas off it; replicas will be on n3,"
                + " n4, n5\ntype the member's name to confirm: ")
        .contains("the input does not match \"n2\"; nothing was changed");
    assertThat(nodes.cluster().state("n2")).isEqualTo(State.ACTIVE);
  }

  @Test
  void nonInteractiveRemoveRequiresYesFlag() {
    Ctl run = ctl("cluster", "remove", "n5");

    assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
    assertThat(run.err()).contains("add --yes");
    assertThat(nodes.cluster().state("n5")).isEqualTo(State.ACTIVE);
  }

  @Test
  void removeRejectsUnknownMember() {
    Ctl asked = Ctl.atTerminal("n9\n", nodes.asking("n1", "cluster", "remove", "n9"));
    Ctl withoutPrompt = ctl("cluster", "remove", "n9", "--yes");

    assertThat(asked.exitCode()).isEqualTo(ExitCode.NOT_FOUND);
    assertThat(asked.err())
        .isEqualTo(
            "error: NOT_FOUND MEMBER_UNKNOWN \"n9\" is not a member of this cluster; the members"
                + " are n1, n2, n3, n4, n5\n");
    assertThat(withoutPrompt.exitCode()).isEqualTo(ExitCode.NOT_FOUND);
    assertThat(withoutPrompt.err()).contains("NOT_FOUND MEMBER_UNKNOWN \"n9\" is not a member");
  }

  @Test
  void removeFailsOverWhenTheMemberStops() throws Exception {
    try (RunningCtl run = running("n1", "cluster", "remove", "n1", "--yes")) {
      run.awaitErr("1 shard to go\n");
      nodes.cluster().steps(3);
      nodes.stop("n1");
      run.awaitErr("n1 is not responding and is still a member");
      nodes.cluster().steps(2);

      assertThat(run.await().exitCode()).isZero();
    }
  }

  @Test
  void removeIgnoresTheStaleMapOfTheRemovedMember() throws Exception {
    try (RunningCtl run = running("n1", "cluster", "remove", "n1", "--yes", "--output", "json")) {
      run.awaitErr("1 shard to go\n");
      nodes.cluster().cutOff("n1");
      nodes.cluster().steps(5);

      assertThat(run.await().out())
          .isEqualTo("{\"member\":\"n1\",\"membership\":null,\"done\":true}\n");
    }
  }

  @Test
  void removeSucceedsWhenItsResponseIsLost() {
    nodes.node("n1").loseNextChange(nodes.cluster()::step);

    Ctl run = ctl("cluster", "remove", "n5", "--yes");

    assertThat(run.exitCode()).isZero();
    assertThat(nodes.cluster().isMember("n5")).isFalse();
  }

  @Test
  void moveWaitsUntilTheReplicaHasMoved() throws Exception {
    try (RunningCtl run = running("n1", "cluster", "move", "0", "--from", "n1", "--to", "n5")) {
      run.awaitErr(
          "shard 0 has no voting replica on n5 yet; shard 0 moves n1 -> n5 (not created yet)\n");
      nodes.cluster().steps(2);
      run.awaitErr("shard 0 is still on n1; shard 0 leaves n1\n");
      nodes.cluster().step();

      assertThat(run.await().out()).isEqualTo("shard 0 has moved n1 -> n5\n");
    }
  }

  @Test
  void moveIsNotRetriedAfterAnUnknownOutcome() {
    nodes.node("n1").loseNextChange(() -> {});

    Ctl run = ctl("cluster", "move", "0", "--from", "n1", "--to", "n5");

    assertThat(run.exitCode()).isEqualTo(ExitCode.UNAVAILABLE);
    assertThat(run.err()).contains("CONNECTION_LOST").contains("the command may have taken effect");
  }

  @Test
  void rejectedMovePrintsTheServerError() {
    Ctl rejected = ctl("cluster", "move", "0", "--from", "n4", "--to", "n5");
    Ctl unknown = ctl("cluster", "move", "7", "--from", "n1", "--to", "n5");

    assertThat(rejected.exitCode()).isEqualTo(ExitCode.REJECTED);
    assertThat(rejected.err())
        .isEqualTo("error: FAILED_PRECONDITION MOVE_REFUSED shard 0 is on [n1, n2, n3]\n");
    assertThat(unknown.exitCode()).isEqualTo(ExitCode.REJECTED);
    assertThat(unknown.err()).startsWith("error: INVALID_ARGUMENT SHARD_INVALID ");
  }

  @Test
  void moveStopsWhenTheReplicaIsReassigned() throws Exception {
    try (RunningCtl run = running("n1", "cluster", "move", "0", "--from", "n1", "--to", "n5")) {
      run.awaitErr("(not created yet)\n");
      ctl("cluster", "move", "0", "--from", "n5", "--to", "n4", "--no-wait");

      Ctl ended = run.await();

      assertThat(ended.exitCode()).isEqualTo(ExitCode.REJECTED);
      assertThat(ended.err())
          .contains("MOVE_CHANGED rebalancing or another command has placed shard 0 on n4, n2, n3");
    }
  }

  @Test
  void reportsServersWithoutClusterMapSupport() throws IOException {
    try (MemoryBroker old = new MemoryBroker(new MemoryStore())) {
      Ctl run = Ctl.run("--server", old.address(), "cluster", "drain", "n1");

      assertThat(run.exitCode()).isEqualTo(ExitCode.REJECTED);
      assertThat(run.err())
          .startsWith("error: UNIMPLEMENTED SERVER_TOO_OLD ")
          .contains("upgrade the nodes");
    }
  }

  private Ctl ctl(String... args) {
    return Ctl.run(nodes.asking("n1", args));
  }

  private RunningCtl running(String server, String... args) {
    return RunningCtl.start(nodes.asking(server, args));
  }
}

package org.raftbroker.engine.queue;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.engine.TestShard;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.engine.queue.dispatch.Link;
import org.raftbroker.engine.queue.dispatch.RemoteDispatchers;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.message.Layout;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.command.Command.ReplaceGroup;

/** Tests one node that leads two shards with real stores. */
final class GroupServiceTest {

  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  @Test
  void repairsStaleGroupCopiesAfterANodeCrash(@TempDir Path directory) {

    try (TestShard original = new TestShard(directory.resolve("0"));
        TestShard copy = new TestShard(directory.resolve("1"), 1, InstantSource.system())) {
      var shards = new ReplicatedShards(Layout.of(2), List.of(original.shard, copy.shard)::get);
      Dispatchers dispatchers =
          new Dispatchers(shards, original, original.timer, 1 << 20, 24 << 20);
      Group changed = group("changed", 1);
      List<Group> wanted = List.of(changed.withSeek(0, 2), group("created", 3), group("kept", 4));
      store(original, wanted);
      store(copy, List.of(changed, group("deleted", 5), group("kept", 4)));

      new GroupService(
              new LeaderRouter("n1", shards, dispatchers, original, original.timer), original)
          .startRepairs(1);

      await()
          .atMost(TIMEOUT)
          .untilAsserted(() -> assertThat(copy.shard.reader().groups("", 9)).isEqualTo(wanted));
      assertThat(original.shard.reader().groups("", 9)).isEqualTo(wanted);
      dispatchers.close();
    }
  }

  /** Regression test: the state counts were reported as exact, although a 1.1 leader omits them. */
  @Test
  void countsAreEstimatedUnderAnOldLeader(@TempDir Path directory) {
    try (TestShard node = new TestShard(directory);
        Dispatchers own = new Dispatchers(node.shards, node, node.timer, 1 << 20, 24 << 20)) {
      store(node, List.of(group("jobs", 1)));
      var current = new LeaderRouter("n1", node.shards, own, node, node.timer);
      var old = new LeaderRouter("n2", node.shards, own, new OldLeader(), node.timer);

      assertThat(new GroupService(current, node).describe("jobs", true).join().getEstimated())
          .isFalse();
      assertThat(new GroupService(old, node).describe("jobs", true).join().getEstimated()).isTrue();
    }
  }

  private static final class OldLeader implements RemoteDispatchers {
    @Override
    public CompletableFuture<GroupResponse> askLeader(String memberId, GroupRequest request) {
      GroupResponse.Builder response = GroupResponse.newBuilder();
      response.addGroupsBuilder().setGroup(group("jobs", 1).toProto());
      return CompletableFuture.completedFuture(response.build());
    }

    @Override
    public Link attach(String memberId, Attach attach, Consumer<DispatchResponse> frames) {
      throw new UnsupportedOperationException();
    }
  }

  private static Group group(String name, long id) {
    return new Group(
        name,
        LogGroupSettings.newBuilder().addSubjects(">").build(),
        id,
        id,
        id,
        1,
        0,
        Progress.NONE);
  }

  private static void store(TestShard leader, List<Group> groups) {
    groups.forEach(group ->
        leader
            .shard
            .writer()
            .propose(new ReplaceGroup(group.name(), Group.NO_REVISION, group))
            .join());
  }
}

package org.raftbroker.server.group;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.group.Group;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.server.LeaderOfOne;
import org.raftbroker.server.dispatch.Dispatchers;
import org.raftbroker.server.grpc.TestNode;
import org.raftbroker.server.membership.StaticMembership;
import org.raftbroker.server.peer.PeerConfig;
import org.raftbroker.server.peer.PeerConnections;
import org.raftbroker.server.transport.EventLoops;

/** One node that leads two shards with real stores. */
final class GroupsTest {

  private static final Duration BOUND = Duration.ofSeconds(30);

  @Test
  void copiesThatADeadNodeLeftBehindAreRepaired(@TempDir Path directory) {
    EventLoops loops = new EventLoops(1);
    try (LeaderOfOne original = new LeaderOfOne(directory.resolve("0"), 1 << 20);
        LeaderOfOne copy = new LeaderOfOne(directory.resolve("1"), 1 << 20);
        Dispatchers dispatchers = new Dispatchers(List.of(original.shard, copy.shard), original)) {
      PeerConnections peers =
          new PeerConnections(
              StaticMembership.of(TestNode.member("n1"), List.of()),
              TestNode.CREDENTIALS,
              PeerConfig.DEFAULT,
              loops);
      Group changed = group("changed", 1);
      List<Group> wanted = List.of(changed.soughtTo(0, 2), group("created", 3), group("kept", 4));
      store(original, wanted);
      store(copy, List.of(changed, group("deleted", 5), group("kept", 4)));
      Shards shards = new Shards(List.of(original.shard, copy.shard));

      new Groups(new Leaders("n1", shards, dispatchers, peers, loops), original).startRepairs();

      await()
          .atMost(BOUND)
          .untilAsserted(() -> assertThat(copy.shard.reader().groups("", 9)).isEqualTo(wanted));
      assertThat(original.shard.reader().groups("", 9)).isEqualTo(wanted);
    } finally {
      loops.close(BOUND);
    }
  }

  private static Group group(String name, long id) {
    return new Group(
        name, GroupSettings.newBuilder().addSubjects(">").build(), id, id, id, 1, 0, 0);
  }

  private static void store(LeaderOfOne leader, List<Group> groups) {
    groups.forEach(
        group ->
            leader.shard.propose(new ReplaceGroup(group.name(), Group.NO_REVISION, group)).join());
  }
}

package org.raftbroker.server.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.Status;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.cluster.health.NodeHealth;
import org.raftbroker.config.Address;
import org.raftbroker.engine.TestShard;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.engine.subscription.Lag;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.proto.peer.GetGroupQuery;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.server.logging.LogQueue;
import org.raftbroker.server.membership.StaticMembership;

/** {@code docs/reference/metrics.md} must explain every metric of the broker, and no others. */
class MetricsPageTest {
  private static final Pattern EXPOSED = Pattern.compile("# TYPE (broker_[a-z0-9_]+) [a-z]+");
  private static final Pattern EXPLAINED = Pattern.compile("`(broker_[a-z0-9_]+)`");

  private static final Address ANYWHERE = new Address("127.0.0.1", 1);
  private static final Member ALONE = new Member("n1", ANYWHERE, ANYWHERE, ANYWHERE);

  @Test
  void documentsEveryMetric(@TempDir Path directory) throws IOException {
    String page = Files.readString(Path.of("../docs/reference/metrics.md"));
    try (BrokerMetrics metrics = new BrokerMetrics();
        TestShard leader = new TestShard(directory);
        Dispatchers dispatchers =
            new Dispatchers(leader.shards, leader, leader.timer, 1 << 20, 24 << 20)) {
      Group group =
          new Group("g", LogGroupSettings.getDefaultInstance(), 1, 1, 1, 1, 0, Progress.NONE);
      leader.shard.writer().propose(new ReplaceGroup("g", Group.NO_REVISION, group)).join();
      dispatchers
          .get(0)
          .ask(
              GroupRequest.newBuilder()
                  .setGroup("g")
                  .setGet(GetGroupQuery.newBuilder().setMeasure(true))
                  .build())
          .join();
      metrics.watch(dispatchers);
      metrics.watch(leader.timer.tasks());
      metrics.watchPatterns(() -> 0);
      metrics.onReplicated("n2", 1);
      metrics.watch(leader.shards);
      metrics.watch(new ScriptedDelivery(1, new Lag(0, 0)));
      metrics.watch(StaticMembership.of(ALONE, List.of()));
      metrics.watch(Path.of("."), 1 << 20);
      metrics.watchForeignNodes(() -> 0);
      metrics.watchHealth(() -> new NodeHealth(List.of()));
      metrics.watchLog(() -> new LogQueue.Count(0, 0));
      metrics.watchErasure(() -> Duration.ZERO, () -> Duration.ZERO);
      metrics.watchClock(() -> 0);
      metrics.watchArchive(List::of, () -> false);
      metrics.watchBackup(() -> 0);
      metrics.watchRetention(() -> false);
      metrics.watchInt32Limit(() -> 0);
      metrics.watchUpgrade(() -> 1, () -> 0);
      metrics.watchCertificate(() -> Instant.MAX);
      metrics.watchUnread(() -> 0);
      metrics.watchWaitingPublishes(() -> 0);
      metrics.watchConnections("grpc", () -> 0, () -> 0);
      metrics.onCommitted(0, 1, 1, 1);
      metrics.onError("Publish", Status.Code.UNAVAILABLE, "NO_QUORUM");

      SortedSet<String> exposed = matches(EXPOSED, metrics.scrape());
      // Ignore the _max series that Micrometer adds to each histogram.
      exposed.removeIf(name -> name.endsWith("_max"));

      assertThat(matches(EXPLAINED, page)).isEqualTo(exposed).hasSizeGreaterThan(20);
    }
  }

  private static SortedSet<String> matches(Pattern pattern, String text) {
    SortedSet<String> names = new TreeSet<>();
    Matcher matcher = pattern.matcher(text);
    while (matcher.find()) {
      names.add(matcher.group(1));
    }
    return names;
  }
}

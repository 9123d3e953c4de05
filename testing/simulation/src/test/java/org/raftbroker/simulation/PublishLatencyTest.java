package org.raftbroker.simulation;

import static java.time.Duration.ofSeconds;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ReplicatedShard;

/**
 * Measures group commit in simulated time, where a commit takes about 3 ms and a round trip 2 ms.
 */
final class PublishLatencyTest {
  private static final Subject SUBJECT = new Subject("orders");

  private final World world = new World(1, line -> {});
  private final ScratchDirectory directory = new ScratchDirectory();
  private final Cluster cluster = new Cluster(world, directory.path, false);
  private final List<Long> atLeader = new ArrayList<>();
  private final List<Long> atFollowers = new ArrayList<>();
  private int published;

  @BeforeEach
  void start() {
    cluster.nodes.forEach(Node::start);
    world.run(ofSeconds(5));
  }

  @AfterEach
  void close() {
    cluster.close();
    directory.close();
  }

  /** Regression test: a follower waited for each response, and missed every second entry. */
  @Test
  void followersPipelineTheirSubmissions() {
    for (int i = 0; i < 3_000; i++) {
      publish(world.anyOf(cluster.nodes));
      world.run(world.between(0, 2));
    }

    assertThat(medianMillis(atFollowers) - medianMillis(atLeader)).isLessThan(5.5);
  }

  private void publish(Node node) {
    long startNanos = world.nanos();
    ReplicatedShard shard = node.engine().shards.all().get(cluster.first.shardOf(SUBJECT));
    var message =
        NewMessages.of(SUBJECT, ByteString.copyFromUtf8("m" + published++), 0, Map.of(), null);
    var _ =
        shard
            .publish(List.of(message))
            .thenRun(() ->
                (shard.status().leads() ? atLeader : atFollowers).add(world.nanos() - startNanos));
  }

  private static double medianMillis(List<Long> nanos) {
    return nanos.stream().sorted().toList().get(nanos.size() / 2) / 1e6;
  }
}

package org.raftbroker.systemtests.scale;

import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.awaitility.Awaitility;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.DescribeClusterRequest;
import org.raftbroker.proto.admin.DescribeNodeRequest;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.proto.admin.Replica.Role;
import org.raftbroker.systemtests.cluster.LocalCluster;

/**
 * The replica and leader counts that the nodes report, in node order.
 *
 * @param replicas how many replicas each node has
 * @param leads how many shards each node leads
 */
public record Balance(List<Integer> replicas, List<Integer> leads) {
  private static final Duration DEADLINE = Duration.ofSeconds(5);
  private static final Duration TIMEOUT = Duration.ofMinutes(6);
  private static final Duration POLL = Duration.ofMillis(250);

  /** Waits until all members have their assigned replicas, and the leaders are spread evenly. */
  public static Balance await(LocalCluster cluster) {
    return Awaitility.await("all replicas match their placement")
        .atMost(TIMEOUT)
        .pollInterval(POLL)
        .ignoreExceptionsInstanceOf(StatusRuntimeException.class)
        .until(() -> settled(cluster), balance -> balance.replicas.size() == cluster.size());
  }

  /** Returns the current balance, or an empty balance while replicas or leaders are moving. */
  private static Balance settled(LocalCluster cluster) {
    Balance unsettled = new Balance(List.of(), List.of());
    ClusterDescription map = map(cluster);
    if (map.getMembersCount() < cluster.size() || map.getMisplacedCount() > 0) {
      return unsettled;
    }
    Balance now = now(cluster);
    int wanted = map.getShardsList().stream().mapToInt(shard -> shard.getReplicasCount()).sum();
    boolean allThere = now.replicas.stream().mapToInt(Integer::intValue).sum() == wanted;
    boolean allLed = now.leads.stream().mapToInt(Integer::intValue).sum() == cluster.shards();
    return allThere && allLed && spread(now.leads) <= 1 ? now : unsettled;
  }

  private static ClusterDescription map(LocalCluster cluster) {
    return cluster
        .client(1)
        .admin(DEADLINE)
        .describeCluster(DescribeClusterRequest.newBuilder().build());
  }

  private static Balance now(LocalCluster cluster) {
    List<Integer> replicas = new ArrayList<>();
    List<Integer> leads = new ArrayList<>();

    for (int n = 1; n <= cluster.size(); n++) {
      List<Replica> here =
          cluster
              .client(n)
              .admin(DEADLINE)
              .describeNode(DescribeNodeRequest.getDefaultInstance())
              .getReplicasList();
      List<Replica> led = here.stream().filter(r -> r.getRole() == Role.LEADER).toList();
      replicas.add(here.size());
      leads.add(led.size());
    }
    return new Balance(List.copyOf(replicas), List.copyOf(leads));
  }

  /** Returns the difference between the highest and the lowest count. */
  public static int spread(List<Integer> counts) {
    return Collections.max(counts) - Collections.min(counts);
  }
}

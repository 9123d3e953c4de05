package org.raftbroker.systemtests.runner;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.util.List;
import java.util.Random;
import org.raftbroker.proto.admin.Member;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.systemtests.cluster.Firewall;
import org.raftbroker.systemtests.cluster.LocalCluster;

/**
 * Isolates a shard's leader or follower from the other nodes, while clients and the databases can
 * still reach it. The partition heals once its effect on peer RPCs, Raft, gossip and the health
 * check has been observed.
 */
final class NetworkPartition implements Step.Action {
  private static final String SUBJECT = "partition.probe";

  private final Deck<Replica.Role> roles =
      new Deck<>(List.of(Replica.Role.LEADER, Replica.Role.FOLLOWER));

  @Override
  public boolean run(Testbed testbed, Random random) throws IOException, InterruptedException {
    LocalCluster cluster = testbed.cluster();
    int shard = random.nextInt(cluster.shardsNow());
    int leader = cluster.leaderOf(shard);
    List<Integer> followers =
        testbed.brokers().holdersOf(shard).stream().filter(n -> n != leader).toList();
    Replica.Role role = roles.draw(random);
    int victim =
        role == Replica.Role.LEADER ? leader : followers.get(random.nextInt(followers.size()));
    List<Integer> others = testbed.brokers().all().stream().filter(n -> n != victim).toList();
    awaitGossip(cluster, victim, cluster.size());

    testbed.report.print(
        "isolating n%s, a %s of shard %s".formatted(victim, Plan.optionValue(role), shard));
    Firewall firewall =
        Firewall.isolate(
            cluster.node(victim).place(),
            others.stream().map(n -> cluster.node(n).place()).toList());
    try (firewall) {
      requirePublishFails(testbed, victim);
      testbed.client().publish(SUBJECT, ByteString.copyFromUtf8("majority")).join();
      Wait.until(
          "only the majority has a leader",
          () ->
              cluster.leaderNow(shard).orElse(victim) != victim
                  && cluster.replica(victim, shard).stream()
                      .anyMatch(replica -> replica.getLeaderId().isEmpty()));
      awaitGossip(cluster, victim, 1);
      others.forEach(n -> awaitGossip(cluster, n, others.size()));
      Brokerctl.Result check = testbed.brokerctl().check();
      testbed.report.require(
          !check.succeeded(),
          "brokerctl cluster --check succeeds during a partition:\n" + check.output());
    }
    testbed.report.print("healed the partition");
    cluster.awaitAllReplicas();
    testbed.brokers().all().forEach(n -> awaitGossip(cluster, n, cluster.size()));
    return true;
  }

  private static void requirePublishFails(Testbed testbed, int victim) {
    try {
      testbed.cluster().client(victim).publish(SUBJECT, "minority");
      testbed.report.fail("the isolated node acknowledged a publish");
    } catch (StatusRuntimeException e) {
      Status.Code code = e.getStatus().getCode();
      testbed.report.require(
          code == Status.Code.UNAVAILABLE || code == Status.Code.DEADLINE_EXCEEDED,
          "a publish to the isolated node failed with " + e.getStatus());
    }
  }

  private static void awaitGossip(LocalCluster cluster, int n, int members) {
    Wait.untilNodeReports(
        "n%s reports that %s members are up".formatted(n, members),
        () ->
            cluster.describe(n).getMembersList().stream()
                    .filter(member -> member.getState() == Member.State.UP)
                    .count()
                == members);
  }
}

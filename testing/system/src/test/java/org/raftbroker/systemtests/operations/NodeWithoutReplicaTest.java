package org.raftbroker.systemtests.operations;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;
import org.raftbroker.proto.BroadcastResponse;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.IncIdxRequest;
import org.raftbroker.proto.LeasedMessage;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.AdminGrpc.AdminBlockingStub;
import org.raftbroker.proto.admin.CreateSubjectRequest;
import org.raftbroker.proto.admin.DeleteSubjectRequest;
import org.raftbroker.proto.admin.DescribeSubjectRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.ListSubjectsRequest;
import org.raftbroker.proto.admin.PurgeSubjectRequest;
import org.raftbroker.proto.admin.SubjectDescription;
import org.raftbroker.proto.admin.SubjectSettings;
import org.raftbroker.proto.admin.TransferLeadershipRequest;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;
import org.raftbroker.systemtests.support.FinalChecks;
import org.raftbroker.systemtests.support.Inbox;
import org.raftbroker.systemtests.support.Receiver;
import org.raftbroker.systemtests.support.Rejection;
import org.raftbroker.systemtests.support.SharedCluster;

/** Tests that node 4 serves a shard whose replicas are all on nodes 1 to 3. */
@Tag("system")
@SharedCluster.Shape(nodes = 4, shards = 1)
@Tag("slow")
class NodeWithoutReplicaTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);
  private static final Duration WAIT_LIMIT = Duration.ofMinutes(1);
  private static final int OUTSIDE = 4;

  /** How many of the three replicas to kill, one after the other. */
  private static final int KILLED = Integer.getInteger("killedReplicas", 2);

  @Test
  void servesGroupsAndPatternsAcrossALeaderChange(LocalCluster cluster)
      throws InterruptedException {
    cluster.awaitSpreadOver(4); // so that no other leader change is in progress
    NodeClient outside = cluster.client(OUTSIDE);
    Receiver.create(outside, "outside", GroupSettings.newBuilder().addSubjects("jobs.>"));
    try (Receiver worker = new Receiver(outside, "outside", 1);
        Inbox<MessageResponse> jobs =
            Inbox.open(
                outside,
                BrokerGrpc.getSubscribeMethod(),
                SubscribeRequest.newBuilder().setSubject("jobs.>").build())) {
      outside.publish("jobs.a", "m1");
      LeasedMessage first = worker.next();

      assertThat(
              cluster
                  .client(cluster.leaderOf(0))
                  .admin(TIMEOUT)
                  .transferLeadership(TransferLeadershipRequest.getDefaultInstance())
                  .getLeaderId())
          .isNotEmpty();

      assertThat(worker.settle(outside, first, Settlement.Action.ACK)).isEmpty();
      outside.publish("jobs.a", "m2");
      assertThat(worker.next().getMessage().getId()).isEqualTo(2);
      assertThat(List.of(jobs.take().getId(), jobs.take().getId())).containsExactly(1L, 2L);
    }
    cluster.awaitSpreadOver(4);
  }

  @Test
  void servesEveryCall(LocalCluster cluster) throws InterruptedException {
    assertThat(cluster.replica(OUTSIDE, 0)).as("its replica").isEmpty();
    leadershipGoesOnlyWhereThereIsAReplica(cluster);
    NodeClient outside = cluster.client(OUTSIDE);

    assertThat(outside.publish("orders", "m1")).isEqualTo(1);
    assertThat(cluster.client(1).publish("orders", "m2")).isEqualTo(2);
    assertThat(fetch(outside, "orders", 2)).as("acknowledged elsewhere before").isEqualTo("m2");
    assertThat(fetch(cluster.client(2), "orders", 1)).isEqualTo("m1");
    assertThat(Rejection.of(() -> fetch(outside, "orders", 99)))
        .returns(Status.Code.NOT_FOUND, Rejection::code)
        .returns("ID_NOT_PUBLISHED", Rejection::reason);
    try (Inbox<MessageResponse> fresh =
            subscribe(outside, SubscribeRequest.newBuilder().setSubject("orders").build());
        Inbox<MessageResponse> all =
            subscribe(
                outside,
                SubscribeRequest.newBuilder()
                    .setSubject("orders")
                    .setFromId(1)
                    .setProgress(true)
                    .build())) {
      assertThat(cluster.client(3).publish("orders", "m3")).isEqualTo(3);
      assertThat(
              outside
                  .broker(TIMEOUT)
                  .incIdx(IncIdxRequest.newBuilder().setSubject("orders").setCount(10).build())
                  .getNewIdx())
          .isEqualTo(13);
      assertThat(outside.publish("orders", "m14")).isEqualTo(14);

      assertThat(ids(fresh, 2)).containsExactly(3L, 14L);
      assertThat(ids(all, 4)).containsExactly(1L, 2L, 3L, 14L);
      assertThat(Rejection.of(() -> fetch(outside, "orders", 5)).reason()).isEqualTo("ID_RESERVED");
      BroadcastResponse reached =
          cluster.client(1).broker(TIMEOUT).broadcast(message("orders", "now"));
      assertThat(reached.getReached()).isEqualTo(2);
      assertThat(fresh.take().getBody().toStringUtf8()).isEqualTo("now");
    }
  }

  private static void leadershipGoesOnlyWhereThereIsAReplica(LocalCluster cluster) {
    TransferLeadershipRequest request =
        TransferLeadershipRequest.newBuilder().setToMemberId(cluster.node(OUTSIDE).id()).build();

    Rejection atTheLeader =
        Rejection.of(
            () -> cluster.client(cluster.leaderOf(0)).admin(TIMEOUT).transferLeadership(request));
    assertThat(atTheLeader.reason()).isEqualTo("TRANSFER_FAILED");
    assertThat(atTheLeader.message()).contains("n1", "n2", "n3");
    Rejection outside =
        Rejection.of(() -> cluster.client(OUTSIDE).admin(TIMEOUT).transferLeadership(request));
    assertThat(outside.reason()).isEqualTo("TRANSFER_FAILED");
    // The error names the last known leader, which in turn knows the current leader.
    assertThat(outside.message())
        .matches("this node has no replica of shard 0; send the request to n[123]");
  }

  @Test
  void publisherSwitchesToTheLeader(LocalCluster cluster) throws InterruptedException {
    String[] addresses =
        IntStream.of(OUTSIDE, 1, 2, 3)
            .mapToObj(n -> cluster.node(n).place())
            .map(place -> place.clientHost() + ":" + place.grpcPort())
            .toArray(String[]::new);
    List<CompletableFuture<Long>> ids = new ArrayList<>();
    try (BrokerClient client =
            BrokerClient.builder(addresses).attemptTimeout(TIMEOUT.multipliedBy(2)).build();
        Publisher publisher = client.publisher()) {
      for (int i = 0; i < 20_000; i++) {
        ids.add(publisher.publish("moving", ByteString.copyFromUtf8("x")));
      }
      assertThat(ids.stream().map(CompletableFuture::join))
          .as("in the order of the calls")
          .isEqualTo(LongStream.rangeClosed(1, 20_000).boxed().toList());

      cluster.node(OUTSIDE).pause();

      assertThat(publisher.publish("moving", ByteString.copyFromUtf8("y")))
          .as("without the first node")
          .succeedsWithin(TIMEOUT);
      assertThat(client.publish("moving", ByteString.copyFromUtf8("z"))).succeedsWithin(TIMEOUT);
    }
  }

  @Test
  void servesSubjectAdministration(LocalCluster cluster) {
    NodeClient outside = cluster.client(OUTSIDE);
    AdminBlockingStub admin = outside.admin(TIMEOUT);

    SubjectDescription created =
        admin.createSubject(
            CreateSubjectRequest.newBuilder()
                .setSubject("admin.orders")
                .setSettings(SubjectSettings.newBuilder().setMaxBodyBytes(5))
                .build());
    assertThat(created.getSettings().getMaxBodyBytes()).isEqualTo(5);
    for (int i = 1; i <= 5; i++) {
      outside.publish("admin.orders", "m" + i);
    }
    assertThat(
            admin
                .purgeSubject(
                    PurgeSubjectRequest.newBuilder()
                        .setSubject("admin.orders")
                        .setUpToId(2)
                        .build())
                .getFirstId())
        .isEqualTo(3);
    SubjectDescription there =
        admin.describeSubject(
            DescribeSubjectRequest.newBuilder().setSubject("admin.orders").build());
    assertThat(there)
        .returns(5L, SubjectDescription::getLastId)
        .returns(3L, SubjectDescription::getFirstId)
        .returns(3L, SubjectDescription::getMessages);
    assertThat(
            admin
                .listSubjects(ListSubjectsRequest.newBuilder().setPrefix("admin.").build())
                .getSubjectsList()
                .stream()
                .map(SubjectDescription::getSubject))
        .containsExactly("admin.orders");
    assertThat(Rejection.of(() -> fetch(outside, "admin.orders", 1)).reason())
        .isEqualTo("MESSAGE_REMOVED");
    Awaitility.await("the limit is known there")
        .atMost(TIMEOUT)
        .untilAsserted(() ->
            assertThat(Rejection.of(() -> outside.publish("admin.orders", "too long")).reason())
                .isEqualTo("BODY_TOO_LARGE"));
    admin.deleteSubject(DeleteSubjectRequest.newBuilder().setSubject("admin.orders").build());
    assertThat(
            Rejection.of(() ->
                    admin.describeSubject(
                        DescribeSubjectRequest.newBuilder().setSubject("admin.orders").build()))
                .reason())
        .isEqualTo("SUBJECT_NOT_FOUND");
  }

  @Test
  void killingReplicasInTurnUnderLoadLosesNoMessages(LocalCluster cluster, TestReporter reporter)
      throws InterruptedException {
    try (Load load = Load.start(LoadPlan.mixed("outside"), cluster.clients(), 3)) {
      load.awaitAcknowledged(100, WAIT_LIMIT);

      // Kill the leader first, then the other replicas. Node 4 reads from one of these replicas.
      for (int round = 0; round < KILLED; round++) {
        int killed = round == 0 ? cluster.killLeader(0) : killReplica(cluster, round);
        load.awaitAcknowledged(100, WAIT_LIMIT);
        assertThat(load.disconnectedSubscribers())
            .as("subscribers that lost their stream with a node that was not killed")
            .noneMatch(name -> name.contains(cluster.node(OUTSIDE).id()));
        cluster.restart(killed);
        load.awaitAcknowledged(100, WAIT_LIMIT);
      }
      FinalChecks.verify(load, reporter);
    }
  }

  private static int killReplica(LocalCluster cluster, int turn) {
    int leader = cluster.leaderOf(0);
    int replica = (leader - 1 + turn) % 3 + 1;
    cluster.node(replica).kill();
    return replica;
  }

  @Test
  void reportsQuorumLossPromptlyAndRecoversAutomatically(LocalCluster cluster) {
    NodeClient outside = cluster.client(OUTSIDE);
    outside.publish("majority", "m1");
    cluster.node(2).kill();
    cluster.node(3).kill();

    for (int i = 0; i < 3; i++) {
      assertThat(
              Rejection.of(() ->
                  outside.broker(Duration.ofSeconds(9)).publish(message("majority", "lost?"))))
          .returns(Status.Code.UNAVAILABLE, Rejection::code)
          .returns("NO_QUORUM", Rejection::reason);
    }
    assertThat(Rejection.of(() -> fetch(outside, "majority", 99)).code())
        .isEqualTo(Status.Code.UNAVAILABLE);
    cluster.node(2).start();
    Awaitility.await("publishing where there is no replica")
        .atMost(TIMEOUT)
        .ignoreExceptions()
        .until(() -> outside.publish("majority", "there") > 1);
  }

  private static String fetch(NodeClient node, String subject, long id) {
    return node.broker(TIMEOUT)
        .fetch(FetchRequest.newBuilder().setSubject(subject).setId(id).build())
        .getBody()
        .toStringUtf8();
  }

  private static Inbox<MessageResponse> subscribe(NodeClient node, SubscribeRequest request) {
    return Inbox.open(node, BrokerGrpc.getSubscribeMethod(), request);
  }

  /** Returns the IDs of the next messages, and skips frames without a message. */
  private static List<Long> ids(Inbox<MessageResponse> inbox, int count)
      throws InterruptedException {
    List<Long> ids = new ArrayList<>();
    while (ids.size() < count) {
      MessageResponse next = inbox.take();
      if (next.getId() > 0 && !next.getSubject().isEmpty()) {
        ids.add(next.getId());
      }
    }
    return ids;
  }

  private static PublishRequest message(String subject, String body) {
    return PublishRequest.newBuilder()
        .setSubject(subject)
        .setBody(ByteString.copyFromUtf8(body))
        .build();
  }
}

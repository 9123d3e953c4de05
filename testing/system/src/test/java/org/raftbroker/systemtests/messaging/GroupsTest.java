package org.raftbroker.systemtests.messaging;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;
import static org.awaitility.Awaitility.await;
import static org.raftbroker.proto.Settlement.Action.ACK;
import static org.raftbroker.proto.Settlement.Action.DEAD_LETTER;
import static org.raftbroker.proto.Settlement.Action.RETRY;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.GroupStatus.Idle;
import org.raftbroker.proto.LeasedMessage;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.PullRequest;
import org.raftbroker.proto.SettleRequest;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.CreateGroupRequest;
import org.raftbroker.proto.admin.CreateSubjectRequest;
import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.proto.admin.DeadLetterRequest;
import org.raftbroker.proto.admin.DeleteGroupRequest;
import org.raftbroker.proto.admin.DeleteSubjectRequest;
import org.raftbroker.proto.admin.DescribeGroupRequest;
import org.raftbroker.proto.admin.DescribeSubjectRequest;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.GroupStart;
import org.raftbroker.proto.admin.ListDeadLettersRequest;
import org.raftbroker.proto.admin.ListDeadLettersResponse;
import org.raftbroker.proto.admin.SeekGroupRequest;
import org.raftbroker.proto.admin.SubjectId;
import org.raftbroker.proto.admin.UpdateGroupRequest;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.Inbox;
import org.raftbroker.systemtests.support.Receiver;
import org.raftbroker.systemtests.support.Rejection;
import org.raftbroker.systemtests.support.SharedCluster;

/** Tests groups and patterns across three shards, using only the public API. */
@Tag("system")
@SharedCluster.Usual
class GroupsTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  @Test
  void singleSlotWorkerConsumesFromAllShards(LocalCluster cluster) throws InterruptedException {
    Receiver.create(cluster.client(1), "slot", subjects("slot.>"));
    for (int i = 0; i < 24; i++) {
      cluster.client(1).publish("slot." + i % 12, "m");
    }
    assertThat(describe(cluster, "slot").getBacklog()).isEqualTo(24);

    Map<String, List<Long>> ids = new HashMap<>();
    try (Receiver worker = new Receiver(cluster.client(2), "slot", 1)) {
      for (int i = 0; i < 24; i++) {
        LeasedMessage next = worker.next();
        if (i == 0) {
          worker.awaitIdle(Idle.WORKER_BUSY);
        }
        ids.computeIfAbsent(next.getMessage().getSubject(), subject -> new ArrayList<>())
            .add(next.getMessage().getId());
        assertThat(worker.settle(cluster.client(1 + i % 3), next, ACK)).isEmpty();
      }
      worker.awaitIdle(Idle.NOTHING_NEW);
    }

    assertThat(ids.values()).hasSize(12).containsOnly(List.of(1L, 2L));
    assertThat(describe(cluster, "slot").getBacklog()).isZero();
  }

  @Test
  void aDeadLetterOutlivesItsMessageAndIsResentOnce(LocalCluster cluster)
      throws InterruptedException {
    NodeClient node = cluster.client(3);
    Receiver.create(node, "letters", subjects("letters.>"));
    ByteString large = ByteString.copyFrom(new byte[4 << 20]);
    var _ =
        node.broker(TIMEOUT)
            .publish(
                PublishRequest.newBuilder()
                    .setSubject("letters.a")
                    .setBody(large)
                    .putHeaders("k", "v")
                    .build());
    DeadLetterRequest letter =
        DeadLetterRequest.newBuilder().setGroup("letters").setSubject("letters.a").setId(1).build();

    try (Receiver worker = new Receiver(cluster.client(2), "letters", 1)) {
      worker.settle(node, worker.next(), DEAD_LETTER);
      assertThat(
              admin(cluster)
                  .deleteSubject(DeleteSubjectRequest.newBuilder().setSubject("letters.a").build())
                  .getNextId())
          .isEqualTo(2);
      for (String subject : List.of("letters.d", "letters.b", "letters.c")) {
        node.publish(subject, "m");
        worker.settle(node, worker.next(), DEAD_LETTER);
      }
      ListDeadLettersRequest.Builder list =
          ListDeadLettersRequest.newBuilder().setGroup("letters").setPageSize(3);
      ListDeadLettersResponse page = admin(cluster).listDeadLetters(list.build());
      assertThat(page.getDeadLettersList())
          .map(DeadLetter::getSubject)
          .containsExactly("letters.a", "letters.b", "letters.c");
      assertThat(
              admin(cluster)
                  .listDeadLetters(list.setPageToken(page.getNextPageToken()).build())
                  .getDeadLettersList())
          .map(DeadLetter::getSubject, DeadLetter::getReason, DeadLetter::getWorker)
          .containsExactly(tuple("letters.d", "because", "taker"));
      assertThat(admin(cluster).readDeadLetter(letter).getBody().size()).isEqualTo(large.size());

      assertThat(admin(cluster).resendDeadLetter(letter).getId()).isEqualTo(2);

      MessageResponse resent = worker.next().getMessage();
      assertThat(List.of(resent.getId(), resent.getBody().size(), resent.getHeadersMap()))
          .containsExactly(2L, large.size(), Map.of("k", "v", "raftbroker-resent-from", "1"));
    }
    assertThat(Rejection.of(() -> admin(cluster).resendDeadLetter(letter)).reason())
        .isEqualTo("DEAD_LETTER_NOT_FOUND");
    assertThat(describe(cluster, "letters").getDeadLetters()).isEqualTo(3);
  }

  @Test
  void pausesSeeksAndDeletesAGroup(LocalCluster cluster) throws InterruptedException {
    NodeClient node = cluster.client(1);
    node.publish("moved", "old");
    long oldMillis =
        node.broker(TIMEOUT)
            .fetch(FetchRequest.newBuilder().setSubject("moved").setId(1).build())
            .getPublishedAtMillis();
    await().until(() -> System.currentTimeMillis() > oldMillis + 1);
    var _ =
        admin(cluster)
            .createGroup(
                CreateGroupRequest.newBuilder()
                    .setName("moved")
                    .setSettings(subjects("moved").setPaused(true))
                    .setStart(GroupStart.newBuilder().setNow(true))
                    .build());
    node.publish("moved", "new");

    try (Receiver worker = new Receiver(cluster.client(2), "moved", 1)) {
      worker.awaitIdle(Idle.PAUSED);
      assertThat(
              admin(cluster)
                  .updateGroup(
                      UpdateGroupRequest.newBuilder()
                          .setName("moved")
                          .setSettings(GroupSettings.newBuilder().setPaused(false))
                          .build())
                  .getSettings()
                  .getPaused())
          .isFalse();
      LeasedMessage beforeSeek = worker.next();
      assertThat(beforeSeek.getMessage().getId()).isEqualTo(2);

      assertThat(
              admin(cluster)
                  .seekGroup(
                      SeekGroupRequest.newBuilder()
                          .setName("moved")
                          .setStart(GroupStart.newBuilder().setTimeMillis(oldMillis))
                          .build())
                  .getBacklog())
          .isEqualTo(2);

      assertThat(worker.next().getMessage().getId()).isEqualTo(1);
      assertThat(worker.settle(node, beforeSeek, ACK)).isEqualTo("LEASE_LOST");
    }
    assertThat(
            Receiver.create(node, "moved", subjects("moved").setMaxBatchSize(2))
                .getSettings()
                .getMaxBatchSize())
        .as("an existing group stays as it is")
        .isEqualTo(1);
    assertThat(
            Rejection.of(() -> Receiver.create(node, "moved", subjects("moved").setUnordered(true)))
                .reason())
        .isEqualTo("GROUP_EXISTS");
    assertThat(admin(cluster).deleteGroup(DeleteGroupRequest.newBuilder().setName("moved").build()))
        .isNotNull();
    assertThat(Rejection.of(() -> describe(cluster, "moved")).reason())
        .isEqualTo("GROUP_NOT_FOUND");
  }

  @Test
  @Tag("slow")
  void leasesAttemptsAndDelaysSurviveLeaderFailover(LocalCluster cluster)
      throws InterruptedException {
    NodeClient any = cluster.client(1);
    Receiver.create(
        any, "election", subjects("election.>").setLeaseMillis(300_000).setRetryMinMillis(1));
    List<String> names =
        IntStream.range(0, 20)
            .mapToObj(i -> "election." + i)
            .filter(name ->
                admin(cluster)
                        .createSubject(CreateSubjectRequest.newBuilder().setSubject(name).build())
                        .getShard()
                    == 0)
            .toList();
    int leader = cluster.leaderOf(0);
    NodeClient survivor = cluster.client(1 + leader % 3);
    try (Receiver worker = new Receiver(survivor, "election", 2)) {
      survivor.publish(names.get(0), "held");
      worker.settle(survivor, worker.next(), RETRY);
      LeasedMessage held = worker.next();
      var _ =
          survivor
              .broker(TIMEOUT)
              .publish(
                  PublishRequest.newBuilder()
                      .setSubject(names.get(1))
                      .setDeliverAfterMillis(9_000)
                      .build());

      cluster.node(leader).kill();

      MessageResponse delayed = worker.next().getMessage();
      assertThat(delayed.getSubject())
          .as("the held message did not return")
          .isEqualTo(names.get(1));
      assertThat(System.currentTimeMillis())
          .isGreaterThanOrEqualTo(delayed.getPublishedAtMillis() + 9_000);
      assertThat(List.of(held.getLease().getAttempt(), held.getLastFailure()))
          .containsExactly(2, "because");
      assertThat(worker.settle(survivor, held, ACK)).isEmpty();
    }
  }

  @Test
  void patternSubscriptionResumesOnAnotherNode(LocalCluster cluster) throws InterruptedException {
    SubscribeRequest.Builder request =
        SubscribeRequest.newBuilder().setSubject("wild.*").setProgress(true);
    cluster.client(1).publish("wild.old", "before the subscription");
    Set<String> received = new HashSet<>();
    try (Inbox<MessageResponse> first =
        Inbox.open(cluster.client(1), BrokerGrpc.getSubscribeMethod(), request.build())) {
      assertThat(first.take().hasProgress()).isTrue();
      for (int i = 0; i < 30; i++) {
        cluster.client(2).publish("wild." + i % 10, "m");
        cluster.client(2).publish("wild.too.deep", "m");
      }
      request.setFromPosition(read(first, 11, received).getPosition());
    }

    try (Inbox<MessageResponse> second =
        Inbox.open(cluster.client(3), BrokerGrpc.getSubscribeMethod(), request.build())) {
      assertThat(read(second, 19, received).getPosition().size()).isLessThanOrEqualTo(3 * 24);
      assertThat(
              cluster
                  .client(1)
                  .broker(TIMEOUT)
                  .broadcast(PublishRequest.newBuilder().setSubject("wild.now").build())
                  .getReached())
          .isPositive();
      assertThat(read(second, 1, new HashSet<>()).getSubject()).isEqualTo("wild.now");
    }
    assertThat(received).allMatch(name -> name.matches("wild\\.\\d#[123]"));
  }

  /** Regression test: the shard that the node itself led served almost every call. */
  @Test
  @Tag("slow")
  void pullServesAllShardsInTurn(LocalCluster cluster) {
    NodeClient node = cluster.client(1);
    Receiver.create(node, "turns", subjects("turns.>"));
    IntStream.range(0, 180).forEach(i -> node.publish("turns." + i, "m"));
    var pull =
        PullRequest.newBuilder().setGroup("turns").setMaxMessages(1).setWaitMillis(10_000).build();

    Map<Integer, Integer> byShard = new HashMap<>();
    for (int i = 0; i < 60; i++) {
      String subject =
          node.broker(TIMEOUT).pull(pull).getBatches(0).getMessages(0).getLease().getSubject();
      var describe = DescribeSubjectRequest.newBuilder().setSubject(subject).build();
      byShard.merge(admin(cluster).describeSubject(describe).getShard(), 1, Integer::sum);
    }

    assertThat(byShard.values()).hasSize(3).allMatch(count -> count >= 12);
  }

  private static MessageResponse read(
      Inbox<MessageResponse> inbox, int messages, Set<String> received)
      throws InterruptedException {
    MessageResponse message = MessageResponse.getDefaultInstance();
    for (int wanted = received.size() + messages; received.size() < wanted; ) {
      message = inbox.take();
      if (!message.hasProgress()) {
        assertThat(
                message.getId() <= 1
                    || received.contains(message.getSubject() + "#" + message.getPreviousId()))
            .isTrue();
        assertThat(received.add(message.getSubject() + "#" + message.getId())).isTrue();
      }
    }
    return message;
  }

  @Test
  void onlyOneOfConcurrentConditionalPublishesSucceeds(LocalCluster cluster) {
    PublishRequest first =
        PublishRequest.newBuilder().setSubject("lock").setExpectedLastId(0).build();

    List<PublishResult> results =
        IntStream.range(0, 9)
            .parallel()
            .mapToObj(i ->
                cluster
                    .client(1 + i % 3)
                    .broker(TIMEOUT)
                    .publishBatch(PublishBatchRequest.newBuilder().addMessages(first).build())
                    .getResults(0))
            .toList();

    assertThat(results).map(PublishResult::getId).containsOnlyOnce(1L).containsOnly(0L, 1L);
    assertThat(Rejection.of(() -> cluster.client(1).broker(TIMEOUT).publish(first)).toString())
        .contains("FAILED_PRECONDITION/UNEXPECTED_LAST_ID", "is 1");
  }

  @Test
  void rejectsInvalidRequestsWithAHint(LocalCluster cluster) {
    NodeClient node = cluster.client(1);
    Receiver.create(node, "strict", subjects("strict.>"));
    Function<Worker.Builder, Rejection> receive =
        worker -> Rejection.of(() -> node.broker(TIMEOUT).receive(worker.build()).next());

    assertThat(
            List.of(
                Rejection.of(() -> Receiver.create(node, "a b", subjects("a"))),
                Rejection.of(() -> Receiver.create(node, "g", GroupSettings.newBuilder())),
                Rejection.of(
                    () -> Receiver.create(node, "g", subjects("a").setMaxBatchSize(1_001))),
                Rejection.of(() ->
                    Receiver.create(
                        node, "g", subjects("a").setUnordered(true).setStopOnDeadLetter(true))),
                Rejection.of(() ->
                    admin(cluster)
                        .updateGroup(
                            UpdateGroupRequest.newBuilder()
                                .setName("strict")
                                .setSettings(subjects(">"))
                                .build())),
                Rejection.of(() ->
                    admin(cluster)
                        .seekGroup(SeekGroupRequest.newBuilder().setName("strict").build())),
                Rejection.of(() ->
                    admin(cluster)
                        .seekGroup(
                            SeekGroupRequest.newBuilder()
                                .setName("strict")
                                .setMessage(SubjectId.newBuilder().setSubject("other").setId(1))
                                .build()))))
        .allSatisfy(rejection ->
            assertThat(rejection.toString())
                .startsWith("INVALID_ARGUMENT/GROUP_INVALID")
                .contains("; "));
    assertThat(receive.apply(Worker.newBuilder().setGroup("missing")).toString())
        .contains("GROUP_NOT_FOUND", "groups create");
    assertThat(receive.apply(Worker.newBuilder().setGroup("strict").setConcurrency(-1)).reason())
        .isEqualTo("WORKER_INVALID");
    assertThat(
            Rejection.of(() ->
                    node.broker(TIMEOUT)
                        .settle(
                            SettleRequest.newBuilder()
                                .setGroup("strict")
                                .addSettlements(Settlement.newBuilder().setAction(ACK))
                                .build()))
                .reason())
        .isEqualTo("SETTLEMENT_INVALID");
  }

  private static GroupSettings.Builder subjects(String pattern) {
    return GroupSettings.newBuilder().addSubjects(pattern);
  }

  private static AdminGrpc.AdminBlockingStub admin(LocalCluster cluster) {
    return cluster.client(1).admin(TIMEOUT);
  }

  private static GroupDescription describe(LocalCluster cluster, String group) {
    return admin(cluster).describeGroup(DescribeGroupRequest.newBuilder().setName(group).build());
  }
}

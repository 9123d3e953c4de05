package org.raftbroker.systemtests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import io.grpc.Status.Code;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.awaitility.Awaitility;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.Delivery;
import org.raftbroker.client.Groups;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.Subscription;
import org.raftbroker.client.SubscriptionListener;
import org.raftbroker.client.SubscriptionOptions;
import org.raftbroker.client.Worker;
import org.raftbroker.client.WorkerListener;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.proto.admin.DescribeSubjectRequest;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.GroupStart;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.SharedCluster;

/** Tests the Java client during node failures. */
@Tag("system")
@SharedCluster.Usual
@Tag("slow")
class JavaClientTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final int MESSAGES = 30_000;

  @Test
  void publisherAndSubscriptionSurviveNodeFailures(LocalCluster cluster) throws Exception {
    List<String> breaks = Collections.synchronizedList(new ArrayList<>());
    try (BrokerClient client = client(cluster);
        Subscription subscription =
            client.subscribe(
                SubscriptionOptions.of("java.many")
                    .startingAt(StartAt.earliest())
                    .listenedToBy(noting(breaks)))) {
      CompletableFuture<List<String>> received =
          CompletableFuture.supplyAsync(
              () -> take(subscription, MESSAGES), Thread.ofPlatform().daemon()::start);

      List<CompletableFuture<Long>> ids = new ArrayList<>();
      try (Publisher publisher = client.publisher()) {
        for (int i = 1; i <= MESSAGES; i++) {
          ids.add(publisher.publish("java.many", body("message " + i)));
          if (i == MESSAGES / 3) {
            publisher.flush();
            cluster.node(1).kill(); // serves both the publisher and the subscription
          }
          if (i == MESSAGES * 2 / 3) {
            cluster.restart(1);
            cluster.killLeader(0);
          }
        }
      }

      // IDs follow call order without duplicates, because the publisher resent only in-flight
      // messages.
      assertThat(ids.stream().map(CompletableFuture::join))
          .isEqualTo(LongStream.rangeClosed(1, MESSAGES).boxed().toList());
      assertThat(get(received))
          .isEqualTo(
              IntStream.rangeClosed(1, MESSAGES).mapToObj(i -> i + " message " + i).toList());
      assertThat(breaks).as("breaks of the subscription").isNotEmpty();
    }
  }

  /** Regression test: unawaited publishes overtook each other, and closing cancelled them. */
  @Test
  void unawaitedPublishesAreStoredInOrderAcrossALeaderKill(LocalCluster cluster) throws Exception {
    List<CompletableFuture<Long>> ids = new ArrayList<>();
    try (BrokerClient client = client(cluster)) {
      ids.add(client.publish("java.unawaited", body("first")));
      get(ids.get(0));
      int leader = cluster.leaderOf(get(client.subjects().describe("java.unawaited")).getShard());

      while (ids.size() < 10_000) {
        ids.add(client.publish("java.unawaited", body("next")));
        if (ids.size() == 5_000) {
          cluster.node(leader).kill();
        }
      }
    }

    assertThat(ids.stream().map(id -> id.getNow(0L)))
        .isEqualTo(LongStream.rangeClosed(1, 10_000).boxed().toList());
  }

  @Test
  void administersAGroupAndReportsEachSettlement(LocalCluster cluster) throws Exception {
    BlockingQueue<String> results = new LinkedBlockingQueue<>();
    WorkerListener listener =
        new WorkerListener() {
          @Override
          public void settled(
              Settlement sent, @Nullable BrokerClientException rejection, boolean repeated) {
            results.add(
                sent.getAction()
                    + " "
                    + sent.getLease().getId()
                    + " "
                    + rejection
                    + " "
                    + repeated);
          }
        };
    Callable<String> next = () -> results.poll(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
    try (BrokerClient client = client(cluster)) {
      Groups groups = client.groups();
      groups.create("java", GroupSettings.newBuilder().addSubjects("java.work").build()).join();
      client.publish("java.work", body("poison")).join();
      Worker worker =
          client.consume(
              WorkerOptions.of("java").listenedToBy(listener),
              delivery -> delivery.deadLetter("no"));

      assertThat(next.call()).isEqualTo("DEAD_LETTER 1 null false");
      assertThat(groups.readDeadLetter("java", "java.work", 1).join().getBody())
          .isEqualTo(body("poison"));
      assertThat(groups.resendDeadLetter("java", "java.work", 1).join()).isEqualTo(2);
      assertThat(next.call()).isEqualTo("DEAD_LETTER 2 null false");
      assertThat(groups.deadLetters("java")).map(DeadLetter::getId).containsExactly(2L);
      groups.dropDeadLetter("java", "java.work", 2).join();
      assertThat(groups.deadLetters("java")).isEmpty();
      groups.seek("java", "java.work", 1).join();
      assertThat(next.call()).isEqualTo("DEAD_LETTER 1 null false");
      groups.seek("java", GroupStart.newBuilder().setEarliest(true).build()).join();
      assertThat(next.call()).isEqualTo("DEAD_LETTER 1 null false");

      worker.drain();
      worker.await();
      groups.pause("java").join();
      assertThat(groups.list().filter(group -> group.getSettings().getPaused()))
          .map(GroupDescription::getName)
          .contains("java");
      groups.delete("java").join();
    }
  }

  @Test
  void leaseRenewalSurvivesALeaderElection(LocalCluster cluster) throws Exception {
    cluster.client(1).publish("java.lease", "slow");
    var subject = DescribeSubjectRequest.newBuilder().setSubject("java.lease").build();
    int leader =
        cluster.leaderOf(cluster.client(1).admin(TIMEOUT).describeSubject(subject).getShard());
    String follower = "127.0.0.1:" + cluster.node(leader % 3 + 1).place().grpcPort();
    BlockingQueue<Delivery> deliveries = new LinkedBlockingQueue<>();
    try (BrokerClient client = BrokerClient.connect(follower)) {
      var settings = GroupSettings.newBuilder().addSubjects("java.lease").setUnordered(true);
      client.groups().create("lease", settings.setLeaseMillis(1000).build()).join();
      client.consume(
          WorkerOptions.of("lease").withConcurrency(3),
          delivery -> {
            deliveries.add(delivery);
            Thread.sleep(TIMEOUT.toMillis()); // until the worker interrupts the handler
          });
      Delivery slow =
          Objects.requireNonNull(deliveries.poll(TIMEOUT.toSeconds(), TimeUnit.SECONDS));

      cluster.node(leader).kill();
      client.publish("java.lease", body("after the election")).join();

      assertThat(deliveries.poll(TIMEOUT.toSeconds(), TimeUnit.SECONDS))
          .hasToString("subject=java.lease id=2 attempt=1");
      Awaitility.await().during(Duration.ofSeconds(2)).atMost(TIMEOUT).until(() -> !slow.isLost());
      client.groups().delete("lease").join();
    }
  }

  @Test
  void callsFailOverToAnotherNode(LocalCluster cluster) throws Exception {
    try (BrokerClient client = client(cluster)) {
      long first = get(client.publish("java.one", body("first")));

      cluster.node(1).kill();

      long second = get(client.publish("java.one", body("second")));
      assertThat(second).isEqualTo(first + 1);
      assertThat(get(client.fetch("java.one", first)).getBody()).isEqualTo(body("first"));
      assertThat(get(client.reserve("java.one", 10))).isEqualTo(second + 10);
    }
  }

  @Test
  void failsOverFromAPausedNodeAfterTheAttemptTimeout(LocalCluster cluster) throws Exception {
    try (BrokerClient client =
            BrokerClient.builder(addresses(cluster)).attemptTimeout(Duration.ofSeconds(2)).build();
        Publisher publisher = client.publisher()) {
      get(publisher.publish("java.paused", body("first")));

      cluster.node(1).pause();

      assertThat(get(publisher.publish("java.paused", body("second")))).isEqualTo(2);
      assertThat(get(client.fetch("java.paused", 2)).getBody()).isEqualTo(body("second"));
    }
  }

  @Test
  void errorsIncludeTheirReason(LocalCluster cluster) throws Exception {
    try (BrokerClient client = client(cluster);
        Publisher publisher = client.publisher()) {
      assertRejected(client.publish("no good", body("")), Code.INVALID_ARGUMENT, "SUBJECT_INVALID");
      assertRejected(
          publisher.publish("no good", body("")), Code.INVALID_ARGUMENT, "SUBJECT_INVALID");
      assertRejected(client.fetch("java.refused", 1), Code.NOT_FOUND, "ID_NOT_PUBLISHED");
      assertThatThrownBy(() -> client.subscribe("no good", StartAt.earliest()))
          .isInstanceOfSatisfying(
              BrokerClientException.class,
              e -> assertThat(e.reason()).isEqualTo("SUBJECT_INVALID"));
      // The stream continues after a rejected message.
      assertThat(get(publisher.publish("java.refused", body("good")))).isEqualTo(1);
    }
  }

  @Test
  void closingASubscriptionUnblocksItsReader(LocalCluster cluster) throws Exception {
    try (BrokerClient client = client(cluster)) {
      Subscription subscription = client.subscribe("java.closed", StartAt.newMessages());
      CompletableFuture<List<String>> waiting =
          CompletableFuture.supplyAsync(
              () -> take(subscription, 1), Thread.ofPlatform().daemon()::start);

      subscription.close();

      assertThatThrownBy(() -> get(waiting))
          .cause()
          .hasMessageContaining("the subscription is closed");
    }
  }

  @Test
  void closingTheClientFailsInFlightCalls(LocalCluster cluster) throws Exception {
    BrokerClient client = client(cluster);
    Publisher publisher = client.publisher();
    get(publisher.publish("java.ended", body("first")));
    IntStream.rangeClosed(1, cluster.size()).forEach(n -> cluster.node(n).pause());
    CompletableFuture<Long> inFlight = publisher.publish("java.ended", body("second"));
    CompletableFuture<MessageResponse> unread = client.fetch("java.ended", 1);

    assertThatThrownBy(client::close).hasMessageStartingWith("1 of the publisher's messages");

    assertThatThrownBy(() -> get(inFlight)).cause().isInstanceOf(BrokerClientException.class);
    assertThatThrownBy(() -> get(unread)).cause().isInstanceOf(BrokerClientException.class);
    publisher.close();
  }

  private static void assertRejected(CompletableFuture<?> call, Code code, String reason) {
    assertThatThrownBy(() -> get(call))
        .cause()
        .isInstanceOfSatisfying(
            BrokerClientException.class,
            e -> {
              assertThat(e.code()).isEqualTo(code);
              assertThat(e.reason()).isEqualTo(reason);
            });
  }

  private static List<String> take(Subscription subscription, int count) {
    List<String> taken = new ArrayList<>();
    try {
      while (taken.size() < count) {
        MessageResponse message = subscription.next();
        taken.add(message.getId() + " " + message.getBody().toStringUtf8());
      }
    } catch (InterruptedException e) {
      throw new CompletionException(e);
    }
    return taken;
  }

  private static SubscriptionListener noting(List<String> breaks) {
    return new SubscriptionListener() {
      @Override
      public void lost(String node, BrokerClientException why) {
        breaks.add("lost " + node + ": " + why.getMessage());
      }

      @Override
      public void resumed(String node, long fromId) {
        breaks.add("resumed at " + node + " from " + fromId);
      }
    };
  }

  private static <T> T get(CompletableFuture<T> future)
      throws InterruptedException, ExecutionException, TimeoutException {
    return future.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
  }

  private static ByteString body(String text) {
    return ByteString.copyFromUtf8(text);
  }

  private static BrokerClient client(LocalCluster cluster) {
    return BrokerClient.connect(addresses(cluster));
  }

  private static String[] addresses(LocalCluster cluster) {
    return IntStream.rangeClosed(1, cluster.size())
        .mapToObj(n -> cluster.node(n).place())
        .map(place -> place.clientHost() + ":" + place.grpcPort())
        .toArray(String[]::new);
  }
}

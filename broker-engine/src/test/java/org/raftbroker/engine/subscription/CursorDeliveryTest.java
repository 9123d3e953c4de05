package org.raftbroker.engine.subscription;

import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.engine.subscription.ReceivingClient.TIMEOUT;
import static org.raftbroker.engine.subscription.ReceivingClient.awaitUntil;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.engine.TestShard;
import org.raftbroker.engine.subscription.ReceivingClient.Progressed;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessage.Content;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.command.Command;
import org.raftbroker.time.SystemScheduler;

@Timeout(120)
final class CursorDeliveryTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final Subject INVOICES = new Subject("invoices");
  private static final int KIB = 1024;

  @TempDir private Path directory;

  private final AtomicLong nowMillis = new AtomicLong(1_000_000);
  private final AtomicLong delivered = new AtomicLong();
  private final EventLoop loop = new EventLoop();
  private TestShard replica;
  private CursorDelivery delivery;

  @BeforeEach
  void start() {
    InstantSource clock = () -> Instant.ofEpochMilli(nowMillis.get());
    replica = new TestShard(directory, 0, clock);
    delivery = delivery(DeliveryConfig.DEFAULT, clock);
  }

  @AfterEach
  void stop() {
    delivery.close();
    replica.close();
    loop.close();
  }

  @Test
  void newSubscriptionReceivesOnlyLaterMessages() {
    publish(ORDERS, 3);

    ReceivingClient client =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.New());
    publish(ORDERS, 2);

    client.awaitReceived(2);
    assertThat(client.ids()).containsExactly(4, 5);
  }

  @Test
  void startingFromEarliestDeliversAllMessages() {
    publish(ORDERS, 1000);

    ReceivingClient client =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.Earliest());
    client.awaitReceived(1000);
    publish(ORDERS, 10);

    client.awaitReceived(1010);
    assertThat(client.ids()).isEqualTo(ids(1, 1010));
  }

  /**
   * Regression test: archive reads occupied all read threads, which blocked reads from the local
   * store.
   */
  @Test
  void subscriptionsWaitingForTheArchiveDoNotBlockOthers() {
    publish(ORDERS, 5);
    publish(INVOICES, 5);
    replica.hangingSubjects.add(ORDERS);
    for (int i = 0; i < 20; i++) {
      ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.Earliest());
    }

    ReceivingClient client =
        ReceivingClient.fast(loop).subscribe(delivery, INVOICES, new Start.Earliest());

    client.awaitReceived(5);
  }

  @ParameterizedTest
  @ValueSource(ints = {5, 15})
  void continuesAtTheStoredOrLiveMessageThatFoundNoMemory(int id) {
    publish(ORDERS, 10);
    ReceivingClient client =
        ReceivingClient.fast(loop)
            .withoutRoomFor(id)
            .subscribe(delivery, ORDERS, new Start.Earliest());
    client.awaitReceived(Math.min(10, id - 1));
    publish(ORDERS, 10);
    client.awaitReceived(id - 1);

    client.allow(ReceivingClient.ALL);

    ReceivingClient.awaitUntil(() -> client.lastId() == 20);
    assertThat(client.ids()).isEqualTo(ids(1, 20));
  }

  @Test
  void readEndsAtTheHeadOfItsStartEvenIfThatIdIsReserved() {
    publish(ORDERS, 3);
    replica.apply(Command.reserveIds(ORDERS, 2));
    var reader = new ReceivingClient(loop, 1).read(delivery, ORDERS, new Start.Earliest());
    publish(ORDERS, 3);

    reader.allow(ReceivingClient.ALL);

    reader.awaitComplete();
    assertThat(reader.ids()).containsExactly(1, 2, 3);
    assertThat(reader.progress())
        .isEqualTo(reader.caughtUp())
        .containsExactly(new Progressed(5, 3, 3));
    assertThat(delivery.subscribedSubjects()).isZero();
  }

  /** Regression test: the read ended normally, without the removed messages. */
  @ParameterizedTest
  @CsvSource({"3, 2, 3", "5, 2, 5"})
  void readFailsIfMessagesAreRemovedAheadOfIt(long purgedId, String fromId, String toId) {
    publish(ORDERS, 5);
    var reader =
        ReceivingClient.fast(loop)
            .withoutRoomFor(2)
            .read(delivery, ORDERS, new Start.Earliest(), false);
    reader.awaitReceived(1);

    replica.apply(Command.purgeSubject(ORDERS, purgedId));
    reader.allow(ReceivingClient.ALL);

    assertThat(reader.awaitEnd().reason()).isEqualTo(Reason.MESSAGE_REMOVED);
    assertThat(reader.awaitEnd().metadata()).isEqualTo(Map.of("fromId", fromId, "toId", toId));
    assertThat(reader.ids()).containsExactly(1);
  }

  @Test
  void readAcceptsReservedIdsAndRemovalsBeforeItsStart() {
    publish(ORDERS, 2);
    replica.apply(Command.purgeSubject(ORDERS, 1));
    replica.apply(Command.reserveIds(ORDERS, 2));
    publish(ORDERS, 1);
    replica.apply(Command.reserveIds(ORDERS, 2));

    for (Start start : List.of(new Start.Earliest(), new Start.FromId(2))) {
      var reader = ReceivingClient.fast(loop).read(delivery, ORDERS, start, false);
      reader.awaitComplete();
      assertThat(reader.ids()).containsExactly(2, 5);
    }
    var early = ReceivingClient.fast(loop).read(delivery, ORDERS, new Start.FromId(1), false);
    assertThat(early.awaitEnd().metadata()).containsEntry("toId", "1");
  }

  @Test
  void readIgnoresBroadcastsAndNeedsAQuorum() {
    publish(ORDERS, 3);
    new ReceivingClient(loop, 2).read(delivery, ORDERS, new Start.FromId(9)).awaitComplete();
    var reader =
        ReceivingClient.fast(loop).withoutRoomFor(2).read(delivery, ORDERS, new Start.Earliest());
    assertThat(delivery.broadcast(ORDERS, new byte[0]).join()).isZero();
    reader.cancel();

    replica.loseMajority();

    assertThat(reasonOf(delivery.read(ORDERS, new Start.Earliest(), false, reader)))
        .isEqualTo(Reason.NO_QUORUM);
  }

  @Test
  void readFailsIfItCannotMoveItsEndToAReplacement() {
    publish(ORDERS, 1);
    var reader = new ReceivingClient(loop, 0).read(delivery, ORDERS, new Start.Earliest());
    replica.apply(Command.purgeSubject(ORDERS, 1));
    publish(ORDERS, 1);
    replica.loseMajority();

    reader.allow(ReceivingClient.ALL);

    assertThat(reader.awaitEnd().reason()).isEqualTo(Reason.NO_QUORUM);
    assertThat(reader.progress()).isEmpty();
  }

  @Test
  void subscriptionWithoutAQuorumDeliversButDoesNotSayThatItHasCaughtUp() {
    publish(ORDERS, 3);
    replica.loseMajority();

    var client = ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.Earliest(), true);

    ReceivingClient.awaitUntil(() -> !client.progress().isEmpty());
    assertThat(client.ids()).containsExactly(1, 2, 3);
    assertThat(client.caughtUp()).isEmpty();
  }

  @Test
  void subscriptionThatOvertakesItsTargetCatchesUpAfterTheAppend() {
    publish(ORDERS, 1);
    CompletableFuture<Boolean> overtaken = new CompletableFuture<>();
    replica.currentBounds = overtaken;
    var client =
        new ReceivingClient(loop, 3).subscribe(delivery, ORDERS, new Start.Earliest(), true);
    ReceivingClient.awaitUntil(() -> overtaken.getNumberOfDependents() > 0);
    var rest = Collections.nCopies(3, new Content(ByteString.EMPTY, Map.of()));
    replica.shard.publish(List.of(message(ORDERS, 0).followedBy(rest))).join();
    client.awaitReceived(3);

    overtaken.complete(true);
    client.allow(ReceivingClient.ALL);

    ReceivingClient.awaitUntil(() -> !client.caughtUp().isEmpty());
    assertThat(client.caughtUp()).containsExactly(new Progressed(5, 5, 5));
  }

  @Test
  void subscriptionStartsAtRequestedId() {
    publish(ORDERS, 10);

    ReceivingClient client =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.FromId(8));

    client.awaitReceived(3);
    assertThat(client.ids()).containsExactly(8, 9, 10);
  }

  @Test
  void waitsForStartIdThatIsBeyondHead() {
    publish(ORDERS, 3);

    ReceivingClient client =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.FromId(6));
    publish(ORDERS, 1);
    publish(ORDERS, 3);

    client.awaitReceived(2);
    assertThat(client.ids()).containsExactly(6, 7);
  }

  @Test
  void startsAtFirstMessageAtOrAfterRequestedTime() {
    publish(ORDERS, 2);
    nowMillis.addAndGet(1000);
    publish(ORDERS, 2);

    ReceivingClient client =
        ReceivingClient.fast(loop)
            .subscribe(delivery, ORDERS, new Start.FromTime(nowMillis.get() - 999));
    ReceivingClient later =
        ReceivingClient.fast(loop)
            .subscribe(delivery, ORDERS, new Start.FromTime(nowMillis.get() + 1));
    publish(ORDERS, 1);
    nowMillis.addAndGet(1);
    publish(ORDERS, 1);

    client.awaitReceived(4);
    later.awaitReceived(1);
    assertThat(client.ids()).containsExactly(3, 4, 5, 6);
    assertThat(later.ids()).as("from a time that had not come yet").containsExactly(6);
  }

  @Test
  void sendsNothingBeforeTheCallerReceivesTheSubscription() {
    publish(ORDERS, 5);
    var client = ReceivingClient.fast(loop);
    CountDownLatch busy = loop.hold();

    CompletableFuture<Integer> sentBefore =
        delivery
            .subscribe(ORDERS, new Start.Earliest(), true, client)
            .thenApply(subscription -> client.framesOnLoop());
    busy.countDown();

    assertThat(sentBefore.join()).isZero();
    client.awaitReceived(5);
  }

  @Test
  void routesMessagesInOneLogEntryBySubject() {
    ReceivingClient orders =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.New());
    ReceivingClient invoices =
        ReceivingClient.fast(loop).subscribe(delivery, INVOICES, new Start.New());

    replica
        .shard
        .publish(
            List.of(
                message(ORDERS, 10),
                message(new Subject("nobody.listens"), 10),
                message(INVOICES, 10),
                message(ORDERS, 10)))
        .join();

    orders.awaitReceived(2);
    invoices.awaitReceived(1);
    assertThat(orders.ids()).containsExactly(1, 2);
    assertThat(invoices.ids()).containsExactly(1);
  }

  @Test
  void skipsReservedIdsInTailAndStore() {
    publish(ORDERS, 2);
    replica.shard.reserve(ORDERS, 10).join();
    publish(ORDERS, 1);

    ReceivingClient client =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.FromId(4));
    client.awaitReceived(1);
    publish(ORDERS, 1);
    replica.shard.reserve(ORDERS, 5).join();
    publish(ORDERS, 1);
    client.awaitReceived(3);
    replica.shard.reserve(ORDERS, 1).join();
    publish(ORDERS, 1);

    client.awaitReceived(4);
    assertThat(client.ids()).containsExactly(13, 14, 20, 22);
  }

  @Test
  void skipsExpiredMessagesInTailAndStore() {
    var slow = new ReceivingClient(loop, 1).subscribe(delivery, ORDERS, new Start.New());
    publish(ORDERS, 1);
    publishExpiring(ORDERS, 5);
    publish(ORDERS, 1);
    slow.awaitReceived(1);
    nowMillis.addAndGet(5_000);

    slow.allow(1);
    ReceivingClient fromStore =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.Earliest());
    slow.awaitReceived(2);
    fromStore.awaitReceived(2);
    replica.apply(Command.expire(100));
    ReceivingClient afterRemoval =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.Earliest());
    afterRemoval.awaitReceived(2);

    assertThat(slow.ids()).containsExactly(1, 3);
    assertThat(fromStore.ids()).containsExactly(1, 3);
    assertThat(afterRemoval.ids()).containsExactly(1, 3);
  }

  @Test
  void readsMessagesFromStoreIfTooLargeForTailCache() {
    delivery.close();
    delivery = delivery(config(64 * KIB, 64 * KIB, 4 * KIB), InstantSource.system());
    ReceivingClient client =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.New());

    publish(ORDERS, 2);
    replica.shard.publish(List.of(message(ORDERS, 3 * 1024 * KIB))).join();
    publish(ORDERS, 2);

    client.awaitReceived(5);
    assertThat(client.ids()).isEqualTo(ids(1, 5));
    assertThat(delivery.tailBytes()).isLessThanOrEqualTo(64 * KIB);
  }

  @Test
  void stalledSubscriptionsRetainNoMemoryAndLoseNoMessages() {
    delivery.close();
    delivery = delivery(config(256 * KIB, 128 * KIB, 64 * KIB), InstantSource.system());
    List<ReceivingClient> clients = new ArrayList<>();
    for (int i = 0; i < 50; i++) {
      clients.add(new ReceivingClient(loop, 1).subscribe(delivery, ORDERS, new Start.New()));
    }

    for (int i = 0; i < 40; i++) {
      publish(ORDERS, 100);
    }
    for (int second = 1; second <= 20; second++) {
      int received = second;
      clients.forEach(client -> client.awaitReceived(received));
      clients.forEach(client -> client.allow(1));
    }
    clients.forEach(client -> client.awaitReceived(21));

    // With messages of 1 KiB, each of 50 clients is 4 MB behind.
    awaitUntil(() -> delivery.batchesInMemory() == 0);
    assertThat(delivery.tailBytes()).isLessThanOrEqualTo(128 * KIB);
    assertThat(delivery.lag()).isEqualTo(new Lag(4000 - 21, 50 * (4000 - 21)));
    assertThat(delivery.furthestBehind(10))
        .hasSize(10)
        .allSatisfy(status -> {
          assertThat(status.nextId()).isEqualTo(22);
          assertThat(status.headId()).isEqualTo(4000);
          assertThat(status.lag()).isEqualTo(4000 - 21);
          assertThat(status.stalled()).isTrue();
          assertThat(status.client()).isEqualTo("a test");
        });
    clients.forEach(client -> client.allow(ReceivingClient.ALL));
    clients.forEach(client -> client.awaitReceived(4000));
    assertThat(clients).allSatisfy(client -> assertThat(client.ids()).isEqualTo(ids(1, 4000)));
    assertThat(delivery.lag()).isEqualTo(new Lag(0, 0));
    assertThat(delivered.get()).isEqualTo(50 * 4000);
  }

  @Test
  void reportsTheMostLaggingSubscriptionsAndTheirLagTime() {
    publish(ORDERS, 10);
    nowMillis.set(2_000_000);
    ReceivingClient fast =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.Earliest());
    ReceivingClient slow =
        new ReceivingClient(loop, 4).subscribe(delivery, ORDERS, new Start.Earliest());
    ReceivingClient slower =
        new ReceivingClient(loop, 2).subscribe(delivery, ORDERS, new Start.Earliest());
    fast.awaitReceived(10);
    slow.awaitReceived(4);
    slower.awaitReceived(2);
    awaitUntil(() -> delivery.furthestBehind(3).get(2).lag() == 0);
    nowMillis.set(3_000_000);

    List<SubscriptionStatus> furthest = delivery.furthestBehind(3);
    slow.allow(ReceivingClient.ALL);
    slow.awaitReceived(10);

    assertThat(furthest).extracting(SubscriptionStatus::lag).containsExactly(8L, 6L, 0L);
    assertThat(furthest)
        .extracting(SubscriptionStatus::behindSinceMillis)
        .containsExactly(2_000_000L, 2_000_000L, 0L);
    assertThat(furthest).extracting(SubscriptionStatus::startedAtMillis).containsOnly(2_000_000L);
    assertThat(delivery.furthestBehind(1)).extracting(SubscriptionStatus::lag).containsExactly(8L);
    awaitUntil(() -> delivery.furthestBehind(2).get(1).behindSinceMillis() == 0);
  }

  @Test
  void disconnectedSubscriptionResumesFromTheNextId() {
    ReceivingClient before =
        new ReceivingClient(loop, 3).subscribe(delivery, ORDERS, new Start.New());
    publish(ORDERS, 10);
    before.awaitReceived(3);

    before.cancel();
    ReceivingClient after =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.FromId(4));
    publish(ORDERS, 2);

    after.awaitReceived(9);
    assertThat(before.ids()).containsExactly(1, 2, 3);
    assertThat(after.ids()).isEqualTo(ids(4, 12));
  }

  @Test
  void deliversMessageThatRacesWithEndOfSendLoop() {
    ReceivingClient client =
        ReceivingClient.fast(loop)
            .atFirstFlush(() -> publish(ORDERS, 1))
            .subscribe(delivery, ORDERS, new Start.New());

    publish(ORDERS, 1);

    client.awaitReceived(2);
    assertThat(client.ids()).containsExactly(1, 2);
  }

  @Test
  void longSendLoopYieldsToOtherEventLoopTasks() {
    var client = new ReceivingClient(loop, 0).subscribe(delivery, ORDERS, new Start.New());
    replica.shard.publish(Collections.nCopies(5000, message(ORDERS, 10))).join();
    loop.call(() -> null);

    int sentBeforeTheNextTask =
        loop.call(() -> {
          client.allowOnLoop(ReceivingClient.ALL);
          return client.receivedSoFar();
        });

    client.awaitReceived(5000);
    assertThat(sentBeforeTheNextTask).isEqualTo(256);
    assertThat(client.ids()).isEqualTo(ids(1, 5000));
  }

  @Test
  void sendsProgressAfterCatchingUpAndThenPeriodically() {
    delivery.close();
    delivery =
        delivery(
            new DeliveryConfig(256 * KIB, 64 * KIB, 4 * KIB, 1, Duration.ofMillis(100)),
            InstantSource.system());
    delivery.start();
    publish(ORDERS, 100);
    var client =
        new ReceivingClient(loop, 50).subscribe(delivery, ORDERS, new Start.Earliest(), true);
    ReceivingClient silent =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.Earliest(), false);
    client.awaitReceived(50);

    assertThat(client.progress()).isEmpty();
    client.allow(ReceivingClient.ALL);
    awaitUntil(() -> client.progress().size() >= 3);
    replica.shard.reserve(ORDERS, 7).join();
    awaitUntil(() -> lastProgress(client).headId() == 107);
    publish(ORDERS, 1);
    awaitUntil(() -> lastProgress(client).headId() == 108);

    assertThat(client.progress().get(0)).isEqualTo(new ReceivingClient.Progressed(100, 100, 100));
    assertThat(lastProgress(client).afterMessages()).isEqualTo(101);
    assertThat(silent.progress()).isEmpty();
  }

  @Test
  void progressReportsTheHeadForASubscriptionPastTheHead() {
    publish(ORDERS, 3);

    ReceivingClient client =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.FromId(100), true);

    awaitUntil(() -> !client.progress().isEmpty());
    assertThat(client.progress()).containsExactly(new ReceivingClient.Progressed(3, 0, 0));
  }

  @Test
  void subscriptionsReadFromTheStoreAfterASnapshotSkipsMessages() {
    ReceivingClient client =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.New());
    publish(ORDERS, 3);
    client.awaitReceived(3);

    replica.skipAhead(List.of(message(ORDERS, 10), message(ORDERS, 10))).join();
    client.awaitReceived(5);
    replica.skipAhead(List.of(message(ORDERS, 10))).join();
    publish(ORDERS, 1);

    client.awaitReceived(7);
    assertThat(client.ids()).isEqualTo(ids(1, 7));
  }

  @Test
  void rebuiltReplicaSendsNoDuplicatesAndRedirectsLaggingSubscriptions(@TempDir Path other) {
    delivery.close();
    delivery = delivery(config(64 * KIB, 64 * KIB, 64 * KIB), InstantSource.system());
    ReceivingClient upToDate =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.New());
    var behind = new ReceivingClient(loop, 1).subscribe(delivery, ORDERS, new Start.New());
    publish(ORDERS, 200);
    upToDate.awaitReceived(200);
    behind.awaitReceived(1);

    replica.startEmpty(other);
    behind.allow(1);
    BrokerException end = behind.awaitEnd();
    publish(ORDERS, 200);
    publish(ORDERS, 1);

    assertThat(end.reason()).isEqualTo(Reason.REPLICA_UNAVAILABLE);
    assertThat(end).hasMessageContaining("is rebuilding shard 0");
    upToDate.awaitReceived(201);
    assertThat(upToDate.ids()).isEqualTo(ids(1, 201));
  }

  @Test
  void broadcastReachesReadySubscriptions() {
    ReceivingClient ready = ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.New());
    var stalled = new ReceivingClient(loop, 1).subscribe(delivery, ORDERS, new Start.New());
    ReceivingClient other =
        ReceivingClient.fast(loop).subscribe(delivery, INVOICES, new Start.New());
    publish(ORDERS, 2);
    ready.awaitReceived(2);
    stalled.awaitReceived(1);
    byte[] frame = {1, 2, 3};

    int reached = delivery.broadcast(ORDERS, frame).join();

    assertThat(reached).isEqualTo(1);
    assertThat(ready.broadcasts()).containsExactly(frame);
    assertThat(stalled.broadcasts()).isEmpty();
    assertThat(other.broadcasts()).isEmpty();
    stalled.allow(1);
    stalled.awaitReceived(2);
    assertThat(delivery.broadcast(new Subject("nobody.listens"), frame).join()).isZero();
  }

  @Test
  void dropsBroadcastsWhenTheEventLoopFallsBehind() {
    ReceivingClient client =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.New());
    byte[] frame = new byte[1024 * KIB];
    CountDownLatch busy = loop.hold();

    var reached = IntStream.range(0, 100).mapToObj(i -> delivery.broadcast(ORDERS, frame)).toList();
    busy.countDown();

    assertThat(reached.stream().mapToInt(CompletableFuture::join).sum()).isEqualTo(8);
    assertThat(client.broadcasts()).hasSize(8);
    assertThat(delivery.broadcast(ORDERS, new byte[16 * 1024 * KIB]).join()).isEqualTo(1);
  }

  /** Regression test: broadcasts were counted before the event loop dropped them. */
  @Test
  void broadcastCountsOnlyWhatTheTransportAccepted() {
    var client = new ReceivingClient(loop, 2).subscribe(delivery, ORDERS, new Start.New());
    CountDownLatch busy = loop.hold();

    var reached =
        IntStream.range(0, 4).mapToObj(i -> delivery.broadcast(ORDERS, new byte[1])).toList();
    busy.countDown();

    assertThat(reached).extracting(CompletableFuture::join).containsExactly(1, 1, 0, 0);
    assertThat(client.broadcasts()).hasSize(2);
  }

  @Test
  void endAllEndsCurrentAndFutureSubscriptions() {
    ReceivingClient first = ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.New());
    var second = new ReceivingClient(loop, 0).subscribe(delivery, INVOICES, new Start.New());
    var reason = new BrokerException(Reason.SHUTTING_DOWN, "this node is stopping");

    delivery.endAll(reason);

    assertThat(first.awaitEnd()).isSameAs(reason);
    assertThat(second.awaitEnd()).isSameAs(reason);
    assertThat(delivery.subscriptions()).isZero();
    assertThat(delivery.subscribe(ORDERS, new Start.New(), false, ReceivingClient.fast(loop)))
        .failsWithin(TIMEOUT)
        .withThrowableThat()
        .withCause(reason);
    publish(ORDERS, 1);
    assertThat(first.ids()).isEmpty();
    assertThat(delivery.tailBytes()).isZero();
  }

  @Test
  void storeFailureEndsTheStreamWithAFailoverHint() {
    publish(ORDERS, 100);
    var client = new ReceivingClient(loop, 1).subscribe(delivery, ORDERS, new Start.Earliest());
    client.awaitReceived(1);

    replica.closeStore();
    client.allow(ReceivingClient.ALL);

    BrokerException end = client.awaitEnd();
    assertThat(end.reason()).isEqualTo(Reason.REPLICA_UNAVAILABLE);
    assertThat(end).hasMessageContaining("shard 0").hasMessageContaining("Resume");
    awaitUntil(() -> delivery.batchesInMemory() == 0);
  }

  @Test
  void failedSubscribeLeaksNoState() {
    replica.closeStore();

    CompletableFuture<Subscription> inPlace =
        delivery.subscribe(ORDERS, new Start.New(), false, ReceivingClient.fast(loop));

    assertThat(reasonOf(inPlace)).isEqualTo(Reason.REPLICA_UNAVAILABLE);
    assertThat(delivery.subscribedSubjects()).isZero();
  }

  @Test
  void tailCacheExistsOnlyWhileSubjectHasSubscribers() {
    publish(ORDERS, 10);
    assertThat(delivery.tailBytes()).isZero();

    ReceivingClient client =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.New());
    publish(ORDERS, 10);
    client.awaitReceived(10);
    assertThat(delivery.tailBytes()).isGreaterThan(10 * KIB);

    client.cancel();
    client.cancel();

    assertThat(delivery.tailBytes()).isZero();
    assertThat(delivery.subscriptions()).isZero();
    assertThat(delivery.subscribedSubjects()).isZero();
  }

  @Test
  void tenThousandShortLivedSubscriptionsLeakNoState() {
    int cycles = 10_000;
    var publishing = new Publishing();
    publishing.start();
    try {
      List<CompletableFuture<?>> gone = new ArrayList<>();
      for (int i = 0; i < cycles; i++) {
        Start start = i % 2 == 0 ? new Start.New() : new Start.Earliest();
        var client = new ReceivingClient(loop, i % 5);
        gone.add(
            delivery
                .subscribe(new Subject("orders." + i % 3), start, i % 4 == 0, client)
                .thenAccept(subscription -> loop.execute(subscription::cancel)));
        if (gone.size() == 100) {
          CompletableFuture.allOf(gone.toArray(CompletableFuture[]::new)).join();
          gone.clear();
        }
      }
      loop.call(() -> null);
    } finally {
      publishing.finish();
    }

    assertThat(publishing.published()).isPositive();
    assertThat(delivery.subscriptions()).isZero();
    assertThat(delivery.subscribedSubjects()).isZero();
    assertThat(delivery.tailBytes()).isZero();
    awaitUntil(() -> delivery.batchesInMemory() == 0);
  }

  @Test
  void removesSubscriptionsOfATerminatedEventLoop() {
    EventLoop other = new EventLoop();
    ReceivingClient.fast(other).subscribe(delivery, ORDERS, new Start.New());
    ReceivingClient client =
        ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.New());
    other.close();

    publish(ORDERS, 1);

    client.awaitReceived(1);
    assertThat(delivery.subscriptions()).isEqualTo(1);
  }

  @Test
  void doesNotStartAtPurgedMessagesThatAreStillCached() {
    ReceivingClient.fast(loop).subscribe(delivery, ORDERS, new Start.New());
    publish(ORDERS, 3);
    replica.shard.purge(ORDERS, 2).join();

    for (Start start : List.of(new Start.FromId(2), new Start.Earliest())) {
      ReceivingClient client = ReceivingClient.fast(loop).subscribe(delivery, ORDERS, start);
      client.awaitReceived(1);
      assertThat(client.ids()).containsExactly(3);
    }
  }

  @Test
  void laggingReplicaDoesNotDecideWhichMessagesAreNew() {
    replica.isLagging = true;

    var started = delivery.subscribe(ORDERS, new Start.New(), false, ReceivingClient.fast(loop));

    assertThat(reasonOf(started)).isEqualTo(Reason.REPLICA_UNAVAILABLE);
  }

  @ParameterizedTest
  @CsvSource({"2, true, 0", "3, true, 1", "3, false, 0"})
  void reportsARollbackOnceToAClientThatResumesAfterALostId(
      int fromId, boolean progress, int notices) {
    publish(ORDERS, 1);
    nowMillis.addAndGet(60_000);
    replica.recover();
    publish(ORDERS, 1);

    var client = ReceivingClient.fast(loop);
    client.subscribe(delivery, ORDERS, new Start.FromId(fromId), progress).awaitReceived(1);

    assertThat(client.broadcasts()).hasSize(notices);
  }

  private final class Publishing extends Thread {
    private volatile boolean over;
    private int published;

    @Override
    public void run() {
      while (!over) {
        replica
            .shard
            .publish(
                List.of(
                    message(new Subject("orders.0"), 10),
                    message(new Subject("orders.1"), 10),
                    message(new Subject("orders.2"), 10)))
            .join();
        published++;
      }
    }

    void finish() {
      over = true;
      try {
        join();
      } catch (InterruptedException e) {
        throw new IllegalStateException(e);
      }
    }

    int published() {
      return published;
    }
  }

  private CursorDelivery delivery(DeliveryConfig config, InstantSource clock) {
    var made =
        new CursorDelivery(
            TestShard.combine(List.of(replica)),
            TestShard.NO_FEEDS,
            config,
            clock,
            SystemScheduler.create("timer", 1),
            (messages, frameBytes) -> delivered.addAndGet(messages));
    replica.deliverTo(made);
    return made;
  }

  private static DeliveryConfig config(long tailBytes, long subjectTailBytes, int readBytes) {
    return new DeliveryConfig(tailBytes, subjectTailBytes, readBytes, 2, Duration.ofSeconds(10));
  }

  private static ReceivingClient.Progressed lastProgress(ReceivingClient client) {
    List<ReceivingClient.Progressed> progress = client.progress();
    return progress.getLast();
  }

  private void publish(Subject subject, int count) {
    replica
        .shard
        .publish(IntStream.range(0, count).mapToObj(i -> message(subject, KIB)).toList())
        .join();
  }

  private void publishExpiring(Subject subject, int seconds) {
    ByteString body = ByteString.copyFromUtf8("soon gone");
    replica.shard.publish(List.of(NewMessages.of(subject, body, seconds, Map.of(), null))).join();
  }

  private static NewMessage message(Subject subject, int bodyBytes) {
    return NewMessages.of(subject, ByteString.copyFrom(new byte[bodyBytes]), 0, Map.of(), null);
  }

  private static long[] ids(long from, long to) {
    return LongStream.rangeClosed(from, to).toArray();
  }

  private static Reason reasonOf(CompletableFuture<?> failed) {
    try {
      failed.join();
      throw new AssertionError("it did not fail");
    } catch (CompletionException e) {
      assertThat(e).hasCauseInstanceOf(BrokerException.class);
      return ((BrokerException) requireNonNull(e.getCause())).reason();
    }
  }
}

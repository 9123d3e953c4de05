package org.raftbroker.engine.queue.dispatch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;
import static org.awaitility.Awaitility.await;
import static org.raftbroker.proto.Settlement.Action.ACK;
import static org.raftbroker.proto.Settlement.Action.DEAD_LETTER;
import static org.raftbroker.proto.Settlement.Action.EXTEND;
import static org.raftbroker.proto.Settlement.Action.RELEASE;
import static org.raftbroker.proto.Settlement.Action.RETRY;

import com.google.protobuf.ByteString;
import java.lang.ref.WeakReference;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.engine.TestShard;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.GroupStatus.Idle;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchRequest;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.DispatchedBatch;
import org.raftbroker.proto.peer.DispatchedMessage;
import org.raftbroker.proto.peer.GetGroupQuery;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.proto.peer.GroupState;
import org.raftbroker.proto.peer.PageQuery;
import org.raftbroker.proto.peer.SettleStatus;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.time.ClockedScheduler;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;

/**
 * Tests one dispatcher with a real store and workers that use its frame protocol. Its memory budget
 * fits about a hundred subjects.
 */
final class DispatcherTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);
  private static final long GROUP_ID = 7;

  private final TestShard leader;
  private final Dispatcher dispatcher;
  private final Scheduler counting = SystemScheduler.create("counting", 1);
  private final AtomicLong skippedNanos = new AtomicLong();
  private final AtomicLong frozenNanos = new AtomicLong();
  private final NodeResources resources = new NodeResources(24 << 20);
  private long sessions;

  DispatcherTest(@TempDir Path directory) {
    leader = new TestShard(directory);
    dispatcher =
        new Dispatcher(
            leader.shard,
            leader,
            new ClockedScheduler(
                counting,
                () ->
                    (frozenNanos.get() == 0 ? System.nanoTime() : frozenNanos.get())
                        + skippedNanos.get()),
            64 * 1024,
            resources);
    leader.listen(changes -> dispatcher.onApplied(changes.groups().wakeups()));
    dispatcher.start();
  }

  @AfterEach
  void close() {
    dispatcher.close();
    counting.close();
    leader.close();
  }

  @Test
  void subjectAdvancesOnlyAfterSettlementIsCommitted() {
    create(settings());
    leader.publish(Stream.of("a", "a", "b"));
    TestWorker worker = new TestWorker(9);
    Lease first = worker.next();
    assertThat(names(first, worker.next())).containsExactly("a#1", "b#1");

    Runnable commit = leader.delayCommits();
    worker.send(first, ACK);
    worker.awaitIdle(Idle.SUBJECTS_BUSY);
    commit.run();

    assertThat(worker.verdict()).isEqualTo(SettleStatus.SETTLED);
    assertThat(names(worker.next())).containsExactly("a#2");
  }

  /**
   * Regression test: dead letters counted against no quota, so one message could be copied without
   * limit.
   */
  @Test
  void retriesAMessageWhoseDeadLetterExceedsTheQuota() {
    create(settings());
    leader.publish(Stream.of("a"));
    TestWorker worker = new TestWorker(1);
    resources.deadLetterQuota = (subject, bytes) -> false;

    assertThat(worker.settle(worker.next(), DEAD_LETTER)).isEqualTo(SettleStatus.LEASE_LOST);
    assertThat(leader.shard.reader().deadLetterBytes("")).isZero();

    resources.deadLetterQuota = (subject, bytes) -> true;
    leader.moveClock(Duration.ofSeconds(10));
    assertThat(worker.settle(worker.next(), DEAD_LETTER)).isEqualTo(SettleStatus.SETTLED);
    assertThat(worker.lastFailure).contains("quota");
    assertThat(leader.shard.reader().deadLetterBytes("a")).isPositive();
    assertThat(leader.shard.reader().deadLetterBytes("b")).isZero();

    step(Step.Kind.RESEND, 1);
    assertThat(leader.shard.reader().deadLetterBytes("a")).as("the resent copy").isPositive();
    worker.settle(worker.next(), ACK);
    assertThat(leader.shard.reader().deadLetterBytes("a")).isZero();
  }

  /** Regression test: a publisher could set the header, and a resend kept its value. */
  @Test
  void onlyTheBrokerSetsTheResendHeader() {
    create(settings());
    Map<String, String> forged = Map.of(Group.RESENT_FROM, "99", "k", "v");
    leader
        .shard
        .publish(List.of(NewMessages.of(new Subject("a"), ByteString.EMPTY, 0, forged, null)))
        .join();
    TestWorker worker = new TestWorker(1);

    Lease lease = worker.next();
    assertThat(worker.lastHeaders).isEqualTo(Map.of("k", "v"));

    for (int resend = 0; resend < 2; resend++) {
      worker.settle(lease, DEAD_LETTER);
      step(Step.Kind.RESEND, lease.getId());
      lease = worker.next();
      assertThat(worker.lastHeaders).isEqualTo(Map.of(Group.RESENT_FROM, "1", "k", "v"));
    }
  }

  /**
   * Regression test: each group had its own 16 MiB for messages in transit, so a large number of
   * groups exhausted the heap.
   */
  @Test
  void pausesDeliveryWhileTenantPayloadBudgetIsExhausted() {
    create(settings());
    leader.publish(Stream.of("a"));
    MemoryBudget.Account sibling = resources.payloads.open("");
    sibling.add(24 << 20);
    TestWorker worker = new TestWorker(1);

    assertThat(worker.nextUntilIdle()).isEmpty();

    sibling.close();
    resources.payloads.open("other").add(24 << 20);
    assertThat(names(worker.next())).containsExactly("a#1");
  }

  @Test
  void defersDeadLetterWhileDiskIsNearlyFull() {
    create(settings());
    leader.publish(Stream.of("a"));
    TestWorker failing = new TestWorker(1);
    Lease poison = failing.next();
    leader.isNearlyFull = true;

    failing.send(poison, DEAD_LETTER);

    await()
        .during(Duration.ofMillis(300))
        .atMost(TIMEOUT)
        .until(() -> leader.shard.reader().groups("", 1).get(0).progress().deadLetters() == 0);
    leader.isNearlyFull = false;
    assertThat(failing.verdict()).isEqualTo(SettleStatus.SETTLED);
  }

  @Test
  void poisonMessageIsDeadLetteredWithoutUsingOtherMessagesAttempts() {
    create(
        settings()
            .setMaxBatchSize(3)
            .setMaxAttempts(3)
            .setRetryMinMillis(60_000)
            .setRetryMaxMillis(100_000));
    leader.publish(Stream.of("a", "a", "a"));
    TestWorker worker = new TestWorker(1);

    assertThat(worker.settle(worker.nextRun().get(0), RETRY)).isEqualTo(SettleStatus.SETTLED);
    leader.publish(Stream.of("b"));
    assertThat(worker.settle(worker.next(), ACK))
        .as("another subject, meanwhile")
        .isEqualTo(SettleStatus.SETTLED);
    leader.moveClock(Duration.ofSeconds(75));
    worker.settle(worker.nextRun().get(0), RETRY);
    leader.moveClock(Duration.ofSeconds(90));
    worker.awaitIdle(Idle.WAITING);
    leader.moveClock(Duration.ofSeconds(35));
    List<Lease> last = worker.nextRun();
    assertThat(last).map(Lease::getAttempt).containsExactly(3, 1, 1);
    assertThat(worker.lastFailure).isEqualTo("because");
    worker.settle(last.get(0), RETRY);

    assertThat(worker.nextRun())
        .map(Lease::getId, Lease::getAttempt)
        .containsExactly(tuple(2L, 1), tuple(3L, 1));
    assertThat(
            ask(request -> request.setDeadLetters(PageQuery.newBuilder().setLimit(9)))
                .getDeadLettersList())
        .map(
            LogDeadLetter::getId,
            LogDeadLetter::getAttempts,
            LogDeadLetter::getReason,
            LogDeadLetter::getWorker)
        .containsExactly(tuple(1L, 3, "because", "w1"));
  }

  @Test
  void hungWorkerGetsNoMoreBatchesAndCannotSettleLate() {
    create(settings().setLeaseMillis(100).setMaxBatchSize(2));
    leader.publish(Stream.of("a", "a"));
    TestWorker hanging = new TestWorker(1);
    List<Lease> late = hanging.nextRun();
    await().atMost(TIMEOUT).until(() -> hanging.lost.contains(late.get(0).getToken()));
    update(settings().setMaxBatchSize(2));

    TestWorker other = new TestWorker(1);
    Lease again = other.next();

    assertThat(again.getAttempt()).as("either message may be the cause").isEqualTo(1);
    assertThat(hanging.runs).isEmpty();
    assertThat(hanging.settle(late.get(0), ACK)).isEqualTo(SettleStatus.LEASE_LOST);
    assertThat(other.settle(again, ACK)).isEqualTo(SettleStatus.SETTLED);
  }

  @Test
  void batchMustBeSettledInOrder() {
    create(settings().setMaxBatchSize(2));
    leader.publish(Stream.of("a", "a"));
    TestWorker worker = new TestWorker(1);

    assertThat(worker.settle(worker.nextRun().get(1), ACK)).isEqualTo(SettleStatus.OUT_OF_ORDER);
  }

  /**
   * Regression test: subjects were searched by name, so the end of the alphabet starved behind a
   * backlog.
   */
  @Test
  void deliversOldestMessageFirstDespiteEvictionAndElections() {
    create(settings());
    List<String> subjects = IntStream.range(0, 900).mapToObj(i -> "s" + (999 - i % 300)).toList();
    for (String subject : subjects) {
      leader.publish(Stream.of(subject));
      leader.moveClock(Duration.ofMillis(2));
    }
    TestWorker first = new TestWorker(1);
    List<Lease> order = new ArrayList<>(first.finish(400));
    first.leave();

    elect();
    order.addAll(new TestWorker(1).finish(500));

    assertThat(order).map(Lease::getSubject).isEqualTo(subjects);
  }

  /** Regression test: with round-robin dispatch, a tenant with slow jobs occupied all handlers. */
  @Test
  void servesShareWithFewestInFlightBatchesFirst() {
    create(settings().setFairnessDepth(1));
    leader.publish(IntStream.range(0, 40).mapToObj(i -> (i < 20 ? "slow." : "fast.") + i));
    TestWorker worker = new TestWorker(4);

    int slow = 0;
    for (int fast = 0; fast < 15; ) {
      Lease lease = worker.next();
      if (lease.getSubject().startsWith("slow")) {
        assertThat(++slow).as("handlers that the slow share keeps").isLessThanOrEqualTo(2);
      } else {
        fast++;
        worker.send(lease, ACK);
      }
    }
  }

  /** Regression test: a subject stayed blocked until the due time of a removed message. */
  @Test
  void removingMessageCancelsItsDelayOrRetry() {
    create(settings().setRetryMinMillis(3_600_000).setRetryMaxMillis(3_600_000));
    leader
        .shard
        .publish(
            List.of(
                message("delayed", 0, 3_600_000),
                message("purged", 0, 0),
                message("expired", 60, 0)))
        .join();
    TestWorker worker = new TestWorker(9);
    List.of(worker.next(), worker.next()).forEach(lease -> worker.settle(lease, RETRY));
    leader.publish(Stream.of("delayed", "purged", "expired"));
    worker.awaitIdle(Idle.WAITING);

    leader.shard.purge(new Subject("delayed"), 1).join();
    leader.shard.purge(new Subject("purged"), 1).join();
    leader.moveClock(Duration.ofSeconds(60));

    assertThat(worker.finish(3)).map(Lease::getId).containsOnly(2L);
    assertThat(describe().getGroup().getRemoved()).isEqualTo(3);
    assertThat(
            ask(request -> request.setRetries(PageQuery.newBuilder().setLimit(9))).getRetriesList())
        .isEmpty();
  }

  @Test
  void stuckHandlerOccupiesABatchSlot() {
    create(settings());
    TestWorker worker = new TestWorker(2);
    worker.link.send(DispatchRequest.newBuilder().setStuckHandlers(1).build());
    leader.publish(Stream.of("a", "b"));
    worker.next();
    worker.awaitIdle(Idle.SUBJECTS_BUSY);

    worker.link.send(DispatchRequest.newBuilder().setStuckHandlers(0).build());

    assertThat(names(worker.next())).containsExactly("b#1");
  }

  @Test
  void resentDeadLetterGetsNewIdUnlessSubjectIsStopped() {
    create(settings());
    leader.publish(Stream.of("a", "a"));
    TestWorker worker = new TestWorker(1);
    worker.settle(worker.next(), DEAD_LETTER);
    worker.finish(1);

    assertThat(step(Step.Kind.RESEND, 1).getResentId()).isEqualTo(3);
    Lease resent = worker.next();
    assertThat(resent.getId()).isEqualTo(3);
    assertThat(leader.shard.reader().isReserved(new Subject("a"), 3)).isTrue();

    update(settings().setStopOnDeadLetter(true));
    leader.publish(Stream.of("a"));
    worker.settle(resent, DEAD_LETTER);
    leader.shard.purge(new Subject("a"), 3).join();
    step(Step.Kind.RESEND, 3);
    assertThat(names(worker.next())).containsExactly("a#3");
    assertThat(worker.lastHeaders).containsEntry("raftbroker-resent-from", "1");
    assertThat(describe().getGroup().getBacklog()).isEqualTo(2);
  }

  /** Regression test: a fenced leader assigned an ID to a resent dead letter. */
  @Test
  void fencedLeaderRejectsAResendAndKeepsDispatching() {
    create(settings());
    leader.publish(Stream.of("a", "a"));
    TestWorker worker = new TestWorker(1);
    worker.settle(worker.next(), DEAD_LETTER);

    leader.shard.admission().fence(new BrokerException(Reason.ARCHIVE_NOT_OPEN, "rolled back"));

    assertThat(step(Step.Kind.RESEND, 1).getRefusal().getText()).isEqualTo("rolled back");
    assertThat(leader.shard.reader().head(new Subject("a"))).isEqualTo(2);
    assertThat(worker.settle(worker.next(), ACK)).isEqualTo(SettleStatus.SETTLED);
    assertThat(step(Step.Kind.DROP, 1).getApplied()).isTrue();
  }

  @Test
  void leasesSurviveClockJumpsAndLeaderPauses() {
    create(settings());
    leader.publish(Stream.of("a"));
    TestWorker worker = new TestWorker(1);
    Lease lease = worker.next();

    leader.moveClock(Duration.ofDays(3_650));
    skippedNanos.addAndGet(Duration.ofHours(1).toNanos());
    worker.awaitIdle(Idle.SUBJECTS_BUSY);

    assertThat(worker.settle(lease, EXTEND)).isEqualTo(SettleStatus.SETTLED);
    assertThat(worker.settle(lease, RELEASE)).isEqualTo(SettleStatus.SETTLED);
    assertThat(worker.next().getAttempt()).isEqualTo(1);
  }

  @Test
  void backwardClockJumpDoesNotDelayRetry() {
    create(settings());
    leader.moveClock(Duration.ofDays(1));
    leader.publish(Stream.of("a"));
    leader.moveClock(Duration.ofDays(-1));
    TestWorker worker = new TestWorker(1);

    worker.settle(worker.next(), RETRY);

    assertThat(worker.next().getAttempt()).isEqualTo(2);
  }

  @Test
  void newLeaderRedeliversOnlyUnreportedLeases() {
    create(settings().setMaxBatchSize(2));
    leader.publish(Stream.of("kept", "kept"));
    TestWorker returning = new TestWorker(1);
    List<Lease> kept = returning.nextRun();
    returning.settle(kept.get(0), ACK);
    leader.publish(Stream.of("orphan"));
    new TestWorker(1).next();

    elect();
    await().atMost(TIMEOUT).until(() -> returning.rejected);
    TestWorker idle = new TestWorker(9);
    idle.awaitIdle(Idle.NEW_LEADER);
    TestWorker returned =
        new TestWorker(returning.worker.toBuilder().setReconnects(1).addAllHeld(kept));
    idle.awaitIdle(Idle.NEW_LEADER);

    skippedNanos.addAndGet(LeaderTerm.SESSION_NANOS);
    assertThat(idle.next())
        .extracting(Lease::getSubject, Lease::getAttempt)
        .containsExactly("orphan", 1);
    assertThat(returned.settle(kept.get(0), ACK)).as("a repeat").isEqualTo(SettleStatus.SETTLED);
    assertThat(returned.settle(kept.get(1), ACK)).isEqualTo(SettleStatus.SETTLED);
    assertThat(idle.runs).isEmpty();
  }

  /**
   * Regression test: uncommitted settlements made room for new messages and timers, whose leases
   * the next leader rejected.
   */
  @Test
  void unorderedLeasesStayWithinCommittedReach() {
    create(settings().setUnordered(true).setMaxBatchSize(10));
    leader.shard.publish(List.of(message("a", 0, 0), message("a", 0, 60_000))).join();
    leader.publish(Collections.nCopies(1_100, "a").stream());
    long reach = Cursor.MAX_OPEN + 1; // the timer takes no slot
    TestWorker worker = new TestWorker(1);
    Lease last = worker.next();

    Runnable commit = leader.delayCommits();
    worker.send(last, ACK);
    while (last.getId() < reach) {
      for (Lease lease : worker.nextRun()) {
        worker.send(lease, ACK);
        last = lease;
      }
    }
    assertThat(last.getId()).isEqualTo(reach);
    leader.moveClock(Duration.ofMinutes(2));
    assertThat(worker.nextUntilIdle()).isEmpty();

    commit.run();
    assertThat(worker.finish(1).get(0).getId()).isEqualTo(2);
    assertThat(worker.nextRun().get(0).getId()).isEqualTo(reach + 1);
  }

  @Test
  void pullWaitsForMessageBeyondCommittedReach() {
    create(settings().setUnordered(true));
    leader.publish(Collections.nCopies(2_001, "a").stream());
    leader.shard.purge(new Subject("a"), 2_000).join();
    BlockingQueue<DispatchResponse> frames = new LinkedBlockingQueue<>();

    dispatcher.attach(
        Attach.newBuilder()
            .setGroupId(GROUP_ID)
            .setWorker(Worker.newBuilder().setGroup("g").setConcurrency(1).setSession(1))
            .setDurable(true)
            .setVisibilityMillis(60_000)
            .build(),
        frames::add);

    for (DispatchResponse frame = take(frames);
        frame.getBatchesCount() == 0;
        frame = take(frames)) {
      assertThat(frame.getExhausted()).isFalse();
    }
  }

  /**
   * Regression test: a new leader skipped the purged message before its worker had reconnected, and
   * leased the next message.
   */
  @Test
  void newLeaderKeepsLeaseOnPurgedMessage() {
    create(settings());
    leader.publish(Stream.of("a", "a"));
    TestWorker holder = new TestWorker(1);
    Lease purged = holder.next();
    leader.shard.purge(new Subject("a"), 1).join();

    elect();
    TestWorker other = new TestWorker(1);
    other.awaitIdle(Idle.NEW_LEADER);

    TestWorker returned =
        new TestWorker(holder.worker.toBuilder().setReconnects(1).addHeld(purged));
    other.awaitIdle(Idle.SUBJECTS_BUSY);

    assertThat(returned.settle(purged, ACK)).isEqualTo(SettleStatus.SETTLED);
  }

  /**
   * Regression test: a suspect keeps its attempt number, so a new leader mistook the expired lease
   * for the current lease.
   */
  @Test
  void onlyLatestDurableLeaseSurvivesElection() {
    create(settings().setLeaseMillis(300));
    leader.publish(Stream.of("a"));
    TestWorker first = receiver();
    Lease expired = first.next();
    first.close();
    update(settings());
    Lease current = receiver().next();

    elect();
    TestWorker other = new TestWorker(1);
    other.awaitIdle(Idle.WAITING);

    assertThat(other.settle(expired, ACK)).isEqualTo(SettleStatus.LEASE_LOST);
    assertThat(other.settle(current, ACK)).isEqualTo(SettleStatus.SETTLED);
  }

  /** Regression test: reattaching to release unread messages cleared a message's suspect status. */
  @Test
  void deadLettersMessageThatIsNeverSettled() {
    create(settings().setLeaseMillis(500).setMaxAttempts(1));
    leader.publish(Stream.of("a"));

    for (int delivery = 0; delivery < 3; delivery++) {
      TestWorker call = receiver();
      Lease lease = call.next();
      new TestWorker(call.worker.toBuilder().setReconnects(1).addHeld(lease), true).close();
    }

    await().atMost(TIMEOUT).until(() -> describe().getGroup().getDeadLetters() == 1);
  }

  /**
   * Regression test: a late settlement initialized the cursor, so skipped messages were delivered.
   */
  @Test
  void groupSeekInvalidatesEarlierLeases() {
    create(settings());
    leader.publish(Stream.of("a", "a"));
    Lease late = new TestWorker(1).next();
    leader.moveClock(Duration.ofSeconds(1));
    leader
        .shard
        .writer()
        .propose(
            new ReplaceGroup(
                "g", 1, leader.shard.reader().groups("", 1).get(0).withSeek(Long.MAX_VALUE, 99)))
        .join();

    elect();

    assertThat(new TestWorker(1).settle(late, ACK)).isEqualTo(SettleStatus.LEASE_LOST);
    assertThat(describe().getGroup().getBacklog()).isZero();
  }

  private TestWorker receiver() {
    return new TestWorker(
        Worker.newBuilder().setGroup("g").setConcurrency(9).setSession(++sessions), true);
  }

  @Test
  void leaderWithoutQuorumStopsLeasingBeforeNewLeaderStarts() {
    create(settings());
    TestWorker worker = new TestWorker(1);
    worker.awaitIdle(Idle.NOTHING_NEW);

    leader.loseMajority();
    skippedNanos.addAndGet(LeaderTerm.SESSION_NANOS - 1);
    worker.awaitIdle(Idle.NO_QUORUM);
    leader.publish(Stream.of("a"));

    worker.awaitIdle(Idle.NO_QUORUM);
  }

  @Test
  void reconnectedWorkerKeepsItsLeasesAndFencesItsOlderStream() {
    create(settings());
    leader.publish(Stream.of("arrived", "lost"));
    TestWorker before = new TestWorker(2);
    Lease arrived = before.next();
    before.next();

    TestWorker after = new TestWorker(before.worker.toBuilder().setReconnects(2).addHeld(arrived));
    TestWorker stale = new TestWorker(before.worker.toBuilder().setReconnects(1));

    assertThat(after.next())
        .extracting(Lease::getSubject, Lease::getAttempt)
        .containsExactly("lost", 1);
    assertThat(after.settle(arrived, ACK)).isEqualTo(SettleStatus.SETTLED);
    assertThat(List.of(before.rejected, stale.rejected, after.rejected))
        .containsExactly(true, true, false);
  }

  /** Regression test: a message above the worker's size limit broke each new stream at once. */
  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void largeMessageThatEndsEveryStreamBecomesADeadLetter(boolean reconnects) {
    create(settings().setMaxAttempts(1));
    leader
        .shard
        .publish(
            List.of(
                NewMessages.of(
                    new Subject("large"),
                    ByteString.copyFrom(new byte[300 << 10]),
                    0,
                    Map.of(),
                    null)))
        .join();
    Worker.Builder self =
        Worker.newBuilder().setGroup("g").setConcurrency(1).setReportsStart(true).setSession(99);

    for (int stream = 0; stream < 3; stream++) {
      TestWorker worker =
          new TestWorker(reconnects ? self.setReconnects(stream) : self.setSession(100 + stream));
      assertThat(worker.next().getAttempt()).isEqualTo(1);
      assertThat(stream == 0 || worker.lastFailure.contains("maximum message size")).isTrue();
      if (!reconnects) {
        worker.leave();
      }
    }
    new TestWorker(self.setReconnects(3));

    await().atMost(TIMEOUT).until(() -> describe().getGroup().getDeadLetters() == 1);
  }

  @Test
  void preservesOrderWhenSubjectsExceedMemoryBudget() {
    create(settings());
    leader.publish(IntStream.range(0, 3 * 500).mapToObj(i -> "s" + i % 500));
    assertThat(describe().getGroup().getBacklog()).isEqualTo(1_500);
    TestWorker worker = new TestWorker(8);

    List<Lease> order = worker.finish(1_500);

    assertThat(
            order.stream()
                .collect(
                    Collectors.groupingBy(
                        Lease::getSubject, Collectors.mapping(Lease::getId, Collectors.toList())))
                .values())
        .hasSize(500)
        .containsOnly(List.of(1L, 2L, 3L));
    assertThat(describe().getGroup().getBacklog()).isZero();
  }

  /** Regression test: with a full memory budget, nearly every job read a page of the index. */
  @Test
  void backlogBeyondTheMemoryBudgetReadsFewRowsPerJob() {
    create(settings());
    int subjects = 1_500;
    for (int round = 0; round < 2; round++) {
      for (int from = 0; from < subjects; from += 100) {
        leader.publish(IntStream.range(from, from + 100).mapToObj(n -> "s." + n));
        leader.moveClock(Duration.ofMillis(5));
      }
    }
    leader.listedRows.set(0);

    TestWorker worker = new TestWorker(16);
    for (int jobs = 0; jobs < 2 * subjects; ) {
      List<Lease> batch = worker.nextRun();
      batch.forEach(lease -> worker.send(lease, ACK));
      jobs += batch.size();
    }

    assertThat(leader.listedRows.get() / (2.0 * subjects)).isLessThan(20);
  }

  @Test
  void tenantWithManySubjectsDoesNotDelayOtherTenants() {
    create(settings().setFairnessDepth(2));
    leader.publish(
        Stream.concat(
            IntStream.range(0, 2_000).mapToObj(i -> "jobs.big." + i),
            Stream.generate(() -> "jobs.small.a").limit(5)));

    List<Lease> order = new TestWorker(1).finish(2_005);

    assertThat(order.subList(0, 500))
        .filteredOn(lease -> lease.getSubject().equals("jobs.small.a"))
        .hasSize(5);
  }

  @Test
  void deliversDelayedSubjectsOnTimeWhenTheyExceedMemoryBudget() {
    create(settings());
    leader
        .shard
        .publish(
            IntStream.range(0, 300)
                .mapToObj(i -> message("s" + i, 0, i < 150 ? 7_200_000 : 3_600_000))
                .toList())
        .join();
    TestWorker worker = new TestWorker(8);
    worker.awaitIdle(Idle.WAITING);

    leader.moveClock(Duration.ofHours(1));
    assertThat(worker.finish(150))
        .allMatch(lease -> Integer.parseInt(lease.getSubject().substring(1)) >= 150);
    worker.awaitIdle(Idle.WAITING);
    leader.moveClock(Duration.ofHours(1));

    worker.finish(150);
    worker.awaitIdle(Idle.NOTHING_NEW);
  }

  @Test
  void unorderedGroupLimitsFailingMessagesPerSubjectBelowLevel3(@TempDir Path directory) {
    leader.startEmpty(directory, FeatureLevel.SPLITS);
    create(settings().setUnordered(true).setRetryMinMillis(3_600_000).setRetryMaxMillis(3_600_000));
    leader.publish(Stream.generate(() -> "a").limit(3_100));
    TestWorker worker = new TestWorker(50);
    worker.send(worker.next(), RETRY);

    worker.finish(2_000);
    for (int i = 1; i < Cursor.MAX_OPEN; i++) {
      worker.send(worker.next(), RETRY);
    }
    worker.awaitIdle(Idle.WAITING);
    leader.moveClock(Duration.ofMinutes(75));
    assertThat(worker.finish(1_100).stream().map(Lease::getId).distinct()).hasSize(1_100);
    assertThat(describe().getGroup().getBacklog()).isZero();
  }

  /** Regression test: 1,024 retrying messages stopped an unordered subject. */
  @Test
  void retryingMessagesDoNotBlockDueOnes() {
    create(settings().setUnordered(true).setRetryMinMillis(600_000).setRetryMaxMillis(600_000));
    leader.publish(Collections.nCopies(3_001, "a").stream());
    TestWorker worker = new TestWorker(50);
    IntStream.range(0, 3_000).forEach(i -> worker.send(worker.next(), RETRY));

    assertThat(worker.finish(1).get(0).getId()).isEqualTo(3_001);
    assertThat(describe().getCounts().getRetrying()).isEqualTo(3_000);

    leader.moveClock(Duration.ofHours(1));
    assertThat(worker.finish(3_000)).allMatch(lease -> lease.getAttempt() == 2);
    assertThat(worker.lastFailure).isEqualTo("because");
    assertThat(describe().getGroup().getBacklog()).isZero();
  }

  /**
   * Regression test: the leader skipped purged messages without learning of their timers, which
   * then stayed in the backlog.
   */
  @Test
  void purgeRemovesTimersThatTheLeaderHasNotSeen() {
    create(settings().setUnordered(true));
    leader.publish(Stream.of("a"));
    TestWorker worker = new TestWorker(1);
    Lease busy = worker.next();
    leader.shard.publish(Collections.nCopies(5_000, message("a", 0, 600_000))).join();
    leader.shard.purge(new Subject("a"), 5_000).join();

    worker.settle(busy, ACK);

    await().atMost(TIMEOUT).until(() -> describe().getGroup().getBacklog() == 1);
  }

  /** Regression test: at most 1,000 overdue reminders counted as ready. */
  @Test
  void overdueRemindersDoNotCountAsDelayed() {
    create(settings().setUnordered(true));
    leader.shard.publish(Collections.nCopies(2_000, message("a", 0, 60_000))).join();
    leader.shard.publish(Collections.nCopies(1_500, message("a", 0, 600_000))).join();

    leader.moveClock(Duration.ofMinutes(2));

    assertThat(describe().getCounts().getDelayed()).isEqualTo(1_500);
  }

  /** Regression test: after a purge, the first remaining reminder counted as overdue. */
  @Test
  void remindersHaveNoAgeAfterAPurge() {
    create(settings().setUnordered(true));
    leader.shard.publish(Collections.nCopies(3, message("a", 0, 600_000))).join();
    leader.shard.purge(new Subject("a"), 1).join();

    leader.moveClock(Duration.ofMinutes(2));

    assertThat(describe().getOldest().getAgeMillis()).isZero();
  }

  @Test
  void remindersThatPredateTheGroupDoNotBlockADueJobAndSurviveASeek() {
    var reminder =
        NewMessages.of(
            new Subject("a"), ByteString.EMPTY, 0, Map.of(), null, NewMessage.ANY_HEAD, 600_000);
    leader.shard.publish(Collections.nCopies(3_000, reminder)).join();
    leader.publish(Stream.of("a"));
    create(settings().setUnordered(true));
    TestWorker worker = new TestWorker(50);

    assertThat(worker.finish(1).get(0).getId()).isEqualTo(3_001);
    step(Step.Kind.SEEK, 1_001);
    assertThat(worker.finish(1).get(0).getId()).isEqualTo(3_001);
    assertThat(describe().getCounts().getDelayed()).isEqualTo(2_000);

    leader.moveClock(Duration.ofHours(1));
    assertThat(worker.finish(2_000)).allMatch(lease -> lease.getId() > 1_000);
    assertThat(describe().getGroup().getBacklog()).isZero();
  }

  /**
   * Regression test: a subject counted as 512 bytes regardless of its cursor size, so failures
   * filled the leader's heap.
   */
  @Test
  void limitsInMemorySubjectsWithManyFailures() {
    create(settings().setUnordered(true));
    for (int i = 0; i < 8; i++) {
      publishAndFail(new Subject("s" + i), 1_000, 2);
    }
    TestWorker worker = new TestWorker(100);
    List<Lease> held = new ArrayList<>(List.of(worker.next()));
    held.addAll(worker.nextUntilIdle());

    assertThat(held.stream().map(Lease::getSubject).distinct()).hasSizeLessThan(5);
    held.forEach(lease -> worker.send(lease, ACK));
    assertThat(worker.finish(16 - held.size())).allMatch(lease -> lease.getId() > 1_000);
    worker.awaitIdle(Idle.WAITING);

    leader.moveClock(Duration.ofHours(1));
    assertThat(worker.finish(8_000)).doesNotHaveDuplicates();
    assertThat(describe().getGroup().getBacklog()).isZero();
  }

  /**
   * Publishes messages that have failed and are due in an hour, and then messages without any
   * attempts.
   */
  private void publishAndFail(Subject subject, int failed, int untried) {
    leader.publish(Stream.generate(subject::name).limit(failed + untried));
    long dueMillis = leader.millis() + Duration.ofHours(1).toMillis();
    List<Step> failures =
        LongStream.rangeClosed(1, failed)
            .mapToObj(id -> Step.retry(subject, id, 1, dueMillis, "because"))
            .toList();
    leader.shard.writer().propose(new AdvanceGroup("g", GROUP_ID, failures)).join();
  }

  @Test
  void largeDelayedBacklogDoesNotBlockDueMessages() {
    create(settings().setUnordered(true));
    for (int i = 0; i < 10; i++) {
      leader.shard.publish(Collections.nCopies(1_000, message("s" + i, 0, 3_600_000))).join();
      leader.publish(Stream.of("s" + i));
    }
    TestWorker worker = new TestWorker(1);

    assertThat(worker.finish(10)).map(Lease::getId).containsOnly(1_001L);
    worker.awaitIdle(Idle.WAITING);
  }

  /**
   * Regression test: closed workers were removed only from the head of the wait list, which does
   * not advance in an idle group.
   */
  @Test
  void idleGroupDoesNotLeakClosedWorkers() {
    create(settings());
    leader.publish(Stream.of("a"));
    var call = new WeakReference<>(visit(TestWorker::next));
    new TestWorker(1).awaitIdle(Idle.SUBJECTS_BUSY);

    // Only the leader's worker state references this string.
    var name = new WeakReference<>(visit(worker -> {}).worker.getName());

    await()
        .atMost(TIMEOUT)
        .until(() -> {
          System.gc();
          return call.get() == null && name.get() == null;
        });
  }

  private TestWorker visit(Consumer<TestWorker> use) {
    TestWorker worker = new TestWorker(1);
    use.accept(worker);
    worker.close();
    return worker;
  }

  /**
   * Regression test: large messages were sent to all workers at once, so fifty workers filled the
   * leader's memory.
   */
  @Test
  void throttlesLargeMessagesSentToManyWorkers() {
    create(settings());
    ByteString large = ByteString.copyFrom(new byte[4 << 20]);
    List<TestWorker> workers = Stream.generate(() -> new TestWorker(1)).limit(6).toList();
    frozenNanos.set(System.nanoTime());

    IntStream.range(0, 6)
        .forEach(i ->
            leader
                .shard
                .publish(List.of(NewMessages.of(new Subject("s" + i), large, 0, Map.of(), null)))
                .join());

    await().atMost(TIMEOUT).until(() -> describe().getInFlight() >= 4);
    assertThat(describe().getInFlight()).isEqualTo(4);
    frozenNanos.set(0);
    // Any worker with free capacity may get the rest, including a worker that has just settled a
    // message.
    await()
        .atMost(TIMEOUT)
        .until(() -> {
          workers.stream()
              .filter(worker -> !worker.runs.isEmpty())
              .forEach(worker -> worker.settle(worker.next(), DEAD_LETTER));
          return describe().getGroup().getDeadLetters() == 6;
        });
  }

  /**
   * Regression test: a resend counted as 50 bytes, so one log entry could publish any number of
   * large dead letters.
   */
  @Test
  void resendsLargeDeadLettersInSeparateEntries() {
    create(settings());
    NewMessage large =
        NewMessages.of(new Subject("a"), ByteString.copyFrom(new byte[1 << 20]), 0, Map.of(), null);
    leader.shard.publish(Collections.nCopies(4, large)).join();
    TestWorker worker = new TestWorker(1);
    for (int i = 0; i < 4; i++) {

      worker.settle(worker.next(), DEAD_LETTER);
    }
    worker.close();
    List<Integer> lettersByEntry = new CopyOnWriteArrayList<>();
    leader.listen(changes -> lettersByEntry.add(changes.groups().resent().size()));

    LongStream.rangeClosed(1, 4)
        .mapToObj(id -> CommandCodec.toProto(Step.of(Step.Kind.RESEND, large.subject(), id)))
        .map(step ->
            dispatcher.ask(
                GroupRequest.newBuilder().setGroup("g").setGroupId(GROUP_ID).setStep(step).build()))
        .toList()
        .forEach(CompletableFuture::join);

    await()
        .atMost(TIMEOUT)
        .untilAsserted(() ->
            assertThat(lettersByEntry).filteredOn(count -> count > 0).containsExactly(1, 1, 1, 1));
  }

  @Test
  void skipsReservedExpiredAndPurgedIds() {
    create(settings().setMaxBatchSize(9));
    Subject subject = new Subject("a");
    leader.publish(Stream.of("a", "a"));
    leader.shard.purge(subject, 1).join();
    leader.shard.reserve(subject, 1_000).join();
    leader
        .shard
        .publish(List.of(message("a", 1, 0), message("a", 0, 0), message("a", 1, 0)))
        .join();
    leader.moveClock(Duration.ofSeconds(2));
    TestWorker worker = new TestWorker(1);

    assertThat(worker.finish(2)).map(Lease::getId).containsExactly(2L, 1_004L);

    await().atMost(TIMEOUT).until(() -> describe().getGroup().getBacklog() == 0);
  }

  @Test
  void purgeDiscardsPrefetchedMessages() {
    create(settings());
    leader.publish(Stream.generate(() -> "a").limit(40));
    TestWorker worker = new TestWorker(1);
    Lease first = worker.next();

    leader.shard.purge(new Subject("a"), 30).join();
    worker.settle(first, ACK);

    assertThat(worker.finish(10)).map(Lease::getId).startsWith(31L).endsWith(40L).isSorted();
  }

  /**
   * Regression test: each settlement of a single handler got its own log entry, even though other
   * subjects were waiting.
   */
  @Test
  void batchesSettlementsWhileOtherSubjectsAreReady() {
    create(settings());
    leader.publish(IntStream.range(0, 60).mapToObj(i -> "s" + i));
    TestWorker worker = new TestWorker(1);
    long indexBefore = leader.shard.reader().journalEnd().logIndex();
    long beginNanos = System.nanoTime();

    worker.finish(25);

    long ticks =
        1
            + Duration.ofNanos(System.nanoTime() - beginNanos).toMillis()
                / SubjectScheduler.TICK.toMillis();
    assertThat(leader.shard.reader().journalEnd().logIndex() - indexBefore)
        .isBetween(1L, ticks + 1);
  }

  @Test
  void deadLetterStopsSubjectUntilDroppedAndSeekRevokesLeases() {
    create(settings().setStopOnDeadLetter(true));
    leader.publish(Stream.of("a", "a"));
    TestWorker worker = new TestWorker(2);
    worker.settle(worker.next(), DEAD_LETTER);
    assertThat(describe().getGroup().getStoppedSubjects()).isEqualTo(1);
    worker.awaitIdle(Idle.SUBJECTS_STOPPED);

    assertThat(step(Step.Kind.DROP, 1).getApplied()).isTrue();
    Lease second = worker.next();
    assertThat(step(Step.Kind.SEEK, 4).getRefusal().getReason()).isEqualTo("ID_INVALID");
    step(Step.Kind.SEEK, 1);

    assertThat(names(second, worker.next())).containsExactly("a#2", "a#1");
    assertThat(worker.settle(second, ACK)).isEqualTo(SettleStatus.LEASE_LOST);
  }

  @Test
  void acceptsAnEarlierLeadersLeaseOnlyForTheCurrentAttemptOfAFreeSubject() {
    create(settings().setSubjects(0, "a").setPaused(true));
    leader.publish(Stream.of("a", "a", "b"));
    TestWorker worker = new TestWorker(9);
    Lease valid = inherited(LeaseKind.SESSION, 1, 1);

    assertLost(worker, valid.toBuilder().setSubject("b").build(), ACK);
    assertLost(worker, inherited(LeaseKind.SESSION, 1, 2), EXTEND);
    assertLost(worker, inherited(LeaseKind.SESSION, 3, 1), EXTEND);
    assertThat(worker.settle(valid, EXTEND)).isEqualTo(SettleStatus.SETTLED);
    assertLost(worker, inherited(LeaseKind.SESSION, 2, 1), EXTEND);
  }

  /**
   * Regression test: a worker repeated a settlement whose result was lost in an election, which
   * settled the rewound message without a delivery.
   */
  @ParameterizedTest
  @CsvSource({"DEAD_LETTER, RESEND", "ACK, SEEK"})
  void repeatedSettlementDoesNotUndoARewind(Settlement.Action action, Step.Kind rewind) {
    create(settings().setStopOnDeadLetter(true));
    leader.publish(Stream.of("a"));
    TestWorker worker = new TestWorker(1);
    Lease settled = worker.next();
    worker.settle(settled, action);
    elect();

    assertThat(step(rewind, 1).getApplied()).isTrue();
    TestWorker returned =
        new TestWorker(worker.worker.toBuilder().setReconnects(1).addHeld(settled));

    assertLost(returned, settled, action);
    assertThat(names(returned.next())).containsExactly("a#1");
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void acceptsALateAckOnlyForAnAttemptPulledFromAnUnorderedGroup(boolean isUnordered) {
    create(settings().setUnordered(isUnordered).setPaused(true));
    publishAndFail(new Subject("a"), 1, 0);
    TestWorker worker = new TestWorker(1);

    assertLost(worker, inherited(LeaseKind.DURABLE, 1, 1), ACK);
    assertLost(worker, inherited(LeaseKind.PULLED, 1, 2), ACK);
    assertLost(worker, inherited(LeaseKind.PULLED, 1, 1), RETRY);
    assertThat(worker.settle(inherited(LeaseKind.PULLED, 1, 1), ACK))
        .isEqualTo(isUnordered ? SettleStatus.SETTLED : SettleStatus.LEASE_LOST);
  }

  @Test
  void workerCannotAdoptAnotherWorkersLeaseOrReviveAReleasedLease() {
    create(settings());
    leader.publish(Stream.of("a"));
    TestWorker holder = new TestWorker(1);
    Lease lease = holder.next();
    update(settings().setPaused(true));

    TestWorker other = new TestWorker(holder.worker.toBuilder().setSession(99).addHeld(lease));
    holder.settle(lease, RELEASE);

    assertLost(other, lease, EXTEND);
    assertThat(other.lost).containsExactly(lease.getToken());
  }

  @Test
  void newLeaderTrustsNeitherUnknownSessionsNorOutdatedStreams() {
    create(settings());
    leader.publish(Stream.of("a"));
    TestWorker holder = new TestWorker(1);
    Lease lease = holder.next();

    elect();

    assertLost(new TestWorker(1), lease, EXTEND);
    new TestWorker(holder.worker.toBuilder()).awaitIdle(Idle.NEW_LEADER);
  }

  @Test
  void deliversNothingUntilTheSessionOrTheDurableLeaseIsCommitted() {
    create(settings());
    leader.publish(Stream.of("a"));
    Runnable commit = leader.delayCommits();
    TestWorker unregistered = new TestWorker(1);
    TestWorker durable = receiver();

    durable.awaitIdle(Idle.SUBJECTS_BUSY);
    assertThat(unregistered.runs).isEmpty();

    commit.run();
    assertThat(names(durable.next())).containsExactly("a#1");
  }

  /** Returns a lease on subject "a" whose token this leader has not issued. */
  private static Lease inherited(LeaseKind kind, long id, int attempt) {
    long token = (id << LeaseKind.BITS) | kind.tag;
    return Lease.newBuilder().setSubject("a").setId(id).setAttempt(attempt).setToken(token).build();
  }

  private static void assertLost(TestWorker worker, Lease lease, Settlement.Action action) {
    assertThat(worker.settle(lease, action)).isEqualTo(SettleStatus.LEASE_LOST);
  }

  private static NewMessage message(String subject, int expirationSeconds, long delayMillis) {
    return NewMessages.of(
        new Subject(subject),
        ByteString.EMPTY,
        expirationSeconds,
        Map.of(),
        null,
        NewMessage.ANY_HEAD,
        delayMillis);
  }

  private static LogGroupSettings.Builder settings() {
    return LogGroupSettings.newBuilder()
        .addSubjects(">")
        .setMaxBatchSize(1)
        .setLeaseMillis(600_000)
        .setMaxAttempts(10)
        .setRetryMinMillis(1)
        .setRetryMaxMillis(1);
  }

  private void create(LogGroupSettings.Builder settings) {
    replace(Group.NO_REVISION, settings);
  }

  private void update(LogGroupSettings.Builder settings) {
    replace(1, settings);
  }

  private void replace(long revision, LogGroupSettings.Builder settings) {
    Group group =
        new Group("g", settings.build(), GROUP_ID, GROUP_ID, revision + 1, 1, 0, Progress.NONE);
    assertThat(
            ask(request ->
                    request.setReplace(
                        CommandCodec.toProto(new ReplaceGroup("g", revision, group))))
                .getApplied())
        .isTrue();
  }

  /** Starts a new term. The dispatcher rejects workers until the old term's proposals finish. */
  private void elect() {
    leader.elect();
    GetGroupQuery get = GetGroupQuery.getDefaultInstance();
    await().atMost(TIMEOUT).until(() -> !ask(request -> request.setGet(get)).hasRefusal());
  }

  private GroupState describe() {
    return ask(request -> request.setGet(GetGroupQuery.newBuilder().setMeasure(true))).getGroups(0);
  }

  private GroupResponse step(Step.Kind kind, long id) {
    return ask(
        request -> request.setStep(CommandCodec.toProto(Step.of(kind, new Subject("a"), id))));
  }

  private GroupResponse ask(UnaryOperator<GroupRequest.Builder> request) {
    return dispatcher
        .ask(request.apply(GroupRequest.newBuilder().setGroup("g").setGroupId(GROUP_ID)).build())
        .join();
  }

  private static List<String> names(Lease... leases) {
    return Stream.of(leases).map(lease -> lease.getSubject() + "#" + lease.getId()).toList();
  }

  private static <T> T take(BlockingQueue<T> queue) {
    try {
      return Objects.requireNonNull(
          queue.poll(TIMEOUT.toSeconds(), TimeUnit.SECONDS), "nothing arrived");
    } catch (InterruptedException e) {
      throw new AssertionError(e);
    }
  }

  private final class TestWorker {
    final Worker worker;
    final BlockingQueue<List<Lease>> runs = new LinkedBlockingQueue<>();
    final Set<Long> lost = ConcurrentHashMap.newKeySet();
    volatile boolean rejected;
    volatile String lastFailure = "";
    volatile Map<String, String> lastHeaders = Map.of();

    private final BlockingQueue<SettleStatus> verdicts = new LinkedBlockingQueue<>();
    private final BlockingQueue<Idle> idle = new LinkedBlockingQueue<>();
    private final Link link;
    private volatile int isolation;
    private final Scheduler.Timer pings;
    private final AtomicLong unconfirmedBytes = new AtomicLong();
    private int inFlight;

    TestWorker(int concurrency) {
      this(
          Worker.newBuilder()
              .setGroup("g")
              .setConcurrency(concurrency)
              .setSession(++sessions)
              .setName("w" + sessions));
    }

    TestWorker(Worker.Builder builder) {
      this(builder, false);
    }

    TestWorker(Worker.Builder builder, boolean isDurable) {
      worker = builder.build();
      link =
          dispatcher.attach(
              Attach.newBuilder()
                  .setGroupId(GROUP_ID)
                  .setWorker(worker)
                  .setDurable(isDurable)
                  .build(),
              this::receive);
      pings =
          counting.every(
              Duration.ZERO,
              Duration.ofMillis(100),
              () ->
                  link.send(
                      DispatchRequest.newBuilder().setPingNanos(0).setIsolated(isolation).build()));
    }

    void close() {
      pings.cancel();
      link.close();
    }

    void leave() {
      link.send(DispatchRequest.newBuilder().setLeave(true).build());
      await()
          .atMost(TIMEOUT)
          .until(() ->
              leader.shard.reader().workers(leader.shard.reader().groups("", 1).get(0)).isEmpty());
    }

    /** Returns the leases that arrive until the leader has responded to two more pings. */
    List<Lease> nextUntilIdle() {
      idle.clear();
      await().atMost(TIMEOUT).until(() -> idle.size() > 2);
      List<List<Lease>> arrived = new ArrayList<>();
      runs.drainTo(arrived);
      return arrived.stream().flatMap(List::stream).toList();
    }

    private void receive(DispatchResponse frame) {
      for (DispatchedBatch run : frame.getBatchesList()) {
        lastFailure = run.getMessages(0).getLastFailure();
        lastHeaders = MessageFrame.headers(run.getMessages(0).getMessage().toByteArray());
        unconfirmedBytes.addAndGet(run.getSerializedSize());
      }
      frame
          .getBatchesList()
          .forEach(run ->
              runs.add(run.getMessagesList().stream().map(DispatchedMessage::getLease).toList()));
      if (frame.getIsolation() > 0) {
        isolation = frame.getIsolation();
      }
      lost.addAll(frame.getLostList());
      verdicts.addAll(frame.getSettleStatusesList());
      if (frame.hasStatus()) {
        idle.add(frame.getStatus().getIdleBecause());
      }
      if (frame.hasRefusal()) {
        rejected = true;
      }
    }

    List<Lease> nextRun() {
      return take(runs);
    }

    Lease next() {
      List<Lease> run = nextRun();
      assertThat(run).hasSize(1);
      return run.get(0);
    }

    void send(Lease lease, Settlement.Action action) {
      inFlight++;
      link.send(
          DispatchRequest.newBuilder()
              .setReadBytes(unconfirmedBytes.getAndSet(0))
              .addSettlements(
                  Settlement.newBuilder().setLease(lease).setAction(action).setReason("because"))
              .build());
    }

    SettleStatus verdict() {
      inFlight--;
      return take(verdicts);
    }

    SettleStatus settle(Lease lease, Settlement.Action action) {
      send(lease, action);
      return verdict();
    }

    /** Acknowledges the given number of messages, and returns them in arrival order. */
    List<Lease> finish(int messages) {
      List<Lease> order = new ArrayList<>();
      while (order.size() < messages) {
        order.add(next());
        send(order.getLast(), ACK);
      }
      while (inFlight > 0) {
        assertThat(verdict()).isEqualTo(SettleStatus.SETTLED);
      }
      return order;
    }

    /** Waits for a new status with this reason, and asserts that no batch has arrived. */
    void awaitIdle(Idle reason) {
      idle.clear();
      await()
          .pollInterval(Duration.ofMillis(10))
          .atMost(TIMEOUT)
          .untilAsserted(() -> assertThat(idle).contains(reason));
      assertThat(runs).isEmpty();
    }
  }
}

package org.raftbroker.raft.write;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessage.Content;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.Tenants;
import org.raftbroker.raft.apply.Applied;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.raft.consensus.ReplicatedLog;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

class GroupCommitTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final Forwarder NOBODY =
      (member, shard, submissions) -> CompletableFuture.failedFuture(new IllegalStateException());
  private static final GroupCommitConfig LONG_TIMEOUTS =
      new GroupCommitConfig(64 * 1024, 64, 1 << 20, Duration.ofSeconds(30));

  private static final ApplyCost NO_GROUPS = new ApplyCost(subject -> 0, () -> 1, () -> true);
  private static final ApplyCost MANY_GROUPS =
      new ApplyCost(subject -> subject.name().startsWith("acme.") ? 1_001 : 0, () -> 1, () -> true);
  private static final Tenants ACME = new Tenants(Map.of("acme.", "acme"));

  private Tenants tenants = Tenants.NONE;

  @TempDir Path directory;
  private final ScheduledExecutorService timer = Executors.newScheduledThreadPool(2);

  @AfterEach
  void stopTimer() throws Exception {
    timer.shutdownNow();
    assertThat(timer.awaitTermination(10, TimeUnit.SECONDS)).isTrue();
  }

  @ParameterizedTest
  @ValueSource(longs = {1, 2, 3, 4, 5, 6, 7, 8})
  void appliesEachMessageOnceAndInOrderDespiteFailures(long seed) throws Exception {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        UnreliableLog log = new UnreliableLog(stores.open(directory), seed)) {
      GroupCommit here = groupCommit("n1", log, LONG_TIMEOUTS);
      GroupCommit there = groupCommit("n2", log, LONG_TIMEOUTS);
      List<CompletableFuture<Outcome>> fromHere = new ArrayList<>();
      List<CompletableFuture<Outcome>> fromThere = new ArrayList<>();
      for (int i = 0; i < 1_000; i++) {
        fromHere.add(here.publish(List.of(message("here-" + i)), null));
        fromThere.add(there.publish(List.of(message("there-" + i)), null));
      }

      Map<Long, String> bodyById = new HashMap<>();
      recordRising(fromHere, "here-", bodyById);
      recordRising(fromThere, "there-", bodyById);

      assertThat(log.bodyById()).as("seed %d", seed).isEqualTo(bodyById).hasSize(2_000);
      assertThat(log.failures).as("the log was not unreliable").isPositive();
    }
  }

  @Test
  void laterMessagesDoNotOvertakeATimedOutMessage() throws Exception {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        UnreliableLog log = new UnreliableLog(stores.open(directory), 1)) {
      log.dropResponses();
      GroupCommit commit =
          groupCommit(
              "n1", log, new GroupCommitConfig(64 * 1024, 64, 1 << 20, Duration.ofSeconds(2)));
      PublishFence fence = new PublishFence();
      var first = commit.publish(List.of(message("first")), fence);
      // The second message has time left when the first message times out.
      Executor later = CompletableFuture.delayedExecutor(1, TimeUnit.SECONDS);
      var queued =
          CompletableFuture.supplyAsync(() -> List.of(message("queued")), later)
              .thenCompose(messages -> commit.publish(messages, fence));

      assertRejected(first, Reason.TIMED_OUT);
      Awaitility.await().until(() -> fence.failure() != null);
      log.restoreResponses();

      assertRejected(queued, Reason.TIMED_OUT);
      assertRejected(commit.publish(List.of(message("new")), fence), Reason.TIMED_OUT);
      assertThat(commit.publish(List.of(message("other", 1)), fence).join().id(0)).isOne();
      assertThat(commit.publish(List.of(message("unrelated")), null).join().id(0)).isPositive();
      assertThat(log.bodyById().values()).doesNotContain("queued", "new");
    }
  }

  @Test
  void stalledShardRejectsItsNewestMessagesAboveItsShare() throws Exception {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        UnreliableLog log = new UnreliableLog(stores.open(directory), 1)) {
      log.dropResponses();
      GroupCommit commit = groupCommit("n1", log, LONG_TIMEOUTS);
      commit.splits.begin(HashRange.ALL.kept(), shards -> {});
      PublishFence fence = new PublishFence();
      var outcomes =
          Stream.generate(() -> commit.publish(List.of(message("a", 50_000)), fence))
              .limit(16)
              .toList();

      assertRejected(outcomes.get(15), Reason.OVERLOADED);

      assertThat(fence.causeOf(new Subject("a"))).isNotNull();
      assertThat(outcomes.subList(0, 3)).noneMatch(CompletableFuture::isDone);
    }
  }

  @Test
  void queuedCommandsShareEntriesAndStayOrderedWithMessages() throws Exception {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        UnreliableLog log = new UnreliableLog(stores.open(directory), 1)) {
      log.dropResponses();
      GroupCommit commit = groupCommit("n1", log, LONG_TIMEOUTS);
      List<CompletableFuture<Outcome>> outcomes = new ArrayList<>();
      for (int i = 0; i < 2_000; i++) {
        outcomes.add(
            i % 500 == 0
                ? commit.publish(List.of(message("a")), null)
                : commit.submit(Command.reserveIds(ORDERS, 1)));
      }
      log.restoreResponses();

      for (int i = 0; i < outcomes.size(); i++) {
        assertThat(outcomes.get(i).get(30, TimeUnit.SECONDS).id(0)).isEqualTo(i + 1);
      }
      assertThat(log.store.appliedIndex()).isLessThan(200);
    }
  }

  @Test
  void submissionTriggeredByCompletionJoinsNextEntry() throws Exception {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        UnreliableLog log = new UnreliableLog(stores.open(directory), 1)) {
      log.dropResponses();
      EntryQueue entries =
          new EntryQueue(
              0,
              log,
              WriteContexts.of("n1", LONG_TIMEOUTS, NOBODY, shard -> List.of(), timer, 5_000),
              NO_GROUPS,
              OptionalInt::empty,
              () -> null);
      Submission any = new Submission(Submission.NO_ORIGIN, 0, Command.reserveIds(ORDERS, 1));
      var _ = entries.add(any).exceptionallyCompose(deposed -> entries.add(any));
      var _ = entries.add(any);

      log.restoreResponses();

      assertThat(log.entrySizes).containsExactly(1, 2);
    }
  }

  /**
   * Regression test: one batch for subjects with many groups produced an entry that no replica
   * could apply.
   */
  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void interleavesOtherTenantsWithPartsOfCostlyBatch(boolean senderKnowsGroups) throws Exception {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        UnreliableLog log = new UnreliableLog(stores.open(directory), 1)) {
      tenants = ACME;
      log.dropResponses();
      GroupCommit commit =
          groupCommit(
              "n1", log, LONG_TIMEOUTS, senderKnowsGroups ? MANY_GROUPS : NO_GROUPS, MANY_GROUPS);
      CompletableFuture<Outcome> costly =
          commit.publish(
              IntStream.range(0, 2_000).mapToObj(i -> message("acme." + i % 100, 0)).toList(),
              null);
      CompletableFuture<Outcome> other = commit.publish(List.of(message("a")), null);

      log.restoreResponses();

      assertThat(other.get(30, TimeUnit.SECONDS).id(0)).isOne();
      Outcome outcome = costly.get(30, TimeUnit.SECONDS);
      for (int i = 0; i < 2_000; i++) {
        assertThat(outcome.id(i)).isEqualTo(1 + i / 100);
      }
      assertThat(log.appliedSubjects).allMatch(entry -> entry.size() <= 9);
      assertThat(log.appliedSubjects.stream().flatMap(List::stream).limit(100)).contains(ORDERS);
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void costlyAppendsAreSeparatedButNeverDivided(boolean senderKnowsGroups) throws Exception {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        UnreliableLog log = new UnreliableLog(stores.open(directory), 1)) {
      GroupCommit commit =
          groupCommit(
              "n1", log, LONG_TIMEOUTS, senderKnowsGroups ? MANY_GROUPS : NO_GROUPS, MANY_GROUPS);
      var rest = Collections.nCopies(999, new Content(ByteString.EMPTY, Map.of()));
      List<NewMessage> messages =
          List.of(
              message("acme.a", 0),
              message("acme.a", 0).followedBy(rest),
              message("acme.b", 0).followedBy(rest));

      Outcome outcome = commit.publish(messages, null).get(30, TimeUnit.SECONDS);

      assertThat(outcome).isEqualTo(new Outcome(new long[] {1, 1_001, 1_000}, new int[0]));
      assertThat(log.appliedSubjects)
          .map(List::size)
          .contains(1, 1_000)
          .allMatch(size -> size <= 1_000);
    }
  }

  @Test
  void costlySubmissionsFromDifferentNodesUseSeparateEntries() throws Exception {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        UnreliableLog log = new UnreliableLog(stores.open(directory), 1)) {
      log.dropResponses();
      EntryQueue entries =
          new EntryQueue(
              0,
              log,
              WriteContexts.of("n1", LONG_TIMEOUTS, NOBODY, shard -> List.of(), timer, 5_000),
              MANY_GROUPS,
              OptionalInt::empty,
              () -> null);
      Command costly =
          new AppendBatch(IntStream.range(0, 3).mapToObj(i -> message("acme." + i, 0)).toList());
      Command cheap = Command.reserveIds(ORDERS, 1);
      CompletableFuture<?>[] outcomes =
          Stream.of(
                  new Submission(1, 1, cheap),
                  new Submission(2, 1, costly),
                  new Submission(3, 1, costly),
                  new Submission(3, 2, cheap),
                  new Submission(4, 1, cheap))
              .map(entries::add)
              .toArray(CompletableFuture<?>[]::new);

      log.restoreResponses();
      CompletableFuture.allOf(outcomes).handle((done, lost) -> true).get(30, TimeUnit.SECONDS);

      assertThat(log.entrySizes).as("origin 4 overtakes origin 3").containsExactly(1, 2, 2);
    }
  }

  @Test
  void preservesSubjectOrderWhenTenantChanges() throws Exception {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        UnreliableLog log = new UnreliableLog(stores.open(directory), 1)) {
      log.dropResponses();
      GroupCommit commit = groupCommit("n1", log, LONG_TIMEOUTS);
      List<CompletableFuture<Outcome>> outcomes = new ArrayList<>();
      for (int i = 0; i < 300; i++) {
        tenants = i / 50 % 2 == 0 ? Tenants.NONE : ACME;
        outcomes.add(commit.publish(List.of(message("other", 0), message("acme.a", 0)), null));
      }

      log.restoreResponses();

      for (int i = 0; i < 300; i++) {
        Outcome outcome = outcomes.get(i).get(30, TimeUnit.SECONDS);
        assertThat(List.of(outcome.id(0), outcome.id(1))).containsOnly(i + 1L);
      }
    }
  }

  @Test
  void limitsLargeMessagesInFlightToLeader() throws Exception {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        UnreliableLog log = new UnreliableLog(stores.open(directory), 1)) {
      log.dropResponses();
      GroupCommit commit = groupCommit("n1", log, LONG_TIMEOUTS);
      for (int i = 0; i < 5; i++) {
        var _ = commit.publish(List.of(message("x".repeat(200_000))), null);
      }

      assertThat(log.inFlight())
          .as("the first leaves room for one more: four batches have 256 KiB")
          .isEqualTo(2);
    }
  }

  @Test
  void rejectsRequestsAfterClose() throws Exception {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        UnreliableLog log = new UnreliableLog(stores.open(directory), 1)) {
      GroupCommit commit = groupCommit("n1", log, LONG_TIMEOUTS);
      CompletableFuture<Outcome> before = commit.publish(List.of(message("a")), null);
      commit.close().get(30, TimeUnit.SECONDS);

      assertThat(before).isCompleted();
      assertRejected(commit.publish(List.of(message("b")), null), Reason.SHUTTING_DOWN);
    }
  }

  @Test
  void doesNotSplitAPublishLargerThanABatch() throws Exception {
    try (RocksStores stores = new RocksStores(StoreConfig.DEFAULT, 1);
        UnreliableLog log = new UnreliableLog(stores.open(directory), 7)) {
      GroupCommit commit = groupCommit("n1", log, LONG_TIMEOUTS);
      List<NewMessage> messages = new ArrayList<>();
      for (int i = 0; i < 500; i++) {
        messages.add(message("m" + i));
      }

      Outcome outcome = commit.publish(messages, null).get(30, TimeUnit.SECONDS);

      assertThat(outcome.size()).isEqualTo(500);
      for (int i = 0; i < 500; i++) {
        assertThat(outcome.id(i)).isEqualTo(i + 1);
      }
    }
  }

  private GroupCommit groupCommit(String self, UnreliableLog log, GroupCommitConfig config) {
    return groupCommit(self, log, config, NO_GROUPS, NO_GROUPS);
  }

  private GroupCommit groupCommit(
      String self,
      UnreliableLog log,
      GroupCommitConfig config,
      ApplyCost atSender,
      ApplyCost atLeader) {
    WriteContext shared = WriteContexts.of(self, config, NOBODY, shard -> List.of(), timer, 5_000);
    return new GroupCommit(
        0,
        shared,
        new LeaderSearch(0, log, () -> true, shared, System::nanoTime),
        new EntryQueue(0, log, shared, atLeader, OptionalInt::empty, () -> null),
        atSender,
        () -> tenants);
  }

  private static void recordRising(
      List<CompletableFuture<Outcome>> outcomes, String prefix, Map<Long, String> bodyById)
      throws Exception {
    long previous = 0;
    for (int i = 0; i < outcomes.size(); i++) {
      long id = outcomes.get(i).get(60, TimeUnit.SECONDS).id(0);
      assertThat(id).isGreaterThan(previous);
      previous = id;
      assertThat(bodyById.put(id, prefix + i)).isNull();
    }
  }

  private static void assertRejected(CompletableFuture<Outcome> outcome, Reason reason) {
    assertThatThrownBy(() -> outcome.get(30, TimeUnit.SECONDS))
        .isInstanceOf(ExecutionException.class)
        .cause()
        .isInstanceOfSatisfying(
            BrokerException.class, e -> assertThat(e.reason()).isEqualTo(reason));
  }

  private static NewMessage message(String subject, int bytes) {
    return NewMessages.of(
        new Subject(subject), ByteString.copyFrom(new byte[bytes]), 0, Map.of(), null);
  }

  private static NewMessage message(String body) {
    return NewMessages.of(ORDERS, ByteString.copyFromUtf8(body), 0, Map.of(), null);
  }

  /**
   * A log that simulates the faults of a leader change: it loses entries, applies some without a
   * response, and responds late and out of order. It applies entries with the real rules to a real
   * store.
   */
  private final class UnreliableLog implements ReplicatedLog, AutoCloseable {
    private final RocksShardStore store;
    private final Random random;
    private long lastIndex = -1;
    private boolean unacknowledged;
    private final List<CompletableFuture<List<Outcome>>> unheard = new ArrayList<>();
    final List<Integer> entrySizes = new ArrayList<>();
    int failures;
    final List<List<Subject>> appliedSubjects = new ArrayList<>();

    UnreliableLog(RocksShardStore store, long seed) {
      this.store = store;
      var raise =
          new Submission(Submission.NO_ORIGIN, 0, Command.raiseLevel(FeatureLevel.supported()));
      store.write(
          Applier.apply(store.view(), new Entry(1, ++lastIndex, 0, List.of(raise))).changes());
      this.random = new Random(seed);
    }

    @Override
    public synchronized CompletableFuture<List<Outcome>> append(List<Submission> submissions) {
      CompletableFuture<List<Outcome>> response = new CompletableFuture<>();
      entrySizes.add(submissions.size());
      if (unacknowledged) {
        unheard.add(response);
        return response;
      }
      int fate = random.nextInt(10);
      List<Outcome> outcomes = fate == 0 ? List.of() : apply(submissions);
      boolean isReported = fate > 2;
      if (!isReported) {
        failures++;
      }
      Runnable tell =
          () -> {
            if (isReported) {
              response.complete(outcomes);
            } else {
              response.completeExceptionally(new CompletionException("leader lost", null));
            }
          };
      if (random.nextInt(4) == 0) {
        tell.run(); // as if the caller's thread had been descheduled meanwhile
      } else {
        var _ = timer.schedule(tell, random.nextInt(3_000), TimeUnit.MICROSECONDS);
      }
      return response;
    }

    /** Simulates a leader that has lost its quorum, so that no entry is committed. */
    synchronized void dropResponses() {
      unacknowledged = true;
    }

    synchronized int inFlight() {
      return unheard.size();
    }

    /** Simulates a leader stepping down, which fails all pending proposals. */
    void restoreResponses() {
      List<CompletableFuture<List<Outcome>>> lost;
      synchronized (this) {
        unacknowledged = false;
        lost = List.copyOf(unheard);
      }
      lost.forEach(
          response -> response.completeExceptionally(new IllegalStateException("deposed")));
    }

    private List<Outcome> apply(List<Submission> submissions) {
      List<Submission> decoded =
          CommandCodec.fromProto(CommandCodec.toProto(submissions).getSubmissionsList());
      Applied applied = Applier.apply(store.view(), new Entry(1, ++lastIndex, 1_000, decoded));
      store.write(applied.changes());
      appliedSubjects.add(
          applied.changes().messages().stream().map(StoredMessage::subject).toList());
      return applied.outcomes();
    }

    synchronized Map<Long, String> bodyById() throws Exception {
      Map<Long, String> bodies = new HashMap<>();
      for (StoredMessage message : store.reader().read(ORDERS, 1, Integer.MAX_VALUE)) {
        bodies.put(
            message.id(),
            org.raftbroker.proto.MessageResponse.parseFrom(message.frame())
                .getBody()
                .toStringUtf8());
      }
      return bodies;
    }

    @Override
    public boolean leads() {
      return true;
    }

    @Override
    public @Nullable String leaderId() {
      return "n1";
    }

    @Override
    public long leaderlessMillis() {
      return 0;
    }

    @Override
    public RaftState raftState() {
      throw new UnsupportedOperationException("nobody reads here");
    }

    @Override
    public CompletableFuture<Void> applied(long index) {
      throw new UnsupportedOperationException("nobody reads here");
    }

    @Override
    public @Nullable String problem() {
      return null;
    }

    @Override
    public void close() {
      store.close();
    }
  }
}

package org.raftbroker.engine;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;

import com.google.protobuf.ByteString;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.dispatch.Link;
import org.raftbroker.engine.queue.dispatch.RemoteDispatchers;
import org.raftbroker.engine.subscription.Feeds;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.Peers;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.raft.apply.Applied;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.apply.IdSkip;
import org.raftbroker.raft.apply.RecoveryRules;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.consensus.CatchUpStatus;
import org.raftbroker.raft.consensus.RaftReplica;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.raft.consensus.ReplicaDirectory;
import org.raftbroker.raft.consensus.ReplicaStatus;
import org.raftbroker.raft.consensus.ReplicatedLog;
import org.raftbroker.raft.read.ShardQueries;
import org.raftbroker.raft.read.ShardReads;
import org.raftbroker.raft.read.SubjectBounds;
import org.raftbroker.raft.write.CommitObserver;
import org.raftbroker.raft.write.GroupCommitConfig;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;

/**
 * A {@link ReplicatedShard} that this node leads alone: the real store, rules and group commit,
 * with one thread instead of the Raft log. It runs at the current feature level. A test can move
 * its clock, trigger elections and inject faults.
 */
@NullMarked
public final class TestShard
    implements ReplicatedLog,
        RaftReplica,
        CommitObserver,
        Peers,
        RemoteDispatchers,
        InstantSource,
        AutoCloseable {
  /** The remote feeds of a single-node cluster. */
  public static final Feeds NO_FEEDS =
      (shard, subject, fromId, follower) -> {
        throw alone();
      };

  private static final long JOURNAL_BYTES = 1 << 20;

  public final ReplicatedShard shard;
  public final ReplicatedShards shards;

  private final RocksStores stores;
  private final InstantSource clock;
  private final Cluster cluster;
  private volatile boolean isLeader;
  public final Scheduler timer = SystemScheduler.create("timer", 1);
  private final ExecutorService applyThread = Executors.newSingleThreadExecutor();
  private final AtomicLong aheadMillis = new AtomicLong();
  private final AtomicLong term = new AtomicLong(1);
  private volatile Consumer<Changes> listener = changes -> {};
  private volatile boolean hasMajority = true;
  private volatile RocksShardStore store;
  private final AtomicInteger pendingSnapshots = new AtomicInteger();

  // Guarded by this.
  private final List<CompletableFuture<Boolean>> gates = new ArrayList<>();
  private boolean holdsPublishes;
  private int heldMessages;

  public volatile boolean isNearlyFull;
  public volatile boolean isServing;
  public volatile boolean knowsLeader;

  /** The member that this replica reports as the leader, if it knows one. */
  public volatile String leader = "n1";

  public volatile OptionalInt initialLevel = OptionalInt.of(FeatureLevel.FIRST);

  /** The number of further entries that the log rejects. */
  public final AtomicInteger entriesToReject = new AtomicInteger();

  /** Whether the log rejects new entries, as it does during a leadership transfer. */
  public volatile boolean rejectsEntries;

  /** Whether the replica never reaches the commit index. */
  public volatile boolean isLagging;

  /** Whether the shard lists no subjects until its next read barrier. */
  public volatile boolean isStale;

  /** The errors for the feature levels that the cluster has not reached. */
  public final Map<Integer, BrokerException> levelRejections = new ConcurrentHashMap<>();

  /** Subjects whose reads never complete, as with an unresponsive archive. */
  public final Set<Subject> hangingSubjects = ConcurrentHashMap.newKeySet();

  /** Runs on the reading thread after each store read, for example to apply an entry. */
  public volatile Runnable afterRead = () -> {};

  /** The total size of the lists that store reads have returned. */
  public final AtomicLong listedRows = new AtomicLong();

  /** Bounds that were read after a read barrier are returned once this future completes. */
  public volatile CompletableFuture<Boolean> currentBounds = completedFuture(true);

  public volatile ReplicaStatus.Role role = ReplicaStatus.Role.LEADER;
  public volatile @Nullable CatchUpStatus catchUp;
  public volatile @Nullable String impairment;
  public volatile Supplier<ReplicaStatus> status = this::storeStatus;

  public TestShard(Path directory) {
    this(directory, 0, InstantSource.system());
  }

  /** Creates a shard at the last feature level whose journal drops the rows of local messages. */
  public static TestShard withJournalLimit(Path directory, long journalBytes) {
    return new TestShard(
        directory, journalBytes, FeatureLevel.RECOVERY, 0, InstantSource.system(), null);
  }

  public TestShard(Path directory, int number, InstantSource clock) {
    this(directory, JOURNAL_BYTES, FeatureLevel.supported(), number, clock, null);
  }

  /** Creates a replica that is not the leader, and does not serve until a test enables it. */
  public static TestShard follower(Path directory, int number, Cluster cluster) {
    return new TestShard(
        directory,
        JOURNAL_BYTES,
        FeatureLevel.supported(),
        number,
        InstantSource.system(),
        cluster);
  }

  /** This node's ID, its peers, and the members that host replicas. */
  public record Cluster(String selfId, Peers peers, List<String> replicas, long timeoutMillis) {}

  private TestShard(
      Path directory,
      long journalBytes,
      int level,
      int number,
      InstantSource clock,
      @Nullable Cluster remote) {
    this.clock = clock;
    isLeader = remote == null;
    isServing = isLeader;
    knowsLeader = isLeader;
    cluster = remote == null ? new Cluster("n1", this, List.of("n1"), 200) : remote;
    stores = new RocksStores(StoreConfig.DEFAULT, 1, 32 << 20, journalBytes, Long.MAX_VALUE);
    store = open(directory, level);
    var shared =
        new ReplicatedShard.Context(
            cluster.selfId,
            GroupCommitConfig.DEFAULT,
            cluster.peers,
            this,
            timer,
            timer,
            this::millis,
            cluster.timeoutMillis,
            null,
            new ReplicaDirectory() {
              @Override
              public List<String> replicas(int any) {
                return cluster.replicas;
              }

              @Override
              public @Nullable BrokerException rejection(int level) {
                return levelRejections.get(level);
              }

              @Override
              public OptionalInt initialLevel() {
                return initialLevel;
              }
            });
    ShardReader reader =
        proxy(
            ShardReader.class,
            (self, method, args) -> {
              Object result = method.invoke(store.reader(), args);
              listedRows.addAndGet(result instanceof List<?> rows ? rows.size() : 0);
              afterRead.run();
              return result;
            });
    shard = new ReplicatedShard(number, this, reader, this, shared);
    shards = new ReplicatedShards(Layout.of(1), any -> shard);
  }

  /**
   * Combines shards. Held publishes, hanging reads and stale lists affect only the returned
   * instance.
   */
  public static Shards combine(List<TestShard> byNumber) {
    return new FixedShards(byNumber.stream().map(TestShard::withFaults).toList());
  }

  private record FixedShards(List<Shard> all) implements Shards {
    @Override
    public Layout layout() {
      return Layout.of(all.size());
    }

    @Override
    public void extendTo(int count) {
      if (count > all.size()) {
        throw new IllegalStateException("test shards cannot be split");
      }
    }
  }

  @SuppressWarnings("unchecked") // the argument of Shard.publish
  private Shard withFaults() {
    ShardReads reads = readsWithFaults();
    return proxy(
        Shard.class,
        (self, method, args) ->
            switch (method.getName()) {
              case "publish" -> publishOrHold((List<NewMessage>) args[0]);
              case "reads" -> reads;
              default -> method.invoke(shard, args);
            });
  }

  private ShardReads readsWithFaults() {
    ShardReads reads = shard.reads();
    return proxy(
        ShardReads.class,
        (self, method, args) -> {
          boolean hangs =
              args != null
                  && args[0] instanceof Subject subject
                  && hangingSubjects.contains(subject);
          return switch (method.getName()) {
            case "read" -> hangs ? new CompletableFuture<>() : method.invoke(reads, args);
            case "isStoredLocally" -> !hangs && (boolean) method.invoke(reads, args);
            case "subjects" -> isStale ? completedFuture(List.of()) : method.invoke(reads, args);
            case "bounds" -> bounds(reads, Objects.requireNonNull(args));
            case "readBarrier" -> reads.readBarrier().thenRun(() -> isStale = false);
            default -> method.invoke(reads, args);
          };
        });
  }

  private CompletableFuture<SubjectBounds> bounds(ShardReads reads, Object[] args) {
    boolean upToDate = (boolean) args[1];
    CompletableFuture<SubjectBounds> read = reads.bounds((Subject) args[0], upToDate);
    return upToDate
        ? read.thenCompose(bounds -> currentBounds.thenApply(released -> bounds))
        : read;
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    InvocationHandler unwrapping =
        (self, method, args) -> {
          try {
            return handler.invoke(self, method, args);
          } catch (InvocationTargetException e) {
            throw e.getTargetException();
          }
        };
    return type.cast(
        Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, unwrapping));
  }

  private synchronized CompletableFuture<Outcome> publishOrHold(List<NewMessage> messages) {
    if (!holdsPublishes) {
      return shard.publish(messages);
    }
    var gate = new CompletableFuture<Boolean>();
    gates.add(gate);
    heldMessages += messages.size();
    return gate.thenCompose(released -> shard.publish(messages));
  }

  /** Makes publishes wait, as they do without a quorum. */
  public synchronized void holdPublishes() {
    holdsPublishes = true;
  }

  /** Returns the total number of messages that have been held. */
  public synchronized int heldMessages() {
    return heldMessages;
  }

  public synchronized void releasePublishes() {
    holdsPublishes = false;
    gates.forEach(gate -> gate.complete(true));
  }

  public synchronized void failPublishes(BrokerException error) {
    gates.forEach(gate -> gate.completeExceptionally(error));
  }

  /** Stores messages as a snapshot installation does, without reporting them to the listener. */
  public CompletableFuture<Outcome> skipAhead(List<NewMessage> messages) {
    pendingSnapshots.incrementAndGet();
    return shard
        .publish(messages)
        .whenComplete((outcome, failure) -> pendingSnapshots.decrementAndGet());
  }

  /** Applies a command directly, also on a follower. */
  public void apply(Command command) {
    append(List.of(new Submission(Submission.NO_ORIGIN, 0, command))).join();
  }

  /** Closes the store while it is in use, so that every later read fails. */
  public void closeStore() {
    store.close();
  }

  /** Replaces the store with an empty store, as after corruption. No write may be in flight. */
  public void startEmpty(Path directory) {
    startEmpty(directory, FeatureLevel.supported());
  }

  /** Replaces the store with an empty store at the given feature level. */
  public void startEmpty(Path directory, int level) {
    store.close();
    store = open(directory, level);
  }

  private RocksShardStore open(Path directory, int level) {
    RocksShardStore opened = stores.open(directory);
    var raise = new Submission(Submission.NO_ORIGIN, 0, Command.raiseLevel(level));
    var entry = new Entry(term.get(), opened.appliedIndex() + 1, 0, List.of(raise));
    opened.write(Applier.apply(opened.view(), entry).changes());
    return opened;
  }

  /** Reports applied messages and installed snapshots to {@code delivery}. */
  public void deliverTo(ApplyListener delivery) {
    listen(changes -> {
      if (pendingSnapshots.get() > 0) {
        delivery.onSkippedAhead(shard.number());
        return;
      }
      if (!changes.messages().isEmpty()) {
        delivery.onApplied(shard.number(), changes.messages());
      }
      delivery.onChanged(shard.number(), changes);
    });
  }

  /** Registers a listener for the changes of each applied entry. */
  public void listen(Consumer<Changes> applied) {
    listener = applied;
  }

  /** Publishes one empty message on each subject, in one batch. */
  public void publish(Stream<String> subjects) {
    shard
        .publish(
            subjects
                .map(name -> NewMessages.of(new Subject(name), ByteString.EMPTY, 0, Map.of(), null))
                .toList())
        .join();
  }

  public void moveClock(Duration by) {
    aheadMillis.addAndGet(by.toMillis());
  }

  /** Records a disaster recovery at the current time. No write may be in flight. */
  public void recover() {
    store.write(
        new RecoveryRules(store.view(), term.get(), store.appliedIndex() + 1)
            .recover(
                new IdSkip(1_000, false, 0)
                    .decide(store.view(), store.view().lastTimeMillis(), millis(), false),
                HashRange.ALL,
                null));
  }

  public void elect() {
    term.incrementAndGet();
  }

  public void stepDown() {
    isLeader = false;
  }

  public void loseMajority() {
    hasMajority = false;
  }

  /** Holds back commits until the returned callback is run. */
  public Runnable delayCommits() {
    CompletableFuture<Boolean> over = new CompletableFuture<>();
    applyThread.execute(over::join);
    return () -> over.complete(true);
  }

  @Override
  public Instant instant() {
    return clock.instant().plusMillis(aheadMillis.get());
  }

  @Override
  public CompletableFuture<List<Outcome>> append(List<Submission> submissions) {
    if (rejectsEntries || entriesToReject.getAndUpdate(left -> Math.max(0, left - 1)) > 0) {
      return failedFuture(new IllegalStateException("the leader is stepping down"));
    }
    return CompletableFuture.supplyAsync(
        () -> {
          Applied applied =
              Applier.apply(
                  store.view(),
                  new Entry(term.get(), store.appliedIndex() + 1, millis(), submissions));
          store.write(applied.changes());
          listener.accept(applied.changes());
          return applied.outcomes();
        },
        applyThread);
  }

  @Override
  public boolean leads() {
    return isLeader;
  }

  @Override
  public @Nullable String leaderId() {
    return knowsLeader ? leader : null;
  }

  @Override
  public long leaderlessMillis() {
    return 0;
  }

  @Override
  public RaftState raftState() {
    return new RaftState(
        term.get(),
        true,
        store.appliedIndex(),
        hasMajority ? Set.of(cluster.selfId) : Set.of("n1", "n2"),
        Set.of());
  }

  @Override
  public CompletableFuture<Void> applied(long index) {
    return isLagging ? new CompletableFuture<>() : completedFuture(null);
  }

  @Override
  public @Nullable String problem() {
    return null;
  }

  @Override
  public boolean isNearlyFull() {
    return isNearlyFull;
  }

  @Override
  public @Nullable String impairment() {
    return impairment;
  }

  @Override
  public @Nullable BrokerException diskFull() {
    return null;
  }

  @Override
  public boolean serves() {
    return isServing;
  }

  @Override
  public ReplicaStatus status() {
    return isServing || catchUp != null ? status.get() : ReplicaStatus.absent(shard.number(), null);
  }

  private ReplicaStatus storeStatus() {
    long index = store.appliedIndex();
    return new ReplicaStatus(
        shard.number(),
        role,
        "n1",
        term.get(),
        index,
        index,
        -1,
        store.diskBytes(),
        store.subjects(),
        null,
        store.reader().archive(),
        false,
        List.of("n1"),
        catchUp);
  }

  @Override
  public CompletableFuture<String> transferLeadership(@Nullable String toMemberId) {
    return failedFuture(new BrokerException(Reason.TRANSFER_FAILED, "there is only one replica"));
  }

  @Override
  public CompletableFuture<List<Outcome>> forward(
      String memberId, int number, List<Submission> submissions) {
    return failedFuture(alone());
  }

  @Override
  public ShardQueries replica(String memberId, int number) {
    throw alone();
  }

  @Override
  public Link attach(String memberId, Attach attach, Consumer<DispatchResponse> frames) {
    throw alone();
  }

  @Override
  public CompletableFuture<GroupResponse> askLeader(String memberId, GroupRequest request) {
    return failedFuture(alone());
  }

  private static IllegalStateException alone() {
    return new IllegalStateException("no other node is reachable");
  }

  @Override
  public void onCommitted(int number, int messages, int bytes, long nanos) {}

  @Override
  public void onRetry(int number, String cause) {}

  @Override
  public void close() {
    timer.close();
    applyThread.shutdownNow();
    store.close();
    stores.close();
  }

  public RocksShardStore store() {
    return store;
  }
}

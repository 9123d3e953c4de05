package org.raftbroker.engine;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.dispatch.Link;
import org.raftbroker.engine.queue.dispatch.RemoteDispatchers;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.raft.CommitObserver;
import org.raftbroker.raft.GroupCommitConfig;
import org.raftbroker.raft.Peers;
import org.raftbroker.raft.RaftState;
import org.raftbroker.raft.ReplicaStatus;
import org.raftbroker.raft.ReplicatedLog;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.ShardQueries;
import org.raftbroker.raft.apply.Applied;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.apply.IdSkip;
import org.raftbroker.raft.apply.RecoveryRules;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;

/**
 * A {@link ReplicatedShard} that this node leads alone: the real store, rules and group commit,
 * with one thread instead of the Raft log. A test sets its clock, delays its commits and triggers
 * elections.
 */
@NullMarked
public final class LeaderOfOne
    implements ReplicatedLog,
        ReplicatedShard.Replica,
        CommitObserver,
        Peers,
        RemoteDispatchers,
        InstantSource,
        AutoCloseable {
  public final ReplicatedShard shard;
  public final ReplicatedShards shards;

  private final RocksStores stores;
  private final RocksShardStore store;
  public final Scheduler timer = SystemScheduler.create("timer", 1);
  private final ExecutorService applyThread = Executors.newSingleThreadExecutor();
  private final AtomicLong aheadMillis = new AtomicLong();
  private final AtomicLong term = new AtomicLong(1);
  private volatile Consumer<Changes> listener = changes -> {};
  private volatile boolean hasMajority = true;
  public volatile boolean isNearlyFull;

  public LeaderOfOne(Path directory, long journalBytes) {
    this(directory, journalBytes, 0);
  }

  /** Creates the shard. A non-zero {@code number} requires different {@link #shards}. */
  public LeaderOfOne(Path directory, long journalBytes, int number) {
    stores = new RocksStores(StoreConfig.DEFAULT, 1, journalBytes, Long.MAX_VALUE);
    store = stores.open(directory);
    shard =
        new ReplicatedShard(
            number,
            this,
            store.reader(),
            this,
            new ReplicatedShard.Shared(
                "n1",
                GroupCommitConfig.DEFAULT,
                this,
                this,
                timer,
                timer,
                this::millis,
                200,
                null,
                any -> List.of("n1")));
    shards = new ReplicatedShards(Layout.of(1), any -> shard);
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
                .map(name -> new NewMessage(new Subject(name), ByteString.EMPTY, 0, Map.of(), null))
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
    return Instant.now().plusMillis(aheadMillis.get());
  }

  @Override
  public CompletableFuture<List<Outcome>> append(List<Submission> submissions) {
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
    return true;
  }

  @Override
  public String leaderId() {
    return "n1";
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
        hasMajority ? Set.of("n1") : Set.of("n1", "n2"),
        Set.of());
  }

  @Override
  public CompletableFuture<Void> applied(long index) {
    return completedFuture(null);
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
    return null;
  }

  @Override
  public @Nullable BrokerException diskFull() {
    return null;
  }

  @Override
  public boolean serves() {
    return true;
  }

  @Override
  public ReplicaStatus status() {
    return ReplicaStatus.absent(0, "n1");
  }

  @Override
  public CompletableFuture<String> transferLeadership(@Nullable String toMemberId) {
    return failedFuture(alone());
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
}

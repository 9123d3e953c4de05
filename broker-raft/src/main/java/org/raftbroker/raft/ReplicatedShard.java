package org.raftbroker.raft;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.IntConsumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.message.Tenants;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.time.Scheduler;

/**
 * A shard, whether or not this node has a replica of it. It connects the write path ({@link
 * ShardWriter}), the read path ({@link ReadRouter}) and the {@link ShardStatus}.
 */
public final class ReplicatedShard implements Shard {

  private final int number;
  private final Context shared;
  private final ShardReader reader;
  private final Replica replica;
  private final LocalReplica local;
  private final ReadRouter reads;
  private final ShardStatus status;
  private final Admission admission;
  private final ShardWriter writer;
  private final SplitHandOff splits;

  private volatile Supplier<Tenants> tenants = () -> Tenants.NONE;

  /** The replica operations that depend on the Raft implementation. */
  public interface Replica {
    /**
     * Returns whether the replica can currently serve reads. Must not block, because it is called
     * on the publish and read paths.
     */
    boolean serves();

    ReplicaStatus status();

    /** Returns why the replica cannot keep up although its data is intact, or null otherwise. */
    @Nullable String impairment();

    /**
     * Returns the error for publishes if the shard's disks are full, or null if they have space. A
     * follower considers only its own disk.
     */
    @Nullable BrokerException diskFull();

    /** Returns whether half of the local disk's reserved space has been consumed. */
    boolean isNearlyFull();

    CompletableFuture<String> transferLeadership(@Nullable String toMemberId);
  }

  /**
   * Dependencies shared by all shards of a node.
   *
   * @param timer the scheduler for tasks that never block
   * @param leaderlessTimeoutMillis the time without a known leader after which publishes are
   *     rejected; longer than an election takes
   * @param archive the shared archive, or null if archiving is disabled
   */
  public record Context(
      String selfId,
      GroupCommitConfig groupCommit,
      Peers peers,
      CommitObserver observer,
      Scheduler timer,
      Executor diskReads,
      LongSupplier clockMillis,
      long leaderlessTimeoutMillis,
      @Nullable SharedArchive archive,
      ReplicaDirectory directory) {
    /** Returns how long work may stall before it is considered failed. */
    public long stallMillis() {
      return leaderlessTimeoutMillis * 4 / 5;
    }
  }

  public ReplicatedShard(
      int number, ReplicatedLog log, ShardReader reader, Replica replica, Context shared) {
    this.number = number;
    this.shared = shared;
    this.reader = reader;
    this.replica = replica;

    var leaders = new LeaderSearch(number, log, replica::serves, shared, shared.timer::nanoTime);
    var others = new OtherReplicas(number, shared);
    this.local = new LocalReplica(number, log, reader, shared, this::tenants);
    this.reads = new ReadRouter(number, reader, replica, local, others, shared.timer);
    this.status = new ShardStatus(number, log, replica, local, others, leaders, shared);
    this.admission = new Admission(number, reader, replica, others, leaders, shared);

    var cost =
        new ApplyCost(
            subject -> replica.serves() || log.leads() ? fanOut(subject) : 0,
            () -> range().modulus(),
            () -> !writer().mayFollow(LegacyRule.INDIVISIBLE_SUBMISSIONS));
    var entries =
        new EntryQueue(number, log, shared, cost, admission::missingLevel, admission::fenceError);
    var groupCommit = new GroupCommit(number, shared, leaders, entries, cost, this::tenants);
    this.writer = new ShardWriter(number, shared, leaders, admission, cost, entries, groupCommit);
    this.splits = groupCommit.splits;
  }

  /** Returns 0 if the replica has just stopped serving; the next leader then checks the cost. */
  private int fanOut(Subject subject) {
    return reader.ifServed(store -> store.fanOut(subject)).orElse(0);
  }

  @Override
  public int number() {
    return number;
  }

  /**
   * Returns the shard's hash range, based on the splits known to this node. The local replica may
   * not have applied them yet.
   */
  public HashRange range() {
    return splits.range();
  }

  /**
   * Sets the hash range before first use. {@code onMoved} is notified when a higher shard count is
   * discovered.
   */
  void begin(HashRange first, IntConsumer onMoved) {
    splits.begin(first, onMoved);
  }

  /**
   * Sets the tenant supplier, which is created after the shards because shard 0 stores the tenants.
   */
  public void useTenants(Supplier<Tenants> source) {
    tenants = source;
  }

  @Override
  public Tenants tenants() {
    return tenants.get();
  }

  @Override
  public void requireLevel(int level) {
    BrokerException tooNew = shared.directory.rejection(level);
    if (tooNew != null) {
      throw tooNew;
    }
  }

  @Override
  public boolean awaitsUpgradeTo(int level) {
    return shared.directory.awaitsUpgradeTo(level);
  }

  @Override
  public void requireSupport(NewMessage message) {
    // A condition works at any level, but a restored cluster must first regain its level, because
    // the earlier rule would accept the ID of a lost message.
    boolean needsLevel =
        message.minLevel() == FeatureLevel.STREAMS
            || (message.expectedLastId() > 0 && !awaitsUpgradeTo(FeatureLevel.STREAMS));
    if (needsLevel
        && !reader.ifServed(store -> store.level() >= FeatureLevel.STREAMS).orElse(false)) {
      requireLevel(FeatureLevel.STREAMS);
    }
  }

  /**
   * Transfers half of the subjects to the child shard. The transfer takes effect after the
   * in-flight requests for those subjects have completed.
   */
  void splitInto(ReplicatedShard child) {
    HashRange moved = range().child();
    splits.splitInto(child.splits);
    reads.splitInto(moved, child.reads);
  }

  @Override
  public CompletableFuture<Outcome> publish(
      List<NewMessage> messages, @Nullable PublishFence fence) {
    return writer.publish(messages, fence);
  }

  @Override
  public CompletableFuture<Long> submit(SingleCommand command) {
    return writer.submit(command);
  }

  public ShardWriter writer() {
    return writer;
  }

  public Admission admission() {
    return admission;
  }

  @Override
  public ShardReads reads() {
    return reads;
  }

  @Override
  public ShardStatus status() {
    return status;
  }

  /** Returns the reads of the local replica, which do not fail over. */
  public LocalReplica local() {
    return local;
  }

  /** Returns a reader for the local replica's applied state. */
  public ShardReader reader() {
    return reader;
  }

  @Override
  public CompletableFuture<String> transferLeadership(@Nullable String toMemberId) {
    ReplicaStatus own = status.replica();
    if (!own.isAbsent()) {
      return replica.transferLeadership(toMemberId);
    }
    String leader = own.leaderId();
    return CompletableFuture.failedFuture(
        new BrokerException(
            Reason.TRANSFER_FAILED,
            String.format(
                "this node has no replica of shard %s; send the request to %s",
                number, leader == null ? "a member that hosts a replica" : leader)));
  }
}

package org.raftbroker.raft;

import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Tenants;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.consensus.RaftReplica;
import org.raftbroker.raft.consensus.ReplicaDirectory;
import org.raftbroker.raft.consensus.ReplicaStatus;
import org.raftbroker.raft.consensus.ReplicatedLog;
import org.raftbroker.raft.read.CachedArchive;
import org.raftbroker.raft.read.LocalReplica;
import org.raftbroker.raft.read.OtherReplicas;
import org.raftbroker.raft.read.ReadContext;
import org.raftbroker.raft.read.ReadRouter;
import org.raftbroker.raft.read.ShardReads;
import org.raftbroker.raft.write.Admission;
import org.raftbroker.raft.write.CommitObserver;
import org.raftbroker.raft.write.GroupCommitConfig;
import org.raftbroker.raft.write.LeaderSearch;
import org.raftbroker.raft.write.PublishFence;
import org.raftbroker.raft.write.ShardWriter;
import org.raftbroker.raft.write.WriteContext;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.time.Scheduler;

/**
 * A shard, whether or not this node has a replica of it. It connects the write path ({@link
 * ShardWriter}), the read path ({@link ReadRouter}) and the {@link ShardStatus}, none of which
 * refers back to it.
 */
public final class ReplicatedShard implements Shard {

  private final int number;
  private final Context shared;
  private final ShardReader reader;
  private final RaftReplica replica;
  private final LocalReplica local;
  private final ReadRouter reads;
  private final ShardStatus status;

  private final ShardWriter writer;

  private volatile Supplier<Tenants> tenants = () -> Tenants.NONE;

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

    private WriteContext forWrites() {
      return new WriteContext(
          selfId,
          groupCommit,
          peers,
          directory,
          observer,
          timer,
          leaderlessTimeoutMillis,
          archive == null ? OptionalLong.empty() : OptionalLong.of(archive.maxBacklogBytes()));
    }

    private ReadContext forReads() {
      return new ReadContext(
          selfId,
          peers,
          directory,
          timer,
          diskReads,
          clockMillis,
          leaderlessTimeoutMillis,
          archive == null ? null : new CachedArchive(archive.archive(), archive.readAhead()));
    }
  }

  public ReplicatedShard(
      int number, ReplicatedLog log, ShardReader reader, RaftReplica replica, Context shared) {
    this.number = number;
    this.shared = shared;
    this.reader = reader;
    this.replica = replica;

    ReadContext forReads = shared.forReads();
    var others = new OtherReplicas(number, forReads);
    this.local = new LocalReplica(number, log, reader, forReads, this::tenants);
    this.reads = new ReadRouter(number, reader, replica, local, others, shared.timer);

    WriteContext forWrites = shared.forWrites();
    var leaders = new LeaderSearch(number, log, replica::serves, forWrites, shared.timer::nanoTime);
    this.writer =
        new ShardWriter(
            number, log, replica, reader, leaders, others::archiveState, this::tenants, forWrites);

    this.status =
        new ShardStatus(
            number,
            log,
            replica,
            local,
            others,
            leaders,
            shared.leaderlessTimeoutMillis,
            shared.stallMillis());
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
    return writer.range();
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
  public boolean hasLevel(int level) {
    return reader.ifServed(store -> store.level() >= level).orElse(false)
        || shared.directory.rejection(level) == null;
  }

  @Override
  public void requireSupport(NewMessage message) {
    // A condition works at any level, but a restored cluster must first regain its level, because
    // the earlier rule would accept the ID of a lost message.
    boolean needsLevel =
        !message.expectedLastKey().isEmpty()
            || message.count() > 1
            || (message.expectedLastId() > 0 && !awaitsUpgradeTo(FeatureLevel.STREAMS));
    if (needsLevel && !hasLevel(FeatureLevel.STREAMS)) {
      requireLevel(FeatureLevel.STREAMS);
    }
    // A node that has yet to learn the level rejects an epoch. Without it, the message could
    // overtake its publisher's later messages.
    boolean isEpochInDoubt =
        !message.publisher().isNone()
            && !hasLevel(FeatureLevel.INCREMENTAL)
            && !awaitsUpgradeTo(FeatureLevel.INCREMENTAL)
            && !allMembersApplyEpochs();
    if (isEpochInDoubt
        || (message.expectedLastHash() != null && !hasLevel(FeatureLevel.INCREMENTAL))) {
      requireLevel(FeatureLevel.INCREMENTAL);
    }
  }

  /**
   * A recovered cluster regains its level only once the databases are available. Epochs do not wait
   * for that, because they are applied in the same way at every level, and are not archived.
   */
  private boolean allMembersApplyEpochs() {
    return shared.directory.initialLevel().orElse(FeatureLevel.FIRST) >= FeatureLevel.INCREMENTAL;
  }

  /**
   * Transfers half of the subjects to the child shard. The transfer takes effect after the
   * in-flight requests for those subjects have completed.
   */
  void splitInto(ReplicatedShard child) {
    HashRange moved = range().child();
    writer.splitInto(child.writer);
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
    return writer.admission();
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

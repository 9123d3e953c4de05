package org.raftbroker.raft.write;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.message.Tenants;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.consensus.RaftReplica;
import org.raftbroker.raft.consensus.ReplicatedLog;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;

/**
 * The entry point of a shard's write path, whose steps the package comment lists. Thread-safe;
 * never blocks.
 */
public final class ShardWriter {
  private final int number;
  private final WriteContext context;
  private final LeaderSearch leaders;
  private final Admission admission;
  private final ApplyCost cost;
  private final EntryQueue entries;
  private final GroupCommit groupCommit;

  /**
   * Creates the write path.
   *
   * @param remoteState returns the archive state that another replica last reported, for a node
   *     without a serving replica
   */
  public ShardWriter(
      int number,
      ReplicatedLog log,
      RaftReplica replica,
      ShardReader reader,
      LeaderSearch leaders,
      Supplier<ArchiveState> remoteState,
      Supplier<Tenants> tenants,
      WriteContext context) {
    this.number = number;
    this.context = context;
    this.leaders = leaders;
    this.admission = new Admission(number, reader, replica, remoteState, leaders, context);
    // A replica that has just stopped serving counts no groups; the next leader then checks the
    // cost.
    this.cost =
        new ApplyCost(
            subject ->
                replica.serves() || log.leads()
                    ? reader.ifServed(store -> store.fanOut(subject)).orElse(0)
                    : 0,
            () -> range().modulus(),
            () -> !mayFollow(LegacyRule.INDIVISIBLE_SUBMISSIONS));
    this.entries =
        new EntryQueue(number, log, context, cost, admission::missingLevel, admission::fenceError);
    this.groupCommit = new GroupCommit(number, context, leaders, entries, cost, tenants);
  }

  public Admission admission() {
    return admission;
  }

  /** Returns the shard's hash range, based on the splits known to this node. */
  public HashRange range() {
    return groupCommit.splits.range();
  }

  /**
   * Sets the hash range before first use. {@code onMoved} is notified when a higher shard count is
   * discovered.
   */
  public void begin(HashRange first, IntConsumer onMoved) {
    groupCommit.splits.begin(first, onMoved);
  }

  /**
   * Hands the requests for half of the subjects to a child shard, once those in flight have
   * completed.
   */
  public void splitInto(ShardWriter child) {
    groupCommit.splits.splitInto(child.groupCommit.splits);
  }

  /** Publishes messages from any node. {@code Shard.publish} states the contract. */
  public CompletableFuture<Outcome> publish(
      List<NewMessage> messages, @Nullable PublishFence fence) {
    BrokerException rejection = admission.rejection(range());
    return rejection == null
        ? groupCommit.publish(messages, fence)
        : CompletableFuture.failedFuture(rejection);
  }

  /** Applies a command once, and returns its result. */
  public CompletableFuture<Long> submit(SingleCommand command) {
    BrokerException rejection = admission.rejection(range(), command);
    return rejection == null
        ? groupCommit.submit(command).thenApply(outcome -> outcome.id(0))
        : CompletableFuture.failedFuture(rejection);
  }

  /**
   * Appends submissions received through {@link Forwarder#forward}. Fails if this node is not the
   * leader.
   */
  public CompletableFuture<List<Outcome>> submitForwarded(List<Submission> submissions) {
    if (!leaders.leads()) {
      return CompletableFuture.failedFuture(notLeading());
    }
    RuntimeException error = admission.forwardingError(submissions);
    if (error != null) {
      return CompletableFuture.failedFuture(error);
    }
    List<CompletableFuture<Outcome>> outcomes = submissions.stream().map(entries::add).toList();
    return CompletableFuture.allOf(outcomes.toArray(CompletableFuture[]::new))
        .thenApply(done -> outcomes.stream().map(CompletableFuture::join).toList())
        .exceptionallyCompose(
            failure -> CompletableFuture.failedFuture(leaders.leads() ? failure : notLeading()));
  }

  private RuntimeException notLeading() {
    // Without a local replica, the leader hint may be stale. Return it anyway, because the caller
    // may have no hint at all.
    String leader = leaders.leaderHint();
    return leader == null || leader.equals(context.selfId())
        ? new IllegalStateException("this node is not the leader of shard " + number)
        : new NotLeaderException(number, leader);
  }

  /**
   * Proposes a command without deduplication, so the command may be applied twice. Fails if this
   * node is not the leader.
   */
  public CompletableFuture<Outcome> propose(Command command) {
    BrokerException tooNew = context.directory().rejection(command.minLevel());
    return tooNew != null
        ? CompletableFuture.failedFuture(tooNew)
        : entries.add(new Submission(Submission.NO_ORIGIN, 0, command));
  }

  /** Writes a no-op entry. */
  public CompletableFuture<Long> writeEmptyEntry() {
    return submit(Command.noOp(0));
  }

  /** Returns whether some shard or node of the cluster may still follow an earlier rule. */
  public boolean mayFollow(LegacyRule rule) {
    return context.directory().rejection(rule.endLevel()) != null;
  }

  /** Returns whether an upgrade to the given feature level has started but not yet finished. */
  public boolean isRaisingTo(int level) {
    BrokerException rejection = context.directory().rejection(level);
    return rejection != null && rejection.reason() != Reason.LEVEL_TOO_LOW;
  }

  /**
   * Returns the length of the longest prefix of a non-empty subject list that fits within one
   * command's apply cost budget.
   */
  public int subjectsPerEntry(List<Subject> subjects) {
    return Math.max(1, cost.meter().add(subjects, cost.budget()));
  }

  /**
   * Stops accepting publishes. The future completes when all in-flight publishes have completed.
   */
  public CompletableFuture<Void> close() {
    return groupCommit.close();
  }
}

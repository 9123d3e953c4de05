package org.raftbroker.raft;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.storage.Outcome;

/**
 * A shard's write path. This node's requests pass {@link Admission} and {@link GroupCommit}. On the
 * leader, forwarded submissions and proposals go directly to the {@link EntryQueue}. Thread-safe;
 * never blocks.
 */
public final class ShardWriter {
  private final int number;
  private final ReplicatedShard.Context shared;
  private final LeaderSearch leaders;
  private final Admission admission;
  private final ApplyCost cost;
  private final EntryQueue entries;
  private final GroupCommit groupCommit;

  ShardWriter(
      int number,
      ReplicatedShard.Context shared,
      LeaderSearch leaders,
      Admission admission,
      ApplyCost cost,
      EntryQueue entries,
      GroupCommit groupCommit) {
    this.number = number;
    this.shared = shared;
    this.leaders = leaders;
    this.admission = admission;
    this.cost = cost;
    this.entries = entries;
    this.groupCommit = groupCommit;
  }

  /** Implements {@link Shard#publish}. */
  CompletableFuture<Outcome> publish(List<NewMessage> messages, @Nullable PublishFence fence) {
    BrokerException rejection = admission.rejection(groupCommit.splits.range());
    return rejection == null
        ? groupCommit.publish(messages, fence)
        : CompletableFuture.failedFuture(rejection);
  }

  /** Implements {@link Shard#submit}. */
  CompletableFuture<Long> submit(SingleCommand command) {
    BrokerException rejection = admission.rejection(groupCommit.splits.range(), command);
    return rejection == null
        ? groupCommit.submit(command).thenApply(outcome -> outcome.id(0))
        : CompletableFuture.failedFuture(rejection);
  }

  /**
   * Appends submissions received through {@link Peers#forward}. Fails if this node is not the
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
    return leader == null || leader.equals(shared.selfId())
        ? new IllegalStateException("this node is not the leader of shard " + number)
        : new NotLeaderException(number, leader);
  }

  /**
   * Proposes a command without deduplication, so the command may be applied twice. Fails if this
   * node is not the leader.
   */
  public CompletableFuture<Outcome> propose(Command command) {
    BrokerException tooNew = shared.directory().rejection(command.minLevel());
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
    return shared.directory().rejection(rule.endLevel()) != null;
  }

  /** Returns whether an upgrade to the given feature level has started but not yet finished. */
  public boolean isRaisingTo(int level) {
    BrokerException rejection = shared.directory().rejection(level);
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

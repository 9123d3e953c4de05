package org.raftbroker.raft.command;

import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.HashRange;

/**
 * A Raft log entry, which contains a list of submissions.
 *
 * @param logIndex the entry's position in the log; counts entries, not messages
 * @param leaderTimeMillis the leader's clock when it proposed the entry, in milliseconds since the
 *     Unix epoch
 */
public record Entry(long term, long logIndex, long leaderTimeMillis, List<Submission> submissions) {
  public Entry {
    submissions = List.copyOf(submissions);
  }

  /**
   * Returns the command in this entry that splits a store with the given hash range, or null if
   * there is none.
   */
  public Command.@Nullable SplitShard split(HashRange stored) {
    for (Submission submission : submissions) {
      if (submission.command() instanceof Command.SplitShard split && split.splits(stored)) {
        return split;
      }
    }
    return null;
  }
}

package org.raftbroker.raft.write;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import java.util.function.IntSupplier;
import java.util.function.ToIntFunction;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Command.CommandBatch;
import org.raftbroker.raft.command.Command.SubjectCommand;

/**
 * Estimates the heap and time that commands take to apply, which their encoded size does not
 * reflect. One unit is the cost of updating one group for one subject: about 1 KiB and 10
 * microseconds. The first matching group of each subject is not counted, because the entry size
 * limits already bound its cost. Thread-safe; never blocks.
 *
 * @param fanOut returns the number of groups that match a subject (see {@code GroupReader.fanOut}),
 *     or 0 on a node without a replica
 * @param shards the number of shards that may apply entries on this node at the same time
 * @param isFinalized whether all nodes are able to split a submission that the leader rejects
 */
record ApplyCost(ToIntFunction<Subject> fanOut, IntSupplier shards, BooleanSupplier isFinalized) {
  private static final int NODE_BUDGET = 4_096;
  private static final int MIN_BUDGET = 1_024;

  /**
   * The cost limit during an upgrade. Version 1.1 cannot split a submission, so only submissions
   * that could exhaust the heap are rejected.
   */
  private static final int MIXED_VERSION_LIMIT = 65_536;

  /**
   * After a subject's first message, this many further messages cost one unit. They are cheap
   * because they need no additional heap or disk reads.
   */
  private static final int REPEATS_PER_UNIT = 8;

  /**
   * A group update costs one extra unit per this many bytes of subject name, because each update
   * copies the name several times.
   */
  private static final int NAME_BYTES_PER_UNIT = 128;

  /** Returns the cost at which a submission or an entry is full. */
  int budget() {
    return Math.max(MIN_BUDGET, NODE_BUDGET / shards.getAsInt());
  }

  /**
   * Returns whether a submission is so costly that it must be split. The limit includes a margin
   * for senders whose view of the groups is outdated.
   */
  boolean exceedsLimit(Command command) {
    int limit = isFinalized.getAsBoolean() ? 2 * budget() : MIXED_VERSION_LIMIT;
    List<Subject> subjects = subjects(command);
    boolean isDivisible = subjects.size() > 1 && command.messageCount() != 1;
    return isDivisible && meter().add(subjects, limit) < subjects.size();
  }

  /** Returns the subjects whose groups a command may update, once per message or subcommand. */
  static List<Subject> subjects(Command command) {
    return switch (command) {
      case AppendBatch batch -> subjects(batch.messages());
      case CommandBatch batch ->
          batch.commands().stream().flatMap(one -> subjects(one).stream()).toList();
      case Command.LeaderCommand(var proto) when proto.hasApplyRetention() ->
          proto.getApplyRetention().getSubjectsList().stream().map(Subject::accepted).toList();
      case SubjectCommand one -> List.of(one.subject());
      default -> List.of();
    };
  }

  /** Returns the subject of each message, including those within appends. */
  static List<Subject> subjects(List<NewMessage> messages) {
    List<Subject> subjects = new ArrayList<>(messages.size());
    for (NewMessage message : messages) {
      for (int i = 0; i < message.count(); i++) {
        subjects.add(message.subject());
      }
    }
    return subjects;
  }

  Meter meter() {
    return new Meter();
  }

  /** Adds up the cost of one submission. Not thread-safe. */
  final class Meter {
    private final Map<Subject, Integer> groupsBySubject = new HashMap<>();
    private long repeats;
    private long units;

    /** Adds subjects until the total exceeds {@code max}, and returns how many fit. */
    int add(List<Subject> subjects, int max) {
      for (int i = 0; i < subjects.size(); i++) {
        add(subjects.get(i));
        if (total() > max) {
          return i;
        }
      }
      return subjects.size();
    }

    private void add(Subject subject) {
      Integer known = groupsBySubject.get(subject);
      if (known != null) {
        repeats += known;
        return;
      }
      int groups = fanOut.applyAsInt(subject) - 1;
      if (groups >= 0) {
        groupsBySubject.put(subject, groups);
        units += groups * (1L + subject.utf8().length / NAME_BYTES_PER_UNIT);
      }
    }

    long total() {
      return units + repeats / REPEATS_PER_UNIT;
    }
  }
}

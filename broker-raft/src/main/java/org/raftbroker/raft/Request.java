package org.raftbroker.raft;

import java.util.BitSet;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.NewMessage;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.command.Command.SubjectCommand;
import org.raftbroker.storage.Outcome;

/** One caller's request to {@link GroupCommit}: messages to publish, or a command to apply. */
record Request(
    List<NewMessage> messages,
    @Nullable SingleCommand command,
    int bytes,
    long deadlineNanos,
    CompletableFuture<Outcome> outcome) {
  Request(List<NewMessage> messages, @Nullable SingleCommand command, int bytes, long deadline) {
    this(messages, command, bytes, deadline, new CompletableFuture<>());
  }

  /**
   * Adds it to {@code moved} if its subjects are in a range, otherwise to {@code kept}. If only
   * some are, each list gets a part, and the outcomes of both complete this one.
   */
  void divide(HashRange range, List<Request> kept, List<Request> moved) {
    if (command != null) {
      boolean moves = command instanceof SubjectCommand one && range.contains(one.subject());
      (moves ? moved : kept).add(this);
      return;
    }
    BitSet moves = new BitSet();
    for (int i = 0; i < messages.size(); i++) {
      moves.set(i, range.contains(messages.get(i).subject()));
    }
    if (moves.isEmpty() || moves.cardinality() == messages.size()) {
      (moves.isEmpty() ? kept : moved).add(this);
      return;
    }
    Request staying = part(i -> !moves.get(i));
    Request leaving = part(moves::get);
    kept.add(staying);
    moved.add(leaving);
    var unused =
        staying
            .outcome
            .thenCombine(leaving.outcome, (first, second) -> Outcome.merged(first, second, moves))
            .whenComplete(
                (merged, failure) -> {
                  if (failure == null) {
                    outcome.complete(merged);
                  } else {
                    outcome.completeExceptionally(failure);
                  }
                });
  }

  private Request part(IntPredicate positions) {
    List<NewMessage> some =
        IntStream.range(0, messages.size()).filter(positions).mapToObj(messages::get).toList();
    return new Request(some, null, some.stream().mapToInt(NewMessage::weight).sum(), deadlineNanos);
  }
}

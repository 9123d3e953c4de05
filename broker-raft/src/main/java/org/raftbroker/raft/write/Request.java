package org.raftbroker.raft.write;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.Tenants;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.command.Command.SubjectCommand;
import org.raftbroker.storage.Outcome;

/** One caller's request to {@link GroupCommit}: messages to publish, or a command to apply. */
record Request(
    List<NewMessage> messages,
    @Nullable SingleCommand command,
    int bytes,
    long deadlineNanos,
    @Nullable PublishFence fence,
    CompletableFuture<Outcome> outcome) {
  Request(
      List<NewMessage> messages,
      @Nullable SingleCommand command,
      int bytes,
      long deadline,
      @Nullable PublishFence fence) {
    this(messages, command, bytes, deadline, fence, new CompletableFuture<>());
  }

  /**
   * Adds this request to {@code moved} if its subjects are in the range, and otherwise to {@code
   * kept}. A request with subjects on both sides is split, and completes when both parts have
   * completed.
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
    completeWith(
        staying.outcome.thenCombine(
            leaving.outcome, (first, second) -> Outcome.merged(first, second, moves)));
  }

  /** Returns the number of IDs that the response to this request contains. */
  int size() {
    return command == null ? messages.size() : 1;
  }

  /** Adds this request's cost, and returns how many of its {@link #size} parts fit the budget. */
  int addTo(ApplyCost.Meter meter, int budget) {
    List<Subject> subjects =
        command == null ? ApplyCost.subjects(messages) : ApplyCost.subjects(command);
    int affordable = meter.add(subjects, budget);
    if (affordable == subjects.size()) {
      return size();
    }
    int parts = 0;
    while (command == null && affordable >= messages.get(parts).count()) {
      affordable -= messages.get(parts++).count();
    }
    return parts;
  }

  /** Returns the name of the tenant that owns the request's first subject. */
  String tenant(Tenants tenants) {
    if (command instanceof SubjectCommand one) {
      return tenants.nameOf(one.subject());
    }
    return messages.isEmpty() ? "" : tenants.nameOf(messages.get(0).subject());
  }

  /**
   * Splits this request into consecutive parts, whose outcomes complete this request.
   *
   * @param startsPart whether the message at a given index (1 or higher) starts a new part
   */
  List<Request> split(IntPredicate startsPart) {
    List<Request> parts = new ArrayList<>();
    int from = 0;
    for (int i = 1; i < messages.size(); i++) {
      if (startsPart.test(i)) {
        parts.add(part(messages.subList(from, i)));
        from = i;
      }
    }
    if (parts.isEmpty()) {
      return List.of(this);
    }
    parts.add(part(messages.subList(from, messages.size())));
    completeWith(joined(parts));
    return parts;
  }

  /** Concatenates the outcomes of consecutive parts. */
  static CompletableFuture<Outcome> joined(List<Request> parts) {
    return parts.size() == 1
        ? parts.get(0).outcome
        : CompletableFuture.allOf(
                parts.stream().map(Request::outcome).toArray(CompletableFuture[]::new))
            .thenApply(
                done -> Outcome.joined(parts.stream().map(part -> part.outcome.join()).toList()));
  }

  private void completeWith(CompletableFuture<Outcome> source) {
    var _ =
        source.whenComplete((result, failure) -> {
          if (failure == null) {
            outcome.complete(result);
          } else {
            outcome.completeExceptionally(failure);
          }
        });
  }

  private Request part(IntPredicate positions) {
    return part(
        IntStream.range(0, messages.size()).filter(positions).mapToObj(messages::get).toList());
  }

  private Request part(List<NewMessage> some) {
    return new Request(
        some, null, some.stream().mapToInt(NewMessage::estimatedBytes).sum(), deadlineNanos, fence);
  }
}

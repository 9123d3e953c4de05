package org.raftbroker.engine.queue.dispatch;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayDeque;
import java.util.LinkedHashSet;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.StoreException;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One leadership term of a shard. The term controls when leases may be granted and provides access
 * to the log. Any failure or split ends the whole term, just like an election, so there is a single
 * recovery path that every election exercises. A term's tasks do not run after it has ended.
 *
 * <p>Staggered timeouts prevent two workers from holding the same subject (Gray and Cheriton,
 * Leases, 1989). A worker relies on its leases for {@link Link#HELD_NANOS} after a majority has
 * confirmed its leader. The next leader gives the worker a longer time, {@link #SESSION_NANOS}, to
 * reconnect.
 *
 * <p>Confined to the dispatcher's thread, except for {@link #execute}.
 */
final class LeaderTerm {
  private static final Logger log = LoggerFactory.getLogger(LeaderTerm.class);

  /** A worker that is out of contact for this long loses its leases. */
  static final long SESSION_NANOS = TimeUnit.SECONDS.toNanos(10);

  private static final long CONFIRMED_NANOS = TimeUnit.SECONDS.toNanos(4);
  private static final long CONFIRM_EVERY_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** The number of token bits that hold the batch number. They follow a random per-term prefix. */
  private static final int BATCH_BITS = 38;

  final ReplicatedShard shard;
  final ShardReader reader;
  final Scheduler thread;
  final long beganNanos;
  final HashRange range;

  private final InstantSource clock;
  private final long raftTerm;
  private final HashRange storedRange;
  private final long tokenPrefix;
  private final Set<Consumer<BrokerException>> endListeners = new LinkedHashSet<>();
  // Completes when all proposals so far have been committed or have failed.
  private CompletableFuture<?> proposals = completedFuture(null);
  private long batches;
  private long confirmedNanos;
  private boolean confirming;
  private boolean over;

  private LeaderTerm(ReplicatedShard shard, long raftTerm, InstantSource clock, Scheduler thread) {
    this.shard = shard;
    this.reader = shard.reader();
    this.raftTerm = raftTerm;
    this.storedRange = reader.split().range();
    this.range = shard.range();
    this.clock = clock;
    this.thread = thread;
    this.tokenPrefix = thread.random().nextLong(1, 1L << (Long.SIZE - 1 - BATCH_BITS));
    this.beganNanos = nanos();
    this.confirmedNanos = beganNanos - Link.HELD_NANOS;
  }

  /** Returns a new term, or null if this node is not the leader. */
  static @Nullable LeaderTerm begin(ReplicatedShard shard, InstantSource clock, Scheduler thread) {
    OptionalLong raftTerm = shard.status().leadingTerm();
    try {
      return raftTerm.isEmpty() ? null : new LeaderTerm(shard, raftTerm.getAsLong(), clock, thread);
    } catch (StoreException e) {
      return null; // the replica just stopped, and has reported the reason
    }
  }

  /**
   * Ends the term if this node has lost leadership, and returns whether the term is still active.
   */
  boolean continues() {
    if (!over && !shard.status().leadingTerm().equals(OptionalLong.of(raftTerm))) {
      end("its leader has changed");
    }
    return keepsItsSubjects();
  }

  /**
   * Returns whether the shard still owns the same subjects, and ends the term if the shard was
   * split. The node may learn of a split before its replica applies the split.
   */
  private boolean keepsItsSubjects() {
    try {
      if (!over && !(shard.range().equals(range) && reader.split().range().equals(storedRange))) {
        end("it has just been split");
      }
    } catch (StoreException e) {
      end(String.valueOf(e.getMessage()));
    }
    return !over;
  }

  /**
   * Returns whether this term still has proposals in flight. Such proposals could change cursors
   * after a new term has read them.
   */
  boolean isProposing() {
    return !proposals.isDone();
  }

  long nanos() {
    return thread.nanoTime();
  }

  /** Returns the cluster time. */
  long millis() {
    return clock.millis();
  }

  // -- leases

  /** Returns whether workers may still reclaim leases granted by a previous leader. */
  boolean isNew() {
    return nanos() - beganNanos < SESSION_NANOS;
  }

  /** Returns the time until which workers may rely on this leader's leases. */
  long heldUntilNanos() {
    return confirmedNanos + Link.HELD_NANOS;
  }

  /** Returns whether a majority has confirmed this leader recently enough for new leases. */
  boolean isConfirmed() {
    return nanos() - confirmedNanos < CONFIRMED_NANOS;
  }

  /**
   * Keeps {@link #isConfirmed} true while a majority follows this leader. Must be called
   * periodically.
   */
  void confirmIfDue() {
    if (!confirming && nanos() - confirmedNanos > CONFIRM_EVERY_NANOS) {
      confirming = true;
      confirm(() -> confirming = false, failure -> confirming = false);
    }
  }

  /**
   * Runs a task once a majority has confirmed this leader, so that the task sees all previously
   * acknowledged changes in the store.
   */
  void confirm(Runnable then, Consumer<Throwable> otherwise) {
    long askedNanos = nanos();
    when(
        shard.local().readBarrier(),
        (done, failure) -> {
          if (failure != null) {
            otherwise.accept(failure);
          } else if (continues()) {
            confirmedNanos = askedNanos - confirmedNanos > 0 ? askedNanos : confirmedNanos;
            then.run();
          }
        });
  }

  long nextToken(LeaseKind kind) {
    return tokenPrefix << BATCH_BITS
        | ((++batches << LeaseKind.BITS) & ((1L << BATCH_BITS) - 1))
        | kind.tag;
  }

  boolean hasGranted(long token) {
    return token >>> BATCH_BITS == tokenPrefix;
  }

  // -- the log, and other threads

  /**
   * Proposes a command. If its outcome stays unknown, the term ends, because the in-memory state
   * may then diverge from the log.
   *
   * <p>Results are handled in proposal order, although the log may report them out of order. For
   * example, during a leadership transfer it rejects new entries while earlier entries still
   * commit.
   */
  void propose(Command command, Consumer<Outcome> committed) {
    CompletableFuture<Outcome> proposal = shard.writer().propose(command);
    CompletableFuture<Runnable> reaction =
        proposal.handle((outcome, failure) ->
            failure == null ? () -> committed.accept(outcome) : () -> end("it could not commit"));
    proposals = proposals.thenCompose(earlier -> reaction).thenAccept(this::execute);
  }

  /**
   * Runs a callback when a future completes, but never inline, because earlier results may still be
   * queued for the thread.
   */
  <T extends @Nullable Object> void when(
      CompletableFuture<T> future, BiConsumer<@Nullable T, @Nullable Throwable> then) {
    var _ = future.whenComplete((result, failure) -> execute(() -> then.accept(result, failure)));
  }

  void later(Duration delay, Runnable task) {
    thread.schedule(delay, () -> run(task));
  }

  void execute(Runnable task) {
    thread.execute(() -> run(task));
  }

  /** Runs a task now, and ends the term if it fails. */
  void run(Runnable task) {
    try {
      if (keepsItsSubjects()) {
        task.run();
      }
    } catch (StoreException | BrokerException e) {
      log.atWarn()
          .addKeyValue("shard", shard.number())
          .addKeyValue("why", e.getMessage())
          .log("cannot serve groups; restarting dispatch");
      end(String.valueOf(e.getMessage()));
    } catch (RuntimeException e) {
      end("it failed unexpectedly");
      throw e;
    }
  }

  // -- ending the term

  /**
   * Registers a listener that is called with the reason when the term ends. Listeners run in
   * reverse registration order.
   */
  void onEnd(Consumer<BrokerException> listener) {
    endListeners.add(listener);
  }

  /** Fails a future if the term ends before it is complete. */
  void failOnEnd(CompletableFuture<?> response) {
    Consumer<BrokerException> fail = response::completeExceptionally;
    onEnd(fail);
    when(response, (result, failure) -> endListeners.remove(fail));
  }

  void end(String why) {
    over = true;
    BrokerException reason = GroupErrors.noLeader(shard.number(), why);
    // Run the listeners in reverse order. Pending requests then fail before the queues reject their
    // settlements, so callers retry with the next leader.
    new ArrayDeque<>(endListeners)
        .descendingIterator()
        .forEachRemaining(listener -> listener.accept(reason));
    endListeners.clear();
  }
}

package org.raftbroker.engine.queue.dispatch;

import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.PatternIndex;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.proto.peer.GroupState;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;

/**
 * One leadership of a shard, with the queues of its groups. After any failure it ends as a whole,
 * as after an election: one way to recover, and one that every election tests.
 *
 * <p>Two rules keep an old and a new leader from leasing the same message. The new one holds back
 * older messages for {@link #GRACE_NANOS}. The old one leases only for a shorter time after a
 * majority has confirmed it (Gray and Cheriton, Leases, 1989).
 *
 * <p>Only touched on the dispatcher's thread.
 */
final class Reign {
  /**
   * With the election, longer than a worker takes to leave a silent node and state what it holds.
   */
  static final long GRACE_NANOS = TimeUnit.SECONDS.toNanos(5);

  private static final long CONFIRMED_NANOS = TimeUnit.SECONDS.toNanos(4);
  private static final long CONFIRM_EVERY_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** A token is the number of the reign, and then of the run. */
  private static final int RUN_BITS = 38;

  private static final int JOURNAL_RUNS = 4096;
  private static final int MIN_LANES = 64;
  private static final int MAX_LANES = 8192;

  final ReplicatedShard shard;
  final ShardReader reader;
  final Census census;
  final long term;

  private final Dispatcher dispatcher;
  private final long beganNanos;
  private final long beganLogMillis;
  private final long number;

  private final Map<String, GroupQueue> queues = new HashMap<>();
  private final Set<GroupQueue> awake = new LinkedHashSet<>();
  private final Set<Consumer<BrokerException>> unanswered = new LinkedHashSet<>();
  private PatternIndex<GroupQueue> queuesBySubject = new PatternIndex<>();
  private JournalPosition journalPosition;
  private long runs;
  private long confirmedNanos;
  private boolean confirming;
  private boolean over;

  Reign(Dispatcher dispatcher, long term) {
    this.dispatcher = dispatcher;
    this.term = term;
    this.number = dispatcher.thread.random().nextLong(1, 1L << (Long.SIZE - 1 - RUN_BITS));
    this.shard = dispatcher.shard;
    this.reader = shard.reader();
    this.census = dispatcher.census;
    this.beganNanos = nanos();
    this.confirmedNanos = beganNanos - CONFIRMED_NANOS;
    this.journalPosition = reader.journalEnd();
    this.beganLogMillis = journalPosition.timeMillis();
  }

  long nanos() {
    return dispatcher.thread.nanoTime();
  }

  /** Returns the time of the cluster. */
  long millis() {
    return dispatcher.clock.millis();
  }

  // -- leases

  /** Returns whether workers of an earlier leader may still state what they hold. */
  boolean isNew() {
    return nanos() - beganNanos < GRACE_NANOS;
  }

  boolean mayBeHeld(StoredMessage message) {
    return isNew() && MessageFrame.publishedAtMillis(message.frame()) <= beganLogMillis;
  }

  /** Returns whether no other leader can be leasing yet. */
  boolean isConfirmed() {
    return nanos() - confirmedNanos < CONFIRMED_NANOS;
  }

  /**
   * Runs a task once a majority has confirmed this leader, so that its store has everything that
   * was acknowledged before.
   */
  void confirm(Runnable then, Consumer<Throwable> otherwise) {
    long askedNanos = nanos();
    when(
        shard.local().readBarrier(),
        (done, failure) -> {
          if (failure != null) {
            otherwise.accept(failure);
          } else if (dispatcher.currentReign() == this) {
            confirmedNanos = askedNanos - confirmedNanos > 0 ? askedNanos : confirmedNanos;
            then.run();
          }
        });
  }

  long nextToken() {
    return number << RUN_BITS | (++runs & ((1L << RUN_BITS) - 1));
  }

  boolean hasGranted(long token) {
    return token >>> RUN_BITS == number;
  }

  /** Returns most messages in flight in one group: its part of the memory. */
  int maxInFlight() {
    return Math.max(4 * MIN_LANES, share());
  }

  int maxLanes() {
    return Math.min(MAX_LANES, maxInFlight() / 4);
  }

  /** Returns most {@link Lane#extraBytes} of one group: a quarter of its part of the memory. */
  long maxExtraBytes() {
    return (long) maxInFlight() * Dispatchers.LANE_BYTES / 4;
  }

  /**
   * Returns most lanes of a group that reads ahead; their messages add at most half to its part of
   * the memory.
   */
  int maxLanesAhead() {
    return Math.min(MAX_LANES / 4, share() / 16);
  }

  private int share() {
    return dispatcher.maxLanes / Math.max(1, queues.size());
  }

  // -- queues

  /** Returns a group with this id, or throws {@link Reason#GROUP_NOT_FOUND}. */
  Group group(String name, long id) {
    Group group = reader.group(name);
    if (group == null || group.id() != id) {
      throw Refusals.groupNotFound(name);
    }
    return group;
  }

  GroupQueue queue(Group group) {
    refresh(group.name(), group);
    GroupQueue queue = queues.get(group.name());
    if (queue == null) {
      if (queues.isEmpty()) {
        // Before the first sweep, so that it and the journal leave no gap.
        dispatcher.follow(true);
        journalPosition = reader.journalEnd();
      }
      queue = new GroupQueue(this, group);
      queues.put(group.name(), queue);
      index(queue);
    }
    return queue;
  }

  /** Lets a group's queue follow what the store has now. A seek or a deletion ends it. */
  private void refresh(String name, @Nullable Group stored) {
    GroupQueue queue = queues.get(name);
    if (queue != null && stored != null && stored.epoch() == queue.group().epoch()) {
      queue.update(stored);
    } else if (queue != null) {
      remove(queue);
    }
  }

  private void index(GroupQueue queue) {
    queue.group().patterns().forEach(pattern -> queuesBySubject.add(pattern, queue));
  }

  private void remove(GroupQueue queue) {
    queues.remove(queue.group().name());
    queue.close(Refusals.noLeader(shard.number(), "the group has changed"));
    queuesBySubject = new PatternIndex<>();
    queues.values().forEach(this::index);
    dispatcher.follow(!queues.isEmpty());
  }

  boolean serves(GroupQueue queue) {
    return queues.get(queue.group().name()) == queue;
  }

  /** Returns what only memory knows of the groups that have a queue. */
  Map<String, GroupState> states() {
    return queues.entrySet().stream()
        .collect(
            Collectors.toUnmodifiableMap(Map.Entry::getKey, named -> named.getValue().state()));
  }

  GroupState state(Group group) {
    GroupQueue queue = queues.get(group.name());
    return queue == null ? GroupState.getDefaultInstance() : queue.state();
  }

  /** Proposes a change of a group, and returns what the log returns. */
  CompletableFuture<Long> replace(ReplaceGroup replace) {
    GroupQueue before = queues.get(replace.name());
    if (before != null) {
      before.flush();
    }
    CompletableFuture<Long> answer = new CompletableFuture<>();
    propose(
        replace,
        outcome -> {
          refresh(replace.name(), reader.group(replace.name()));
          answer.complete(outcome.id(0));
        });
    return answer;
  }

  /**
   * Serves a queue after the tasks that are already waiting, so that they share frames and log
   * entries.
   */
  void wake(GroupQueue queue) {
    if (awake.add(queue) && awake.size() == 1) {
      execute(this::serve);
    }
  }

  private void serve() {
    List<GroupQueue> due = List.copyOf(awake);
    awake.clear();
    for (GroupQueue queue : due) {
      if (serves(queue)) {
        queue.serve();
      } else {
        queue.flush(); // its callers wait for their refusals
      }
    }
  }

  /** Tells the queues what was published since the last call. */
  void readJournal() {
    if (queues.isEmpty()) {
      return;
    }
    JournalPosition end = reader.journalEnd();
    JournalPage page = reader.journal(journalPosition, subject -> true, JOURNAL_RUNS);
    if (page == null) {
      journalPosition = end;
      queues.values().forEach(queue -> queue.agenda.sweepAll());
      return;
    }
    long nowMillis = millis();
    for (JournalPage.Run run : page.runs()) {
      queuesBySubject.forEachMatch(
          run.subject(),
          queue -> {
            queue.agenda.published(run.subject(), run.toId(), nowMillis);
            wake(queue);
          });
    }
    journalPosition = page.next();
    if (!page.isLast()) {
      dispatcher.onApplied();
    }
  }

  /**
   * @param pausedNanos for how long this node has just stood still
   */
  void tick(long pausedNanos) {
    for (GroupQueue queue : List.copyOf(queues.values())) {
      if (!queue.tick(pausedNanos)) {
        remove(queue);
      }
    }
    if (!queues.isEmpty() && !confirming && nanos() - confirmedNanos > CONFIRM_EVERY_NANOS) {
      confirming = true;
      confirm(() -> confirming = false, failure -> confirming = false);
    }
  }

  // -- the log, and other threads

  /**
   * Proposes a command. If its outcome stays unknown, the reign ends, because memory may then
   * differ from the log.
   */
  void propose(Command command, Consumer<Outcome> committed) {
    CompletableFuture<Outcome> outcome = dispatcher.propose(command);
    // Never at once, even if it is complete: earlier outcomes may still wait for this thread.
    var unused =
        outcome.whenComplete(
            (result, failure) ->
                execute(
                    () -> {
                      if (result == null) {
                        dispatcher.resign("it could not commit");
                      } else {
                        committed.accept(result);
                      }
                    }));
  }

  /**
   * Runs a callback on the dispatcher's thread when a future is complete, unless the reign is over
   * by then.
   */
  <T extends @Nullable Object> void when(
      CompletableFuture<T> future, BiConsumer<@Nullable T, @Nullable Throwable> then) {
    var unused =
        future.whenComplete((result, failure) -> execute(() -> then.accept(result, failure)));
  }

  <T> CompletableFuture<T> within(Duration timeout, CompletableFuture<T> future) {
    return dispatcher.thread.within(timeout, future);
  }

  void later(long millis, Runnable task) {
    dispatcher.schedule(millis, unlessOver(task));
  }

  void execute(Runnable task) {
    dispatcher.execute(unlessOver(task));
  }

  private Runnable unlessOver(Runnable task) {
    return () -> {
      if (!over) {
        task.run();
      }
    };
  }

  /** Fails a future if the reign ends before it is complete. */
  void answersFor(CompletableFuture<?> answer) {
    Consumer<BrokerException> fail = answer::completeExceptionally;
    unanswered.add(fail);
    when(answer, (result, failure) -> unanswered.remove(fail));
  }

  void end(BrokerException reason) {
    over = true;
    // First, so that their callers ask the next leader.
    unanswered.forEach(fail -> fail.accept(reason));
    queues.values().forEach(queue -> queue.close(reason));
  }
}

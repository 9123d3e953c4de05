package org.raftbroker.engine.queue.dispatch;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.PatternIndex;
import org.raftbroker.proto.peer.GroupState;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.JournalPosition;

/**
 * The groups that a leader serves in one term. It passes new messages, time and changes of the
 * groups on to their queues. Only touched on the dispatcher's thread, unless stated otherwise.
 */
final class GroupQueues {
  /** A tick that is later than this shows that the process or this thread stood still. */
  private static final long PAUSE_NANOS = TimeUnit.SECONDS.toNanos(1);

  private static final int JOURNAL_RANGES = 4096;

  final LeaderTerm term;

  private final BacklogCounter counter;
  private final MemoryLimits limits;
  private final Map<String, GroupQueue> queues = new HashMap<>();
  private final Set<GroupQueue> awake = new LinkedHashSet<>();
  private final AtomicBoolean readsJournal = new AtomicBoolean();
  private PatternIndex<GroupQueue> queuesBySubject = new PatternIndex<>();
  private JournalPosition journalPosition = JournalPosition.at(0);
  private volatile boolean ticking;
  private volatile Map<String, GroupState> states = Map.of();

  GroupQueues(LeaderTerm term, BacklogCounter counter, long heapBytes) {
    this.term = term;
    this.counter = counter;
    this.limits = new MemoryLimits(heapBytes, queues::size);
  }

  /** Returns a group with this id, or throws {@link Reason#GROUP_NOT_FOUND}. */
  Group group(String name, long id) {
    Group group = term.reader.group(name);
    if (group == null || group.id() != id) {
      throw Refusals.groupNotFound(name);
    }
    return group;
  }

  /** Returns a group's queue, which it creates if necessary. */
  GroupQueue queue(Group group) {
    refresh(group.name(), group);
    GroupQueue queue = queues.get(group.name());
    if (queue == null) {
      if (queues.isEmpty()) {
        // Before the first scan, so that it and the journal leave no gap.
        startTicking();
        journalPosition = term.reader.journalEnd();
      }
      queue = new GroupQueue(term, group, limits, counter, this::wake);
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
    queue.close(Refusals.noLeader(term.shard.number(), "the group has changed"));
    queuesBySubject = new PatternIndex<>();
    queues.values().forEach(this::index);
  }

  /**
   * Returns what only memory knows of the groups that have a queue, as of the last tick. Any
   * thread.
   */
  Map<String, GroupState> states() {
    return states;
  }

  GroupState state(Group group) {
    GroupQueue queue = queues.get(group.name());
    return queue == null ? GroupState.getDefaultInstance() : queue.state();
  }

  /** Proposes a change of a group, and returns whether the log has applied it. */
  CompletableFuture<Boolean> replace(ReplaceGroup replace) {
    GroupQueue before = queues.get(replace.name());
    if (before != null) {
      before.flush();
    }
    CompletableFuture<Boolean> applied = new CompletableFuture<>();
    term.propose(
        replace,
        outcome -> {
          refresh(replace.name(), term.reader.group(replace.name()));
          applied.complete(!outcome.isRejected(0));
        });
    return applied;
  }

  /**
   * Serves a queue after the tasks that are already waiting, so that they share frames and log
   * entries.
   */
  private void wake(GroupQueue queue) {
    if (awake.add(queue) && awake.size() == 1) {
      term.execute(this::serve);
    }
  }

  private void serve() {
    List<GroupQueue> due = List.copyOf(awake);
    awake.clear();
    due.forEach(GroupQueue::serve);
    // After all reads: as a follower, this node applies messages that the new leader leases at
    // once.
    if (term.continues()) {
      due.forEach(GroupQueue::sendFrames);
    }
  }

  /** Reports that the store has new messages. Any thread. */
  void onApplied() {
    if (ticking && readsJournal.compareAndSet(false, true)) {
      term.execute(this::readJournal);
    }
  }

  /** Reports to the queues what was published since the last call. */
  private void readJournal() {
    readsJournal.set(false);
    if (queues.isEmpty()) {
      return;
    }
    JournalPosition end = term.reader.journalEnd();
    JournalPage page = term.reader.journal(journalPosition, subject -> true, JOURNAL_RANGES);
    if (page == null) {
      journalPosition = end;
      queues.values().forEach(GroupQueue::scanAll);
      return;
    }
    long nowMillis = term.millis();
    for (JournalPage.Range range : page.ranges()) {
      queuesBySubject.forEachMatch(
          range.subject(), queue -> queue.published(range.subject(), range.toId(), nowMillis));
    }
    journalPosition = page.next();
    if (!page.isLast()) {
      onApplied();
    }
  }

  private void startTicking() {
    if (!ticking) {
      ticking = true;
      long nowNanos = term.nanos();
      term.execute(() -> tick(nowNanos));
    }
  }

  private void tick(long previousNanos) {
    long nowNanos = term.nanos();
    long pausedNanos = nowNanos - previousNanos > PAUSE_NANOS ? nowNanos - previousNanos : 0;
    for (GroupQueue queue : List.copyOf(queues.values())) {
      if (!queue.tick(pausedNanos)) {
        remove(queue);
      }
    }
    states =
        queues.entrySet().stream()
            .collect(
                Collectors.toUnmodifiableMap(Map.Entry::getKey, named -> named.getValue().state()));
    ticking = !queues.isEmpty();
    if (ticking) {
      term.confirmIfDue();
      term.later(SubjectScheduler.TICK, () -> tick(nowNanos));
    }
  }

  /** Ends all links, and frees the queues. */
  void close(BrokerException reason) {
    ticking = false;
    states = Map.of();
    queues.values().forEach(queue -> queue.close(reason));
    queues.clear();
    awake.clear();
    queuesBySubject = new PatternIndex<>();
  }
}

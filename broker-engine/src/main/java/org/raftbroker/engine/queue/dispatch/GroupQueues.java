package org.raftbroker.engine.queue.dispatch;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.message.BrokerException;
import org.raftbroker.proto.admin.WorkerDescription;
import org.raftbroker.proto.peer.GroupState;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.storage.GroupChanges.Wakeup;
import org.raftbroker.time.FairLimiter;
import org.raftbroker.time.FairQueue;
import org.raftbroker.time.Scheduler;

/**
 * The groups that a leader serves in one term. This class forwards new messages, ticks and group
 * changes to their queues. Confined to the dispatcher's thread, unless stated otherwise.
 */
final class GroupQueues {
  /**
   * A tick that is delayed by more than this indicates that the process or this thread was paused.
   */
  private static final long PAUSE_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** After serving groups for this long, the thread sends their frames and runs other tasks. */
  private static final long SLICE_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

  /**
   * Maximum number of queued wakeups, which take a few megabytes. On overflow, the dispatcher
   * rereads the store.
   */
  private static final int MAX_WAKEUPS = 16_384;

  /** The minimum heap memory guaranteed to each group, enough for about a hundred subjects. */
  private static final long MIN_ACCOUNT_BYTES = 64 * 1024;

  /** Maximum number of queued requests per tenant and request type. */
  private static final int MAX_WAITING_QUERIES = 16_384;

  private static final int MAX_WAITING_CHANGES = 1_024;
  private static final int MAX_WAITING_SCANS = 16;

  /** Interleaves requests with dispatching, which runs on the same thread. */
  final FairLimiter queries;

  /**
   * Serializes group changes, so that limits are enforced exactly and the changes do not crowd
   * publishes out of the log.
   */
  final FairLimiter changes;

  /** Limits retention previews, which run for seconds on other threads. */
  final FairLimiter scans;

  final LeaderTerm term;
  private final NodeResources resources;

  private final BacklogAges ages;
  private final MemoryBudget memory;
  private final Map<String, GroupQueue> queues = new HashMap<>();
  private final Set<GroupQueue> awake = new HashSet<>();
  private final FairQueue<GroupQueue> awakeByTenant = new FairQueue<>();
  private boolean isServing;
  // The group queues, keyed by group epoch. May be read from any thread.
  private final Map<Long, GroupQueue> queuesByEpoch = new ConcurrentHashMap<>();
  private final AtomicInteger wakeups = new AtomicInteger();
  private final AtomicBoolean hasMissedWakeups = new AtomicBoolean();
  private boolean ticking;
  private volatile Map<String, GroupState> states = Map.of();

  GroupQueues(
      LeaderTerm term, BacklogAges ages, long heapBytes, NodeResources resources, Scheduler reads) {
    this.resources = resources;
    this.queries = new FairLimiter(term::execute, 2, MAX_WAITING_QUERIES);
    this.changes = new FairLimiter(term::execute, 1, MAX_WAITING_CHANGES);
    this.scans = new FairLimiter(reads, 1, MAX_WAITING_SCANS);
    this.term = term;
    this.ages = ages;
    this.memory = new MemoryBudget(heapBytes, MIN_ACCOUNT_BYTES);
  }

  /** Returns the group with the given name and ID, or throws {@link Reason#GROUP_NOT_FOUND}. */
  Group group(String name, long id) {
    Group group = term.reader.group(name);
    if (group == null || group.id() != id) {
      throw GroupErrors.groupNotFound(name);
    }
    return group;
  }

  /** Returns a group's queue, creating it if necessary. */
  GroupQueue queue(Group group) {
    refresh(group.name(), group);
    GroupQueue queue = queues.get(group.name());
    if (queue == null) {
      startTicking();
      queue = new GroupQueue(term, group, memory, resources, ages, this::wake);
      queues.put(group.name(), queue);
      queuesByEpoch.put(group.epoch(), queue);
    }
    return queue;
  }

  /** Updates a group's queue from the stored definition. A seek or deletion closes the queue. */
  private void refresh(String name, @Nullable Group stored) {
    GroupQueue queue = queues.get(name);
    if (queue != null && stored != null && stored.epoch() == queue.group().epoch()) {
      queue.update(stored);
    } else if (queue != null) {
      remove(queue);
    }
  }

  private void remove(GroupQueue queue) {
    queues.remove(queue.group().name());
    queue.close(GroupErrors.noLeader(term.shard.number(), "the group has changed"));
    queuesByEpoch.remove(queue.group().epoch());
  }

  /**
   * Returns the in-memory state of the groups that have a queue, as of the last tick. Thread-safe.
   */
  Map<String, GroupState> states() {
    return states;
  }

  GroupState state(Group group) {
    GroupQueue queue = queues.get(group.name());
    return queue == null ? GroupState.getDefaultInstance() : queue.state();
  }

  Map<Long, WorkerDescription> describeWorkers(Group group) {
    GroupQueue queue = queues.get(group.name());
    return queue == null ? Map.of() : queue.describeWorkers();
  }

  /** Proposes a group change, and returns whether it was applied. */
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
   * Schedules a queue to be served after the pending tasks, so that the output of those tasks is
   * batched into the same frames and log entries.
   */
  private void wake(GroupQueue queue) {
    if (awake.add(queue)) {
      awakeByTenant.add(queue.tenant, queue);
      serveSoon();
    }
  }

  private void serveSoon() {
    if (!isServing && !awake.isEmpty()) {
      isServing = true;
      term.execute(this::serve);
    }
  }

  private void serve() {
    long beginNanos = term.nanos();
    List<GroupQueue> due = new ArrayList<>();
    int count = awake.size();
    do {
      GroupQueue next = Objects.requireNonNull(awakeByTenant.poll());
      awake.remove(next);
      due.add(next);
      next.serve();
    } while (due.size() < count && term.nanos() - beginNanos < SLICE_NANOS);
    isServing = false;
    serveSoon();
    // Check leadership after all store reads. If this node has become a follower, the reads may
    // reflect the next leader's changes.
    if (term.continues()) {
      due.forEach(GroupQueue::sendFrames);
    }
  }

  /** Notifies the group queues that a log entry has published or removed messages. Thread-safe. */
  void onApplied(List<Wakeup> all) {
    List<Wakeup> wanted =
        all.stream().filter(wakeup -> queuesByEpoch.containsKey(wakeup.key().epoch())).toList();
    if (wanted.isEmpty()) {
      return;
    }
    // Never drop the wakeup for a subject that retention has deleted, because nothing else reports
    // the deletion. The log limits the rate of such wakeups.
    if (wakeups.get() < MAX_WAKEUPS || wanted.stream().anyMatch(wakeup -> wakeup.state() == null)) {
      wakeups.addAndGet(wanted.size());
      term.execute(() -> wake(wanted));
    } else if (hasMissedWakeups.compareAndSet(false, true)) {
      term.execute(() -> {
        hasMissedWakeups.set(false);
        queues.values().forEach(GroupQueue::refresh);
      });
    }
  }

  private void wake(List<Wakeup> due) {
    wakeups.addAndGet(-due.size());
    long nowMillis = term.millis();
    for (Wakeup wakeup : due) {
      GroupQueue queue = queuesByEpoch.get(wakeup.key().epoch());
      if (queue != null) {
        queue.wake(wakeup, nowMillis);
      }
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

  /** Closes all links, and frees the queues. */
  void close(BrokerException reason) {
    ticking = false;
    states = Map.of();
    queues.values().forEach(queue -> queue.close(reason));
    queues.clear();
    awake.clear();
    awakeByTenant.clear();
    queuesByEpoch.clear();
  }
}

package org.raftbroker.engine.queue.dispatch;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.dispatch.SubjectQueue.Placement;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.group.Step;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.storage.GroupReader;
import org.raftbroker.storage.SubjectState;

/**
 * Orders a group's subjects with pending work by due time, oldest first. It is a priority queue
 * whose front is in memory, and whose remainder is the store's pending-work index. Each bucket of
 * the index has a <em>boundary</em>: all entries before the boundary have a queue in memory.
 * Confined to the dispatcher's thread.
 *
 * <p>The index has only a lower bound on each due time, because raising it with each settlement
 * would double the writes. The exact due time is determined from a queue's messages, and is written
 * to the index when the queue is evicted.
 */
final class SubjectScheduler {
  /**
   * The resolution of lease timeouts and delays, and the maximum time that a cursor update waits to
   * be batched.
   */
  static final Duration TICK = Duration.ofMillis(50);

  static final Comparator<SubjectQueue> OLDEST_FIRST =
      (one, other) ->
          one.placement.dueMillis != other.placement.dueMillis
              ? Long.compare(one.placement.dueMillis, other.placement.dueMillis)
              : Long.compare(one.placement.sequence, other.placement.sequence);

  /** The number of entries per index read, across all buckets. A read takes about a millisecond. */
  private static final int PAGE = 256;

  private static final int MIN_PAGE = 4;

  /** Subjects that are due further in the future than this are not kept in memory. */
  private static final long NEAR_MILLIS = 5_000;

  /** Proposes an update that leaves the queue's cursor unchanged. */
  interface Steps {
    void propose(SubjectQueue queue, Step step);
  }

  private final Group group;
  private final GroupReader reader;
  private final Steps steps;
  // One memory account tracks evictable queues. The other tracks the remaining queues and their
  // leases.
  private final MemoryBudget.Account idle;
  private final MemoryBudget.Account busy;
  private final Map<Subject, SubjectQueue> queues = new HashMap<>();
  private final List<Bucket> buckets;
  private final NavigableSet<SubjectQueue> waiting = new TreeSet<>(OLDEST_FIRST);
  // The due subjects by tenant share, or null if the group has no fairness depth.
  private final @Nullable Shares shares;
  private final Set<SubjectQueue> atLimit = new HashSet<>();
  private final Set<SubjectQueue> awaitingReach = new HashSet<>();
  private long sequence;
  private int ready;
  private int polledBucket;
  // Whether a waiting queue was evicted since the last tick.
  private boolean hasEvictedWaiting;

  private static final class Bucket {
    final NavigableSet<SubjectQueue> due = new TreeSet<>(OLDEST_FIRST);
    // The position in the index before which all entries have an in-memory queue, or null if every
    // entry has a queue.
    @Nullable Pending boundary;

    /** Returns whether the index may have work that became due before the given time. */
    boolean mayHaveWorkBefore(long millis) {
      return boundary != null && boundary.dueMillis() < millis;
    }

    boolean mustLoad(long horizonMillis) {
      return mayHaveWorkBefore(due.isEmpty() ? horizonMillis + 1 : due.first().placement.dueMillis);
    }
  }

  /**
   * @param group the group to schedule; only its immutable settings are used
   */
  SubjectScheduler(
      Group group, GroupReader reader, MemoryBudget memory, String tenant, Steps steps) {
    this.group = group;
    this.reader = reader;
    this.steps = steps;
    this.idle = memory.open(tenant);
    this.busy = memory.open(tenant);
    this.buckets = Stream.generate(Bucket::new).limit(group.buckets()).toList();
    this.shares = group.buckets() == 1 ? null : new Shares(group);
    rewind();
  }

  private void rewind() {
    for (int bucket = 0; bucket < buckets.size(); bucket++) {
      buckets.get(bucket).boundary = Pending.start(group.epoch(), bucket);
    }
  }

  /** Reloads all state from the store after change notifications were dropped. */
  void refresh(long nowMillis) {
    rewind();
    for (SubjectQueue queue : List.copyOf(queues.values())) {
      place(load(queue.subject, nowMillis), nowMillis);
    }
  }

  /** Records that the messages of a subject have changed. */
  void wake(Subject subject, @Nullable Pending pending, SubjectState state, long nowMillis) {
    SubjectQueue queue = queues.get(subject);
    if (queue != null) {
      queue.learn(state, nowMillis);
      place(queue, nowMillis);
    } else if (pending != null && isWorthLoading(pending, nowMillis)) {
      admit(pending, state, nowMillis);
    } else if (pending != null) {
      leaveToIndex(pending);
    }
  }

  private boolean isWorthLoading(Pending pending, long nowMillis) {
    // One tenant must not wait behind another tenant's backlog just because both hash to the same
    // bucket.
    boolean isAtFront =
        !buckets.get(pending.bucket()).mayHaveWorkBefore(pending.dueMillis())
            || (shares != null && !shares.hasDueSubject(pending.subject()));
    return isAtFront
        && !isBeyondHorizon(pending.dueMillis(), nowMillis)
        && (!idle.isFull() || mayDisplace(pending))
        && !busy.isFull();
  }

  /**
   * Returns whether an entry may take the memory of a queue that is due later. Leaving it to the
   * index would mean reading the index again for nearly every message.
   */
  private boolean mayDisplace(Pending pending) {
    NavigableSet<SubjectQueue> due = buckets.get(pending.bucket()).due;
    return !idle.isOverdrawn()
        && !due.isEmpty()
        && pending.dueMillis() < due.last().placement.dueMillis;
  }

  private boolean isBeyondHorizon(long dueMillis, long nowMillis) {
    return dueMillis > nowMillis + NEAR_MILLIS
        && dueMillis > horizonMillis(nowMillis) + NEAR_MILLIS;
  }

  /**
   * Returns the latest due time for which subjects are kept in memory. Takes the log time into
   * account, so that messages are not delayed if a fast clock has advanced the log time.
   */
  private long horizonMillis(long nowMillis) {
    // Do not look ahead if the delayed queues do not fit in memory, because they would be loaded
    // and evicted endlessly.
    return hasEvictedWaiting ? nowMillis : Math.max(nowMillis, reader.lastTimeMillis());
  }

  private void leaveToIndex(Pending pending) {
    Bucket bucket = buckets.get(pending.bucket());
    if (bucket.boundary == null || pending.compareTo(bucket.boundary) < 0) {
      bucket.boundary = pending;
    }
  }

  private void admit(Pending pending, @Nullable SubjectState state, long nowMillis) {
    SubjectQueue queue = add(pending.subject(), reader.cursor(group, pending.subject()), nowMillis);
    if (state != null) {
      queue.learn(state, nowMillis);
    }
    queue.placement.indexedMillis = pending.dueMillis();
    long dueMillis = pending.dueMillis();
    queue.learnSince(
        dueMillis <= horizonMillis(nowMillis) ? Math.min(dueMillis, nowMillis) : dueMillis);
    place(queue, nowMillis);
  }

  private SubjectQueue add(Subject subject, Cursor cursor, long nowMillis) {
    SubjectQueue queue =
        SubjectQueue.of(
            group,
            subject,
            cursor,
            nowMillis,
            () -> !LegacyRule.NO_TIMERS.appliesAt(reader.level()));
    queue.placement.bucket = group.bucket(subject);
    queues.put(subject, queue);
    return queue;
  }

  /**
   * Returns the queue of a subject that a worker or an administrator refers to, even if that
   * exceeds the memory budget. The caller must {@link #place} it afterwards.
   */
  SubjectQueue load(Subject subject, long nowMillis) {
    SubjectQueue known = queues.get(subject);
    SubjectQueue queue =
        known != null ? known : add(subject, reader.cursor(group, subject), nowMillis);
    SubjectState state = reader.subject(subject);
    if (state != null) {
      queue.learn(state, nowMillis);
    }
    return queue;
  }

  /**
   * Loads a page from each bucket whose index may have older work than the in-memory queues.
   * Returns whether any page was read.
   */
  boolean load(long nowMillis) {
    long horizonMillis = horizonMillis(nowMillis);
    boolean hasRead = false;
    for (Bucket bucket : buckets) {
      if (bucket.mustLoad(horizonMillis) && !busy.isFull()) {
        loadPage(bucket, horizonMillis, nowMillis);
        hasRead = true;
      }
    }
    return hasRead;
  }

  boolean mustLoad(long nowMillis) {
    long horizonMillis = horizonMillis(nowMillis);
    return buckets.stream().anyMatch(bucket -> bucket.mustLoad(horizonMillis));
  }

  private void loadPage(Bucket bucket, long horizonMillis, long nowMillis) {
    int limit = Math.max(MIN_PAGE, PAGE / buckets.size());
    List<Pending> page = reader.pending(requireNonNull(bucket.boundary), limit + 1);
    // Clear the boundary first. Evicting a queue after this point sets the boundary again.
    bucket.boundary = null;
    for (int i = 0; i < page.size(); i++) {
      Pending pending = page.get(i);
      boolean hasNoRoom = idle.isFull() && !bucket.due.isEmpty() && i > 0 && !mayDisplace(pending);
      if (i == limit || pending.dueMillis() > horizonMillis || hasNoRoom) {
        leaveToIndex(pending);
        return;
      }
      if (!queues.containsKey(pending.subject())) {
        admit(pending, reader.subject(pending.subject()), nowMillis);
      }
    }
  }

  /**
   * Replaces a queue with a new queue that has a different cursor. The old queue grants no further
   * leases.
   */
  SubjectQueue replace(SubjectQueue old, Cursor cursor, long nowMillis) {
    drop(old);
    add(old.subject, cursor, nowMillis);
    return load(old.subject, nowMillis);
  }

  /**
   * Discards a subject's queue, so that it is reloaded from the store. Returns the queue, or null
   * if there was none.
   */
  @Nullable SubjectQueue discard(Subject subject) {
    SubjectQueue queue = queues.get(subject);
    if (queue != null) {
      drop(queue);
      Optional.ofNullable(reader.pending(group, subject)).ifPresent(this::leaveToIndex);
    }
    return queue;
  }

  /** Repositions a queue after a change, by adding it to a wait list or evicting it. */
  @SuppressWarnings("ReferenceEquality") // two empty lines are equal
  void place(SubjectQueue queue, long nowMillis) {
    if (queue.isDropped()) {
      return;
    }
    SubjectQueue.Next next = queue.isBlocked() ? null : queue.next(nowMillis);
    count(queue, queue.mayBeForgotten() ? idle : busy, queue.heapBytes());
    if (queue.isAtLimit()) {
      atLimit.add(queue);
    }
    if (queue.awaitsReach()) {
      awaitingReach.add(queue);
    }
    long dueMillis = next == null ? 0 : queue.dueSince(next);
    Placement place = queue.placement;
    if (next != null
        && !isBeyondHorizon(dueMillis, nowMillis)
        && place.line != null
        && place.dueMillis == dueMillis
        && (place.line == waiting) == (dueMillis > nowMillis)) {
      return;
    }
    dequeue(queue);
    place.dueMillis = dueMillis;
    if (next == null) {
      if (queue.mayBeForgotten()) {
        drop(queue);
      }
    } else if (!queue.mayBeForgotten() || !isBeyondHorizon(dueMillis, nowMillis) || !evict(queue)) {
      place.sequence = sequence++;
      place.line = dueMillis > nowMillis ? waiting : buckets.get(place.bucket).due;
      place.line.add(queue);
      ready += place.line == waiting ? 0 : 1;
      if (shares != null && place.line != waiting) {
        shares.add(queue);
      }
    }
  }

  @SuppressWarnings("ReferenceEquality") // two empty lines are equal
  private void dequeue(SubjectQueue queue) {
    NavigableSet<SubjectQueue> line = queue.placement.line;
    if (line != null) {
      queue.placement.line = null;
      line.remove(queue);
      ready -= line == waiting ? 0 : 1;
      if (shares != null && line != waiting) {
        shares.remove(queue);
      }
    }
  }

  private static void count(SubjectQueue queue, MemoryBudget.@Nullable Account account, int bytes) {
    Placement place = queue.placement;
    if (place.account != null) {
      place.account.add(-place.countedBytes);
    }
    if (account != null) {
      account.add(bytes);
    }
    place.account = account;
    place.countedBytes = bytes;
  }

  /**
   * Evicts a queue from memory. Returns false if its due time must first be written to the index,
   * in which case the queue keeps its position.
   */
  private boolean evict(SubjectQueue queue) {
    // Skip the index update if the due time is already exact. Also skip it if the first unsettled
    // message was removed, because the update would be rejected.
    boolean isRemoved = queue.isRemoved(queue.cursor.lowWatermark());
    if (isRemoved || queue.placement.indexedMillis >= queue.placement.dueMillis) {
      Pending pending = reader.pending(group, queue.subject);
      if (isRemoved || pending == null || pending.dueMillis() >= queue.placement.dueMillis) {
        drop(queue);
        Optional.ofNullable(pending).ifPresent(this::leaveToIndex);
        return true;
      }
    }
    queue.placement.indexedMillis = Long.MAX_VALUE;
    steps.propose(queue, Step.schedule(queue.subject, queue.head(), queue.placement.dueMillis));
    count(queue, busy, queue.heapBytes());
    return false;
  }

  private void drop(SubjectQueue queue) {
    dequeue(queue);
    count(queue, null, 0);
    queues.remove(queue.subject);
    queue.drop();
  }

  /**
   * Evicts the queues that are due last, until the others fit. Each bucket keeps its first queue.
   */
  void trim() {
    hasEvictedWaiting |= idle.isFull() && !waiting.isEmpty();
    trim(waiting, 0);
    if (idle.isFull()) {
      // Trim the longest wait lists first, down to the average length.
      int keep = Math.max(1, ready / buckets.size());
      buckets.forEach(bucket -> trim(bucket.due, keep));
      buckets.forEach(bucket -> trim(bucket.due, 1));
    }
  }

  private void trim(NavigableSet<SubjectQueue> line, int keep) {
    SubjectQueue queue = line.isEmpty() ? null : line.last();
    for (int left = line.size(); queue != null && left > keep && idle.isFull(); left--) {
      SubjectQueue earlier = line.lower(queue);
      if (queue.mayBeForgotten()) {
        evict(queue);
      }
      queue = earlier;
    }
  }

  /**
   * Returns the next queue to serve, or null if no queue is due or the index must be read first.
   * The caller must {@link #place} the queue afterwards.
   */
  @Nullable SubjectQueue poll(long nowMillis) {
    NavigableSet<SubjectQueue> all = buckets.get(0).due;
    SubjectQueue queue = shares != null ? shares.first() : all.isEmpty() ? null : all.first();
    // Do not skip the most recently served tenant just because its next index page has not been
    // read yet.
    if (queue == null
        || buckets.get(queue.placement.bucket).mustLoad(0)
        || buckets.get(polledBucket).mustLoad(nowMillis)) {
      return null;
    }
    polledBucket = queue.placement.bucket;
    dequeue(queue);
    return queue;
  }

  /**
   * Returns whether another queue has older work than the given polled queue, whose work became due
   * at {@code millis}.
   */
  boolean hasOlderWork(SubjectQueue queue, long millis) {
    Bucket bucket = buckets.get(queue.placement.bucket);
    return bucket.mayHaveWorkBefore(millis)
        || (!bucket.due.isEmpty() && bucket.due.first().placement.dueMillis < millis);
  }

  /**
   * Adjusts the number of batches and bytes that workers hold for a subject. The deltas may be
   * negative.
   */
  void countLeases(Subject subject, int batches, int heapBytes) {
    busy.add(heapBytes);
    if (shares != null && batches != 0) {
      shares.countBatches(subject, batches);
    }
  }

  /** Implements {@link SubjectQueue#checkInvariants} for all queues in memory. */
  boolean checkInvariants() {
    return queues.values().stream().allMatch(queue -> queue.checkInvariants(group));
  }

  /** Returns whether the group has no memory for more leases. */
  boolean isFull() {
    return busy.isFull();
  }

  /** Returns whether workers have claimed more leases than an earlier leader could have granted. */
  boolean isOverdrawn() {
    return busy.isOverdrawn();
  }

  boolean isTenantOverdrawn() {
    return busy.isTenantOverdrawn();
  }

  /** Returns whether all queues would still fit in memory with their prefetched messages. */
  boolean mayReadAhead() {
    return 2L * queues.size() * ReadAhead.MAX_BYTES < idle.limitBytes();
  }

  /** Returns whether any queue {@linkplain SubjectQueue#awaitsReach awaits its reach}. */
  boolean awaitsReach() {
    awaitingReach.removeIf(queue -> !queue.awaitsReach());
    return !awaitingReach.isEmpty();
  }

  boolean hasSubjectAtLimit() {
    return !atLimit.isEmpty();
  }

  /** Returns how many queues are waiting for a worker. */
  int ready() {
    return ready;
  }

  /** Marks the queues that have become due as ready. */
  void tick(long nowMillis) {
    hasEvictedWaiting = false;
    atLimit.removeIf(queue -> !queue.isAtLimit());
    while (!waiting.isEmpty() && waiting.first().placement.dueMillis <= nowMillis) {
      place(waiting.first(), nowMillis);
    }
  }

  /** Returns the reason why an idle worker would receive no messages now. */
  GroupStatus.Idle idle() {
    if (queues.size() > waiting.size()) {
      return GroupStatus.Idle.SUBJECTS_BUSY;
    }
    return waiting.isEmpty()
            && buckets.stream().noneMatch(bucket -> bucket.mayHaveWorkBefore(Pending.NEVER))
        ? GroupStatus.Idle.NOTHING_NEW
        : GroupStatus.Idle.WAITING;
  }

  /** Frees the scheduler's memory for other groups. */
  void close() {
    idle.close();
    busy.close();
  }
}

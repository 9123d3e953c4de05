package org.raftbroker.engine.queue.dispatch;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.Queue;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.SubjectState;

/**
 * The subjects of a group that have work, and whose turn it is. Shares take turns, and within a
 * share its subjects do. Only touched on the dispatcher's thread.
 *
 * <p>It holds a limited number of queues, because the store can always tell the rest. For a queue
 * without room, it scans that range of names again later. A scan pauses while the scheduler is
 * full, and a queue whose turn is over then makes room. So a million subjects take turns, too.
 *
 * <p>A queue with many unsettled ids is a hundred times larger than others, so these extra bytes
 * have their own limit. Only queues in memory have steps, so it also limits the cursors of a log
 * entry.
 */
final class SubjectScheduler {
  /** The accuracy of leases and delays, and the longest wait of a step for others. */
  static final Duration TICK = Duration.ofMillis(50);

  /** Subjects that one step of a scan reads, at most: about a millisecond. */
  private static final int PAGE = 256;

  /** Open ids of a cursor that costs several times as much to read and write as a message. */
  private static final int LARGE_CURSOR_BYTES = 1024;

  /**
   * How many bytes of large cursors may be read in each tick: twenty of the largest. Beyond that,
   * their messages wait for a scan, and then share one read and one write of their cursor.
   */
  private static final long READ_BYTES_A_TICK = 512 * 1024;

  /** A burst may use what a second allows. */
  private static final long MAX_READABLE_BYTES = READ_BYTES_A_TICK * 1_000 / TICK.toMillis();

  /** Sorts after every character of a subject. */
  private static final String LAST_CHARACTER = Character.toString(Character.MAX_CODE_POINT);

  private final Group group;
  private final ShardReader reader;
  private final MemoryLimits limits;

  private final Map<Subject, SubjectQueue> queues = new HashMap<>();
  private final Map<String, Share> shares = new HashMap<>();
  private final Queue<Share> turns = new ArrayDeque<>();
  private final Queue<SubjectQueue> interrupted = new ArrayDeque<>();
  private final List<SubjectQueue> postponed = new ArrayList<>();
  private final NavigableSet<SubjectQueue> waiting =
      new TreeSet<>(
          Comparator.<SubjectQueue>comparingLong(queue -> queue.placement.wakeMillis)
              .thenComparing(queue -> queue.subject));
  private final Map<String, Scan> scans = new LinkedHashMap<>();
  private int inLine;
  private long extraBytes;
  private long waitingExtraBytes;
  private long readableBytes = MAX_READABLE_BYTES;

  // When the first of the waiting queues without room is due.
  private long scanMillis = Long.MAX_VALUE;

  private record Share(String prefix, Queue<SubjectQueue> queues) {}

  private static final class Scan {
    String afterName = "";

    /** Whether a subject that it has passed has work again. */
    boolean repeats;
  }

  /**
   * @param group only its settings that cannot change are used
   * @param limits above its extra bytes, large queues make room; those with credit only above twice
   *     as much
   */
  SubjectScheduler(Group group, ShardReader reader, MemoryLimits limits) {
    this.group = group;
    this.reader = reader;
    this.limits = limits;
    scanAll();
  }

  /** Searches all subjects for work. */
  void scanAll() {
    group.prefixes().forEach(this::scan);
  }

  /** Records that a subject has messages up to an id. */
  void published(Subject subject, long id, long nowMillis) {
    SubjectQueue queue = queues.get(subject);
    if (queue == null) {
      if (!hasRoomOrScans(subject)) {
        return;
      }
      queue = queue(subject);
      if (queue.cursor.openBytes() >= LARGE_CURSOR_BYTES) {
        if (readableBytes <= 0) {
          drop(queue);
          scanRangeOf(subject);
          return;
        }
        readableBytes -= queue.cursor.openBytes();
      }
    }
    queue.learnHead(id);
    place(queue, nowMillis);
  }

  /**
   * Returns the queue of a subject that a worker or an administrator names, even if there is no
   * room for it.
   */
  SubjectQueue load(Subject subject) {
    SubjectQueue queue = queue(subject);
    SubjectState state = reader.subject(subject);
    queue.learnHead(state == null ? 0 : state.head().messageId());
    return queue;
  }

  private SubjectQueue queue(Subject subject) {
    return queues.computeIfAbsent(
        subject, absent -> SubjectQueue.of(group, subject, reader.cursor(group, subject)));
  }

  /** Replaces a queue by one with another cursor. The old one is never leased from again. */
  SubjectQueue replace(SubjectQueue old, Cursor cursor) {
    drop(old);

    SubjectQueue queue = SubjectQueue.of(group, old.subject, cursor);
    queue.learnHead(old.head());
    queues.put(old.subject, queue);
    return queue;
  }

  /** Puts a queue where it belongs after a change: in line, among the waiting, or out of memory. */
  void place(SubjectQueue queue, long nowMillis) {
    place(queue, nowMillis, !queue.mayBeForgotten());
  }

  private void place(SubjectQueue queue, long nowMillis, boolean exceedsLimit) {
    if (queue.isDropped()) {
      return;
    }
    stopWaiting(queue);
    boolean isPlaced = queue.placement.isInLine || queue.isBlocked();
    SubjectQueue.Next next = isPlaced ? null : queue.next(nowMillis);
    count(queue, queue.extraBytes());
    if (isPlaced) {
      return;
    }
    if (next != null && next.dueMillis() > nowMillis) {
      queue.placement.wakeMillis = next.dueMillis();
      waiting.add(queue);
      waitingExtraBytes += queue.placement.countedBytes;
      dropWaiting();
    } else if (next != null && mayGetInLine(queue, exceedsLimit)) {
      enqueue(queue);
    } else if (queue.mayBeForgotten()) {
      drop(queue);
    }
  }

  /** Returns whether a queue may get in line; if not, makes sure that a scan finds it later. */
  private boolean mayGetInLine(SubjectQueue queue, boolean exceedsLimit) {
    // Without credit, a large queue gives way to a scan, which pauses until the sum is low enough.
    boolean blocksScan =
        !queue.hasCredit() && queue.placement.countedBytes > 0 && isScanning() && isHeavy();
    if (blocksScan || !fits(queue, queue.hasCredit() ? 2 : 1)) {
      scanRangeOf(queue.subject);
      return false;
    }
    return exceedsLimit || hasRoomOrScans(queue.subject);
  }

  /**
   * Returns whether a queue may stay in memory for leases that a worker claims. An earlier leader
   * cannot have granted that much.
   */
  boolean mayBeClaimed(SubjectQueue queue) {
    return fits(queue, 4);
  }

  /** Returns whether a queue is small, or the others take less than a multiple of the limit. */
  private boolean fits(SubjectQueue queue, int times) {
    return queue.extraBytes() == 0
        || extraBytes - queue.placement.countedBytes < times * limits.extraBytes();
  }

  private boolean isHeavy() {
    return extraBytes >= limits.extraBytes();
  }

  private void count(SubjectQueue queue, int bytes) {
    extraBytes += bytes - queue.placement.countedBytes;
    queue.placement.countedBytes = bytes;
  }

  private void stopWaiting(SubjectQueue queue) {
    if (queue.placement.wakeMillis != 0) {
      waiting.remove(queue);
      waitingExtraBytes -= queue.placement.countedBytes;
      queue.placement.wakeMillis = 0;
    }
  }

  private void drop(SubjectQueue queue) {
    stopWaiting(queue);
    count(queue, 0);
    queues.remove(queue.subject);
    queue.drop();
  }

  private void enqueue(SubjectQueue queue) {
    Share share =
        shares.computeIfAbsent(
            shareOf(queue.subject.name()), prefix -> new Share(prefix, new ArrayDeque<>(1)));
    if (share.queues.isEmpty()) {
      turns.add(share);
    }
    share.queues.add(queue);
    queue.placement.isInLine = true;
    inLine++;
  }

  /** Lets a queue continue the turn that a read or a delayed message interrupted. */
  void resume(SubjectQueue queue) {
    if (!queue.placement.isInLine) {
      interrupted.add(queue);
      queue.placement.isInLine = true;
      inLine++;
    }
  }

  /** Keeps a queue's place until {@link #resumePostponed}. */
  void postpone(SubjectQueue queue) {
    postponed.add(queue);
    queue.placement.isInLine = true;
    inLine++;
  }

  void resumePostponed() {
    inLine -= postponed.size();
    postponed.forEach(this::enqueue);
    postponed.clear();
  }

  /**
   * Returns the queue whose turn it is; null if none is in line. The caller must {@link #place} it
   * afterwards.
   */
  @Nullable SubjectQueue poll() {
    SubjectQueue queue = interrupted.poll();
    if (queue == null) {
      Share share = turns.poll();
      if (share == null) {
        return null;
      }
      queue = share.queues.remove();
      if (share.queues.isEmpty()) {
        shares.remove(share.prefix);
      } else {
        turns.add(share);
      }
    }
    queue.placement.isInLine = false;
    inLine--;
    return queue;
  }

  /** Returns how many queues are in line for a worker. */
  int ready() {
    return inLine - postponed.size();
  }

  /** Puts the queues that are due in line, and obeys a limit that has fallen. */
  void tick(long nowMillis) {
    readableBytes = Math.min(MAX_READABLE_BYTES, readableBytes + READ_BYTES_A_TICK);
    while (!waiting.isEmpty()
        && waiting.first().placement.wakeMillis <= nowMillis
        && inLine < limits.subjects()) {
      place(waiting.first(), nowMillis);
    }
    if (scanMillis <= nowMillis) {
      scanMillis = Long.MAX_VALUE;
      scanAll();
    }
    dropWaiting();
    for (int excess = ready() - 2 * limits.subjects(); excess > 0; excess--) {
      place(Objects.requireNonNull(poll()), nowMillis);
    }
  }

  /** Drops the queues that wait longest. Half of the extra bytes stay free for queues with work. */
  private void dropWaiting() {
    for (SubjectQueue queue = waiting.isEmpty() ? null : waiting.last(); queue != null; ) {
      boolean tooMany = waiting.size() > limits.subjects();
      if (!tooMany && waitingExtraBytes <= limits.extraBytes() / 2) {
        return;
      }
      SubjectQueue earlier = waiting.lower(queue);
      if (queue.mayBeForgotten() && (tooMany || queue.placement.countedBytes > 0)) {
        scanMillis = Math.min(scanMillis, queue.placement.wakeMillis);
        drop(queue);
      }
      queue = earlier;
    }
  }

  /** Returns whether a subject may get in line; if not, makes sure that a scan finds it later. */
  private boolean hasRoomOrScans(Subject subject) {
    String share = shareOf(subject.name());
    boolean isCrowded = isCrowded(share);
    if (!isCrowded && inLine < limits.subjects()) {
      return true;
    }
    if (isCrowded && (scans.size() < limits.subjects() || scans.containsKey(share))) {
      scan(share);
    } else {
      scanRangeOf(subject);
    }
    return false;
  }

  private void scanRangeOf(Subject subject) {
    group.prefixes().stream().filter(subject.name()::startsWith).forEach(this::scan);
  }

  /**
   * Returns whether a share has as many queues in line as are free for all, so that others always
   * find room.
   */
  private boolean isCrowded(String prefix) {
    Share share = group.settings().getFairnessDepth() == 0 ? null : shares.get(prefix);
    return share != null && share.queues.size() >= limits.subjects() - inLine;
  }

  /**
   * Returns the beginning of a name up to the dot at the fairness depth; the whole name if it has
   * no such dot.
   */
  private String shareOf(String name) {
    int end = 0;
    for (int tokens = group.settings().getFairnessDepth(); tokens > 0; tokens--) {
      end = name.indexOf('.', end) + 1;
      if (end == 0) {
        return name;
      }
    }
    return name.substring(0, end);
  }

  private void scan(String prefix) {
    Scan scan = scans.computeIfAbsent(prefix, absent -> new Scan());
    scan.repeats |= !scan.afterName.isEmpty();
  }

  /** Returns how many queues it has in memory. */
  int size() {
    return queues.size();
  }

  boolean isScanning() {
    return !scans.isEmpty();
  }

  /** Reads the next page of a scan that has room. Returns false if there is none. */
  boolean scanOn(long nowMillis) {
    String prefix =
        inLine >= limits.subjects() || isHeavy() || readableBytes <= 0
            ? null
            : scans.keySet().stream()
                .filter(each -> !isCrowded(shareOf(each)))
                .findFirst()
                .orElse(null);
    if (prefix == null) {
      return false;
    }
    Scan scan = Objects.requireNonNull(scans.remove(prefix));
    Unsettled.Page page =
        Unsettled.page(
            reader,
            group,
            prefix,
            scan.afterName,
            Math.min(PAGE, limits.subjects()),
            Math.min(Unsettled.PAGE_BYTES, limits.extraBytes() / 8));
    readableBytes -= page.openBytes();
    String lastName = admit(prefix, page, nowMillis);
    if (lastName != null) {
      scan.afterName = lastName;
      scans.put(prefix, scan); // at the end, so that scans take turns
    } else if (scan.repeats) {
      scan(prefix);
    }
    return true;
  }

  /** Returns the name after which the scan continues; null at the end of its range. */
  private @Nullable String admit(String prefix, Unsettled.Page page, long nowMillis) {
    for (Unsettled found : page.subjects()) {
      String share = shareOf(found.subject().name());
      if (isCrowded(share) && !prefix.startsWith(share)) {
        scan(share);
        return share + LAST_CHARACTER;
      }
      SubjectQueue queue =
          queues.computeIfAbsent(
              found.subject(), subject -> SubjectQueue.of(group, subject, found.cursor()));
      queue.learnHead(found.state().head().messageId());
      queue.renewCredit();
      // A page may exceed the limits: a scan that dropped its own finds would never end.
      place(queue, nowMillis, true);
    }
    return page.lastName();
  }

  /** Returns why no queue is in line, or would be for an idle worker. */
  GroupStatus.Idle idle() {
    if (!postponed.isEmpty()) {
      return GroupStatus.Idle.NEW_LEADER;
    }
    if (isScanning()) {
      return GroupStatus.Idle.SEARCHING;
    }
    if (queues.size() > waiting.size()) {
      return GroupStatus.Idle.SUBJECTS_BUSY;
    }
    return waiting.isEmpty() && scanMillis == Long.MAX_VALUE
        ? GroupStatus.Idle.NOTHING_NEW
        : GroupStatus.Idle.WAITING;
  }
}

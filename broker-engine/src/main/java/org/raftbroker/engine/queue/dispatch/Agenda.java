package org.raftbroker.engine.queue.dispatch;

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
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.storage.ShardReader;

/**
 * The subjects of a group that have work, and whose turn it is. Shares take turns, and within a
 * share its subjects do. Only touched on the dispatcher's thread.
 *
 * <p>It holds a limited number of lanes, because the store can always tell the rest. For a lane
 * without room, it sweeps that range of names again later. A sweep pauses while the agenda is full,
 * and a lane whose turn is over then makes room. So a million subjects take turns, too.
 *
 * <p>A lane with many unsettled ids is a hundred times larger than others, so these extra bytes
 * have their own limit. Only lanes in memory have steps, so it also limits the cursors of a log
 * entry.
 */
final class Agenda {
  /** Subjects that one step of a sweep reads, at most: about a millisecond. */
  private static final int PAGE = 256;

  /** Open ids of a cursor that costs several times as much to read and write as a message. */
  private static final int LARGE_CURSOR_BYTES = 1024;

  /**
   * How many bytes of large cursors may be read in each tick: twenty of the largest. Beyond that,
   * their messages wait for a sweep, and then share one read and one write of their cursor.
   */
  private static final long READ_BYTES_A_TICK = 512 * 1024;

  /** A burst may use what a second allows. */
  private static final long MAX_READABLE_BYTES = READ_BYTES_A_TICK * 1_000 / Dispatcher.TICK_MILLIS;

  /** Sorts after every character of a subject. */
  private static final String LAST_CHARACTER = Character.toString(Character.MAX_CODE_POINT);

  private final Group group;
  private final ShardReader reader;
  private final IntSupplier limit;
  private final LongSupplier maxExtraBytes;

  private final Map<Subject, Lane> lanes = new HashMap<>();
  private final Map<String, Share> shares = new HashMap<>();
  private final Queue<Share> turns = new ArrayDeque<>();
  private final Queue<Lane> interrupted = new ArrayDeque<>();
  private final List<Lane> postponed = new ArrayList<>();
  private final NavigableSet<Lane> waiting =
      new TreeSet<>(
          Comparator.<Lane>comparingLong(lane -> lane.wakeMillis)
              .thenComparing(lane -> lane.subject));
  private final Map<String, Sweep> sweeps = new LinkedHashMap<>();
  private int queued;
  private long extraBytes;
  private long waitingExtraBytes;
  private long readableBytes = MAX_READABLE_BYTES;

  // When the first of the waiting lanes without room is due.
  private long sweepMillis = Long.MAX_VALUE;

  private record Share(String prefix, Queue<Lane> lanes) {}

  private static final class Sweep {
    String afterName = "";

    /** Whether a subject that it has passed has work again. */
    boolean repeats;
  }

  /**
   * @param group only its settings that cannot change are used
   * @param limit most lanes that wait for a worker, and most that wait for a time
   * @param maxExtraBytes above this sum of {@link Lane#extraBytes}, large lanes make room; those
   *     with credit only above twice as much
   */
  Agenda(Group group, ShardReader reader, IntSupplier limit, LongSupplier maxExtraBytes) {
    this.maxExtraBytes = maxExtraBytes;
    this.group = group;
    this.reader = reader;
    this.limit = limit;
    sweepAll();
  }

  /** Searches all subjects for work. */
  void sweepAll() {
    group.prefixes().forEach(this::sweep);
  }

  /** Records that a subject has messages up to an id. */
  void published(Subject subject, long id, long nowMillis) {
    Lane lane = lanes.get(subject);
    if (lane == null) {
      if (!hasRoomOrSweeps(subject)) {
        return;
      }
      lane = lane(subject);
      if (lane.cursor.openBytes() >= LARGE_CURSOR_BYTES) {
        if (readableBytes <= 0) {
          drop(lane);
          sweepRangeOf(subject);
          return;
        }
        readableBytes -= lane.cursor.openBytes();
      }
    }
    lane.head = Math.max(lane.head, id);
    place(lane, nowMillis);
  }

  /**
   * Returns a subject's lane, even if there is no room for it. The caller must {@link #place} it
   * afterwards.
   */
  Lane lane(Subject subject) {
    return lanes.computeIfAbsent(
        subject, absent -> Lane.of(group, subject, reader.cursor(group, subject)));
  }

  boolean has(Lane lane) {
    return !lane.isDropped;
  }

  /** Replaces a lane by one with another cursor. The old one is never leased from again. */
  Lane replace(Lane old, Cursor cursor) {
    drop(old);
    old.isBlocked = true;
    Lane lane = Lane.of(group, old.subject, cursor);
    lane.head = old.head;
    lanes.put(old.subject, lane);
    return lane;
  }

  /** Puts a lane where it belongs after a change: in line, among the waiting, or out of memory. */
  void place(Lane lane, long nowMillis) {
    place(lane, nowMillis, !lane.mayBeForgotten());
  }

  private void place(Lane lane, long nowMillis, boolean exceedsLimit) {
    if (!has(lane)) {
      return;
    }
    stopWaiting(lane);
    boolean isPlaced = lane.isQueued || lane.isBlocked;
    Lane.Next next = isPlaced ? null : lane.next(nowMillis);
    count(lane, lane.extraBytes());
    if (isPlaced) {
      return;
    }
    if (next != null && next.dueMillis() > nowMillis) {
      lane.wakeMillis = next.dueMillis();
      waiting.add(lane);
      waitingExtraBytes += lane.countedBytes;
      dropWaiting();
    } else if (next != null && mayGetInLine(lane, exceedsLimit)) {
      enqueue(lane);
    } else if (lane.mayBeForgotten()) {
      drop(lane);
    }
  }

  /** Returns whether a lane may get in line; if not, makes sure that a sweep finds it later. */
  private boolean mayGetInLine(Lane lane, boolean exceedsLimit) {
    // Without credit, a large lane gives way to a sweep, which pauses until the sum is low enough.
    boolean blocksSweep = lane.credit == 0 && lane.countedBytes > 0 && isSweeping() && isHeavy();
    if (blocksSweep || !fits(lane, lane.credit > 0 ? 2 : 1)) {
      sweepRangeOf(lane.subject);
      return false;
    }
    return exceedsLimit || hasRoomOrSweeps(lane.subject);
  }

  /**
   * Returns whether a lane may stay in memory for leases that a worker claims. An earlier leader
   * cannot have granted that much.
   */
  boolean mayBeClaimed(Lane lane) {
    return fits(lane, 4);
  }

  /** Returns whether a lane is small, or the others take less than a multiple of the limit. */
  private boolean fits(Lane lane, int limits) {
    return lane.extraBytes() == 0
        || extraBytes - lane.countedBytes < limits * maxExtraBytes.getAsLong();
  }

  private boolean isHeavy() {
    return extraBytes >= maxExtraBytes.getAsLong();
  }

  private void count(Lane lane, int bytes) {
    extraBytes += bytes - lane.countedBytes;
    lane.countedBytes = bytes;
  }

  private void stopWaiting(Lane lane) {
    if (lane.wakeMillis != 0) {
      waiting.remove(lane);
      waitingExtraBytes -= lane.countedBytes;
      lane.wakeMillis = 0;
    }
  }

  private void drop(Lane lane) {
    stopWaiting(lane);
    count(lane, 0);
    lanes.remove(lane.subject);
    lane.isDropped = true;
  }

  private void enqueue(Lane lane) {
    Share share =
        shares.computeIfAbsent(
            shareOf(lane.subject.name()), prefix -> new Share(prefix, new ArrayDeque<>(1)));
    if (share.lanes.isEmpty()) {
      turns.add(share);
    }
    share.lanes.add(lane);
    lane.isQueued = true;
    queued++;
  }

  /** Lets a lane continue the turn that a read or a delayed message interrupted. */
  void resume(Lane lane) {
    if (!lane.isQueued) {
      interrupted.add(lane);
      lane.isQueued = true;
      queued++;
    }
  }

  /** Keeps a lane's place until {@link #resumePostponed}. */
  void postpone(Lane lane) {
    postponed.add(lane);
    lane.isQueued = true;
    queued++;
  }

  void resumePostponed() {
    queued -= postponed.size();
    postponed.forEach(this::enqueue);
    postponed.clear();
  }

  /**
   * Returns the lane whose turn it is; null if none is in line. The caller must {@link #place} it
   * afterwards.
   */
  @Nullable Lane poll() {
    Lane lane = interrupted.poll();
    if (lane == null) {
      Share share = turns.poll();
      if (share == null) {
        return null;
      }
      lane = share.lanes.remove();
      if (share.lanes.isEmpty()) {
        shares.remove(share.prefix);
      } else {
        turns.add(share);
      }
    }
    lane.isQueued = false;
    queued--;
    return lane;
  }

  /** Returns how many lanes are in line for a worker. */
  int ready() {
    return queued - postponed.size();
  }

  /** Puts the lanes that are due in line, and obeys a limit that has fallen. */
  void tick(long nowMillis) {
    readableBytes = Math.min(MAX_READABLE_BYTES, readableBytes + READ_BYTES_A_TICK);
    while (!waiting.isEmpty()
        && waiting.first().wakeMillis <= nowMillis
        && queued < limit.getAsInt()) {
      place(waiting.first(), nowMillis);
    }
    if (sweepMillis <= nowMillis) {
      sweepMillis = Long.MAX_VALUE;
      sweepAll();
    }
    dropWaiting();
    for (int excess = ready() - 2 * limit.getAsInt(); excess > 0; excess--) {
      place(Objects.requireNonNull(poll()), nowMillis);
    }
  }

  /** Drops the lanes that wait longest. Half of the extra bytes stay free for lanes with work. */
  private void dropWaiting() {
    for (Lane lane = waiting.isEmpty() ? null : waiting.last(); lane != null; ) {
      boolean tooMany = waiting.size() > limit.getAsInt();
      if (!tooMany && waitingExtraBytes <= maxExtraBytes.getAsLong() / 2) {
        return;
      }
      Lane earlier = waiting.lower(lane);
      if (lane.mayBeForgotten() && (tooMany || lane.countedBytes > 0)) {
        sweepMillis = Math.min(sweepMillis, lane.wakeMillis);
        drop(lane);
      }
      lane = earlier;
    }
  }

  /** Returns whether a subject may get in line; if not, makes sure that a sweep finds it later. */
  private boolean hasRoomOrSweeps(Subject subject) {
    String share = shareOf(subject.name());
    boolean isCrowded = isCrowded(share);
    if (!isCrowded && queued < limit.getAsInt()) {
      return true;
    }
    if (isCrowded && (sweeps.size() < limit.getAsInt() || sweeps.containsKey(share))) {
      sweep(share);
    } else {
      sweepRangeOf(subject);
    }
    return false;
  }

  private void sweepRangeOf(Subject subject) {
    group.prefixes().stream().filter(subject.name()::startsWith).forEach(this::sweep);
  }

  /**
   * Returns whether a share has as many lanes in line as are free for all, so that others always
   * find room.
   */
  private boolean isCrowded(String prefix) {
    Share share = group.settings().getFairnessDepth() == 0 ? null : shares.get(prefix);
    return share != null && share.lanes.size() >= limit.getAsInt() - queued;
  }

  /**
   * Returns the beginning of a name up to the dot after its fair tokens; the whole name if it has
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

  private void sweep(String prefix) {
    Sweep sweep = sweeps.computeIfAbsent(prefix, absent -> new Sweep());
    sweep.repeats |= !sweep.afterName.isEmpty();
  }

  /** Returns how many lanes it has in memory. */
  int size() {
    return lanes.size();
  }

  boolean isSweeping() {
    return !sweeps.isEmpty();
  }

  /** Reads the next page of a sweep that has room. Returns false if there is none. */
  boolean sweepOn(long nowMillis) {
    String prefix =
        queued >= limit.getAsInt() || isHeavy() || readableBytes <= 0
            ? null
            : sweeps.keySet().stream()
                .filter(each -> !isCrowded(shareOf(each)))
                .findFirst()
                .orElse(null);
    if (prefix == null) {
      return false;
    }
    Sweep sweep = Objects.requireNonNull(sweeps.remove(prefix));
    Unsettled.Page page =
        Unsettled.page(
            reader,
            group,
            prefix,
            sweep.afterName,
            Math.min(PAGE, limit.getAsInt()),
            Math.min(Unsettled.PAGE_BYTES, maxExtraBytes.getAsLong() / 8));
    readableBytes -= page.openBytes();
    String lastName = admit(prefix, page, nowMillis);
    if (lastName != null) {
      sweep.afterName = lastName;
      sweeps.put(prefix, sweep); // at the end, so that sweeps take turns
    } else if (sweep.repeats) {
      sweep(prefix);
    }
    return true;
  }

  /** Returns the name after which the sweep continues; null at the end of its range. */
  private @Nullable String admit(String prefix, Unsettled.Page page, long nowMillis) {
    for (Unsettled found : page.subjects()) {
      String share = shareOf(found.subject().name());
      if (isCrowded(share) && !prefix.startsWith(share)) {
        sweep(share);
        return share + LAST_CHARACTER;
      }
      Lane lane =
          lanes.computeIfAbsent(
              found.subject(), subject -> Lane.of(group, subject, found.cursor()));
      lane.head = Math.max(lane.head, found.state().head().messageId());
      lane.credit = (int) lane.cursor.unsettled(1, lane.cursor.passedId());
      // A page may exceed the limits: a sweep that dropped its own finds would never end.
      place(lane, nowMillis, true);
    }
    return page.lastName();
  }

  /** Returns why no lane is in line, or would be for an idle worker. */
  GroupStatus.Idle idle() {
    if (!postponed.isEmpty()) {
      return GroupStatus.Idle.NEW_LEADER;
    }
    if (isSweeping()) {
      return GroupStatus.Idle.SEARCHING;
    }
    if (lanes.size() > waiting.size()) {
      return GroupStatus.Idle.SUBJECTS_BUSY;
    }
    return waiting.isEmpty() && sweepMillis == Long.MAX_VALUE
        ? GroupStatus.Idle.NOTHING_NEW
        : GroupStatus.Idle.WAITING;
  }
}

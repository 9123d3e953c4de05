package org.raftbroker.group;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import java.util.function.LongConsumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * A group's position in one subject. Every ID up to {@link #passedId} is settled unless it is
 * explicitly recorded as open (unsettled). In an ordered group, only {@code passedId} itself can be
 * open, so the state reduces to a position, an attempt counter and the time of the next attempt.
 *
 * <p>The cursor tracks unsettled IDs rather than acknowledgements above a low watermark. A failing
 * message in an unordered group therefore takes one slot, no matter how many messages overtake it.
 *
 * <p>An unordered group moves messages that are not due from the cursor to {@link Timers}. Unless
 * stated otherwise, the methods of this class treat those messages as settled until they are
 * {@linkplain #resume resumed}.
 *
 * <p>An open ID takes 32 bytes of heap and about 6 bytes on disk. Failure reasons can be a hundred
 * times larger, so they are stored in separate rows.
 *
 * <p>Confined to the thread that loaded the cursor. Every replica and the leader's dispatcher apply
 * the same updates to their own copies.
 */
public final class Cursor {
  /**
   * Maximum number of open (unsettled) IDs per cursor in an unordered group. Must be identical on
   * all replicas, so that all replicas reject the same cursor updates.
   */
  public static final int MAX_OPEN = 1024;

  private static final int MAX_NUMBER_BYTES = 10;

  /**
   * The delivery state of an unsettled message.
   *
   * @param failures the number of attempts that counted as failed
   * @param suspicions the number of leases that ended without a settlement since a handler last
   *     reported a result
   * @param dueMillis the earliest time of the next attempt, in milliseconds since the Unix epoch
   * @param token the token of the durable lease that expires at {@code dueMillis}, or 0 if there is
   *     none
   */
  public record Open(long id, int failures, int suspicions, long dueMillis, long token) {
    /** Returns the state of a message for which no worker has reported a result. */
    public static Open untried(long id) {
      return new Open(id, 0, 0, 0, 0);
    }

    /** Returns the state of a message that is due after the given number of failed attempts. */
    public static Open afterFailures(long id, int failures) {
      return new Open(id, failures, 0, 0, 0);
    }

    public Open dueAt(long millis) {
      return new Open(id, failures, suspicions, millis, token);
    }

    public boolean hasDurableLease() {
      return token != 0;
    }

    public boolean hasFailed() {
      return failures > 0 || suspicions > 0;
    }
  }

  private final OpenIds open = new OpenIds();
  private long passedId;
  // The ID of the dead letter that halted delivery on this subject, or 0 if delivery is not halted.
  private long stoppedId;
  // The highest ID of any batch whose lease ended before the worker settled it.
  private long suspectId;
  // The highest ID assigned to a resent dead letter, or 0 if there is none.
  private long resentId;
  // The ID of a dead letter that was resent at its original position and is not settled yet, or 0
  // if there is none.
  private long replayId;
  private boolean started;
  private Timers timers = Timers.NONE;

  /**
   * Returns whether the cursor has been positioned by a {@link Step}. An unstarted cursor takes its
   * position from the group's start time.
   */
  public boolean isStarted() {
    return started;
  }

  /** Returns whether the cursor must still skip the messages before the group's start time. */
  public boolean awaitsStart(Group group) {
    return !started && group.hasStartTime();
  }

  /** Positions an unstarted cursor after the given ID. */
  public void startAfter(long id) {
    started = true;
    passedId = id;
  }

  /** Returns whether the cursor has no state to store. */
  public boolean isEmpty() {
    return !started && resentId == 0;
  }

  /** Returns whether a message must be delivered in a batch of its own. */
  public boolean isSuspect(long id) {
    return id <= suspectId;
  }

  /** Returns whether an ID may belong to a resent dead letter. */
  public boolean mayBeResent(long id) {
    return id <= resentId || id == replayId;
  }

  /**
   * Returns whether a message has been removed: its ID is below the subject's first retained ID,
   * and it is not being replayed from a dead letter.
   */
  public boolean isRemoved(long id, long firstKeptId) {
    return id < firstKeptId && id != replayId;
  }

  /** Returns the highest ID that may be delivered to the group, including resent dead letters. */
  public long head(long lastMessageId) {
    return Math.max(lastMessageId, Math.max(resentId, replayId));
  }

  /**
   * Returns how many IDs of a subject are neither settled nor removed, including those with timers.
   */
  public long backlog(long firstKeptId, long lastMessageId) {
    return unsettled(firstKeptId, head(lastMessageId))
        + timers.count()
        + (replayId != 0 && replayId < firstKeptId ? 1 : 0);
  }

  /**
   * Records that a dead letter was resent under the given ID. A dead letter that halted delivery on
   * the subject must keep its original ID, and delivery resumes from that ID.
   */
  public void resend(long id) {
    if (id == stoppedId) {
      stoppedId = 0;
      passedId = id - 1;
      replayId = id;
    } else {
      resentId = Math.max(resentId, id);
    }
  }

  /** Stops tracking the resent messages. Called after they have been dead-lettered again. */
  public void clearResent() {
    resentId = 0;
    replayId = 0;
  }

  public boolean isStoppedBy(long id) {
    return id == stoppedId;
  }

  public boolean isStopped() {
    return stoppedId != 0;
  }

  /** Returns the highest ID that the cursor covers. All higher IDs are untried. */
  public long passedId() {
    return passedId;
  }

  /** Returns the unsettled IDs from {@code fromId} to {@link #passedId}, in ascending order. */
  public Stream<Open> open(long fromId) {
    return IntStream.range(open.indexFrom(fromId), open.size()).mapToObj(this::openAt);
  }

  private Open openAt(int index) {
    return new Open(
        open.id(index),
        open.failures(index),
        open.suspicions(index),
        open.dueMillis(index),
        open.token(index));
  }

  /** Returns the heap usage of the open IDs, in bytes. */
  public int openBytes() {
    return open.heapBytes();
  }

  /** Returns the lowest ID that is not settled. */
  public long firstId() {
    return open.size() == 0 ? passedId + 1 : open.id(0);
  }

  /** Like {@link #firstId}, but includes the IDs that have timers. */
  public long lowWatermark() {
    return Math.min(firstId(), timers.firstId());
  }

  public Timers timers() {
    return timers;
  }

  /** Returns whether an ID that this cursor treats as settled may have a timer instead. */
  public boolean mayHaveTimer(long id) {
    return id <= timers.lastId() && unsettled(id) == null;
  }

  public void setTimers(Timers timers) {
    this.timers = timers;
  }

  /** Reopens a passed ID with the state of its timer, unless the ID is open. */
  public void resume(Open timer) {
    if (unsettled(timer.id()) == null) {
      open.insert(open.indexFrom(timer.id()), timer);
    }
  }

  /**
   * Updates a leader's copy with the timers that the state machine has created for new messages.
   */
  public void follow(Cursor stored) {
    stored.open(passedId + 1).forEach(overtaken -> open.insert(open.size(), overtaken));
    passedId = Math.max(passedId, stored.passedId);
    started |= stored.started;
    timers = stored.timers;
  }

  /** Returns the delivery state of an ID, or null if it is settled. */
  public @Nullable Open unsettled(long id) {
    if (id > passedId) {
      return Open.untried(id);
    }
    int index = open.indexFrom(id);
    return index < open.size() && open.id(index) == id ? openAt(index) : null;
  }

  /** Returns how many IDs of a range are not settled. */
  public long unsettled(long fromId, long toId) {
    return fromId > toId
        ? 0
        : open.indexFrom(Math.min(toId, passedId) + 1)
            - open.indexFrom(fromId)
            + Math.max(0, toId - Math.max(passedId, fromId - 1));
  }

  /**
   * Returns the highest ID that a cursor update may currently refer to. Only a seek or {@link
   * #resume} lowers this limit.
   */
  public long reach(Group group) {
    return group.isOrdered() ? firstId() : passedId + Math.max(0, MAX_OPEN - open.size());
  }

  /**
   * Applies a cursor update. Returns false and leaves the cursor unchanged if the update is
   * rejected.
   */
  public boolean apply(Group group, Step step) {
    return apply(group, step, id -> {});
  }

  /**
   * Applies a cursor update. Returns false and leaves the cursor unchanged if the update is
   * rejected.
   *
   * @param forgiven called with each ID whose recorded failures are cleared by the update
   */
  public boolean apply(Group group, Step step, LongConsumer forgiven) {
    long id = step.id();
    Open before = unsettled(id);
    boolean isNext = before != null && id <= reach(group) && !isStopped();
    boolean isHeld = before != null && isNext && step.attempt() == before.failures + 1;
    boolean allowed =
        switch (step.kind()) {
          case ACK, RETRY, RELEASE, HOLD, SUSPECT, EXPIRE, DEAD_LETTER -> isHeld;
          case DEFER -> isNext && !group.isOrdered();
          case RESUME -> isNext;
          case SKIP -> isNext && step.toId() >= id;
          case SEEK -> id >= 1;
          case DROP -> id == stoppedId && isStopped();
          case RESEND, SCHEDULE -> false;
        };
    if (allowed) {
      started = true;
      change(group, step, before == null ? Open.untried(id) : before, forgiven);
    }
    return allowed;
  }

  private void change(Group group, Step step, Open before, LongConsumer forgiven) {
    long id = step.id();
    switch (step.kind()) {
      case ACK -> settle(id, id, forgiven);
      case SKIP -> settle(id, step.toId(), forgiven);
      case DEFER -> pass(id, id, kept -> {});
      case RESUME -> {}
      case RETRY -> reopen(step, step.attempt(), 0);
      case RELEASE, HOLD -> reopen(step, before.failures, before.suspicions);
      case SUSPECT, EXPIRE -> {
        int failures = step.kind() == Step.Kind.EXPIRE ? step.attempt() : before.failures;
        reopen(step, failures, Math.min(before.suspicions + 1, Byte.MAX_VALUE));
        suspectId = Math.max(suspectId, step.toId());
      }
      case DEAD_LETTER -> {
        settle(id, id, forgiven);
        stoppedId = group.settings().getStopOnDeadLetter() ? id : 0;
      }
      case SEEK -> {
        close(0, open.size(), forgiven);
        passedId = id - 1;
        stoppedId = 0;
        suspectId = 0;
        replayId = id <= replayId ? replayId : 0;
      }
      case DROP -> stoppedId = 0;
      case RESEND, SCHEDULE -> throw new IllegalStateException(step.kind() + " is never allowed");
    }
  }

  private void settle(long fromId, long toId, LongConsumer forgiven) {
    replayId = fromId <= replayId && replayId <= toId ? 0 : replayId;
    pass(fromId, toId, forgiven);
  }

  private void pass(long fromId, long toId, LongConsumer forgiven) {
    for (long overtaken = passedId + 1; overtaken < fromId; overtaken++) {
      open.insert(open.size(), Open.untried(overtaken));
    }
    passedId = Math.max(passedId, toId);
    if (open.size() > 0) {
      close(open.indexFrom(fromId), open.indexFrom(toId + 1), forgiven);
    }
  }

  private void close(int fromIndex, int toIndex, LongConsumer forgiven) {
    for (int i = fromIndex; i < toIndex; i++) {
      if (openAt(i).hasFailed()) {
        forgiven.accept(open.id(i));
      }
    }
    open.remove(fromIndex, toIndex);
  }

  private void reopen(Step step, int failures, int suspicions) {
    pass(step.id(), step.id(), kept -> {});
    open.insert(
        open.indexFrom(step.id()),
        new Open(step.id(), failures, suspicions, step.dueMillis(), step.token()));
  }

  /**
   * Asserts the invariants that hold between steps.
   *
   * @return true, so that the call can be an {@code assert} statement
   */
  public boolean checkInvariants(Group group) {
    long previousId = 0;
    for (int i = 0; i < open.size(); i++) {
      assert open.id(i) > previousId : "open IDs are not ascending";
      previousId = open.id(i);
    }
    assert previousId <= passedId : "an open ID has not been passed";
    assert started || passedId == 0 : "an unstarted cursor has moved";
    assert timers.count() == 0 || timers.firstId() <= passedId : "a timer has not been passed";
    if (group.isOrdered()) {
      assert firstId() >= passedId : "an ordered group has overtaken a message";
      assert timers.count() == 0 : "an ordered group has timers";
    }
    assert !isStopped() || (stoppedId == passedId && open.size() == 0)
        : "a cursor has moved after a dead letter stopped it";
    return true;
  }

  /**
   * Encodes the cursor as a row value. IDs and times are delta-encoded, because adjacent values are
   * close.
   */
  public byte[] encode() {
    byte[] row = new byte[MAX_NUMBER_BYTES * (13 + 5 * open.size())];
    CodedOutputStream out = CodedOutputStream.newInstance(row);
    try {
      out.writeBoolNoTag(started);
      out.writeInt64NoTag(passedId);
      out.writeInt64NoTag(stoppedId);
      out.writeInt64NoTag(suspectId);
      out.writeInt64NoTag(resentId);
      out.writeInt64NoTag(replayId);
      out.writeInt32NoTag(open.size());
      for (int i = 0; i < open.size(); i++) {
        out.writeInt64NoTag(open.id(i) - (i == 0 ? 0 : open.id(i - 1)));
        out.writeInt32NoTag(open.failures(i));
        out.writeInt32NoTag(open.suspicions(i));
        out.writeInt64NoTag(open.token(i));
        out.writeSInt64NoTag(open.dueMillis(i) - (i == 0 ? 0 : open.dueMillis(i - 1)));
      }
      if (timers.lastId() > 0) {
        for (long number :
            List.of(
                timers.count(),
                timers.failed(),
                timers.firstId(),
                timers.lastId(),
                timers.nextDueMillis(),
                timers.nextId())) {
          out.writeInt64NoTag(number);
        }
      }
    } catch (IOException e) {
      throw new IllegalStateException("encoded cursor size does not match the computed size", e);
    }
    return Arrays.copyOf(row, out.getTotalBytesWritten());
  }

  /** Decodes a row value. Returns an unstarted cursor if the row is null. */
  public static Cursor decode(byte @Nullable [] row) {
    Cursor cursor = new Cursor();
    if (row == null) {
      return cursor;
    }
    CodedInputStream in = CodedInputStream.newInstance(row);
    try {
      cursor.started = in.readBool();
      cursor.passedId = in.readInt64();
      cursor.stoppedId = in.readInt64();
      cursor.suspectId = in.readInt64();
      cursor.resentId = in.readInt64();
      cursor.replayId = in.readInt64();
      int size = in.readInt32();
      cursor.open.reserve(size);
      long id = 0;
      long dueMillis = 0;
      while (cursor.open.size() < size) {
        id += in.readInt64();
        int failures = in.readInt32();
        int suspicions = in.readInt32();
        long token = in.readInt64();
        dueMillis += in.readSInt64();
        cursor.open.insert(
            cursor.open.size(), new Open(id, failures, suspicions, dueMillis, token));
      }
      if (!in.isAtEnd()) {
        cursor.timers =
            new Timers(
                in.readInt64(),
                in.readInt64(),
                in.readInt64(),
                in.readInt64(),
                in.readInt64(),
                in.readInt64());
      }
    } catch (IOException e) {
      throw new IllegalStateException("cannot decode a cursor", e);
    }
    return cursor;
  }
}

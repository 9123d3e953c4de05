package org.raftbroker.group;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import java.io.IOException;
import java.util.Collections;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/**
 * How far a group has come in one subject: every id up to {@link #passedId} is settled, except the
 * open ones. In an ordered group, only {@code passedId} itself can be open, so the state is a
 * floor, an attempt counter and the time of the next attempt.
 *
 * <p>It records the exceptions, not the acknowledgements above a floor. So a failing message of an
 * unordered group takes one place, however many messages overtake it.
 *
 * <p>Belongs to the thread that has read it. Every replica and the leader's dispatcher apply the
 * same steps to their own copies.
 */
public final class Cursor {
  /**
   * Most open ids of an unordered group. Every replica must refuse the same steps, so this must not
   * differ.
   */
  public static final int MAX_OPEN = 1024;

  /**
   * The history of a message that is not settled.
   *
   * @param failures attempts that have counted
   * @param dueMillis no attempt begins earlier; since the Unix epoch
   * @param reason why the last of them failed
   */
  public record Open(int failures, long dueMillis, String reason) {
    static final Open UNTRIED = new Open(0, 0, "");
  }

  private final NavigableMap<Long, Open> open = new TreeMap<>();
  private long passedId;
  // The dead letter that has stopped the subject; 0 if none has.
  private long stoppedId;
  private boolean started;

  /**
   * Returns whether a step was applied. Before that, the group's start decides where the subject
   * begins.
   */
  public boolean isStarted() {
    return started;
  }

  public boolean isStopped() {
    return stoppedId != 0;
  }

  public long passedId() {
    return passedId;
  }

  /** Returns the unsettled ids up to {@link #passedId}, as a view. */
  public NavigableMap<Long, Open> open() {
    return Collections.unmodifiableNavigableMap(open);
  }

  /** Returns the lowest id that is not settled. */
  public long firstId() {
    return open.isEmpty() ? passedId + 1 : open.firstKey();
  }

  /** Returns the history of an id; null if it is settled. */
  public @Nullable Open unsettled(long id) {
    return id > passedId ? Open.UNTRIED : open.get(id);
  }

  /** Returns how many ids of a range are not settled. */
  public long unsettled(long fromId, long toId) {
    return fromId > toId
        ? 0
        : open.subMap(fromId, true, toId, true).size()
            + Math.max(0, toId - Math.max(passedId, fromId - 1));
  }

  /** Returns the highest id that a step may name now. No step lowers it, except a seek. */
  public long reach(Group group) {
    return group.isOrdered() ? firstId() : passedId + MAX_OPEN - open.size();
  }

  /** Applies a step and returns true, or refuses it and changes nothing. */
  public boolean apply(Group group, Step step) {
    long id = step.id();
    Open before = unsettled(id);
    boolean isNext = before != null && id <= reach(group) && !isStopped();
    boolean isHeld = before != null && isNext && step.attempt() == before.failures + 1;
    boolean allowed =
        switch (step.kind()) {
          case DONE, RETRY, RELEASE, PARK -> isHeld;
          case SKIP -> isNext && step.until() >= id;
          case SEEK -> id >= 1;
          case DROP, RESEND -> id == stoppedId && isStopped();
        };
    if (allowed) {
      started = true;
      change(group, step, before == null ? Open.UNTRIED : before);
    }
    return allowed;
  }

  private void change(Group group, Step step, Open before) {
    long id = step.id();
    switch (step.kind()) {
      case DONE -> settle(id, id);
      case SKIP -> settle(id, step.until());
      case RETRY -> reopen(id, new Open(step.attempt(), step.until(), step.reason()));
      case RELEASE -> reopen(id, new Open(before.failures, step.until(), before.reason));
      case PARK -> {
        settle(id, id);
        stoppedId = group.settings().getStopWhenParked() ? id : 0;
      }
      case SEEK -> {
        open.clear();
        passedId = id - 1;
        stoppedId = 0;
      }
      case DROP, RESEND -> stoppedId = 0;
    }
  }

  private void settle(long fromId, long toId) {
    for (long overtaken = passedId + 1; overtaken < fromId; overtaken++) {
      open.put(overtaken, Open.UNTRIED);
    }
    if (!open.isEmpty()) {
      open.subMap(fromId, true, toId, true).clear();
    }
    passedId = Math.max(passedId, toId);
  }

  private void reopen(long id, Open history) {
    settle(id, id);
    open.put(id, history);
  }

  /** Returns the value of its row: a few bytes unless ids are open. */
  public byte[] encode() {
    int size =
        CodedOutputStream.computeInt64SizeNoTag(passedId)
            + CodedOutputStream.computeInt64SizeNoTag(stoppedId);
    for (Map.Entry<Long, Open> one : open.entrySet()) {
      size +=
          CodedOutputStream.computeInt64SizeNoTag(passedId - one.getKey())
              + CodedOutputStream.computeInt32SizeNoTag(one.getValue().failures)
              + CodedOutputStream.computeInt64SizeNoTag(one.getValue().dueMillis)
              + CodedOutputStream.computeStringSizeNoTag(one.getValue().reason);
    }
    byte[] row = new byte[size];
    CodedOutputStream out = CodedOutputStream.newInstance(row);
    try {
      out.writeInt64NoTag(passedId);
      out.writeInt64NoTag(stoppedId);
      for (Map.Entry<Long, Open> one : open.entrySet()) {
        out.writeInt64NoTag(passedId - one.getKey());
        out.writeInt32NoTag(one.getValue().failures);
        out.writeInt64NoTag(one.getValue().dueMillis);
        out.writeStringNoTag(one.getValue().reason);
      }
    } catch (IOException e) {
      throw new IllegalStateException("the size of a cursor was computed wrongly", e);
    }
    return row;
  }

  /** Returns the cursor of a row; without a row, one that is not started. */
  public static Cursor decode(byte @Nullable [] row) {
    Cursor cursor = new Cursor();
    if (row == null) {
      return cursor;
    }
    CodedInputStream in = CodedInputStream.newInstance(row);
    try {
      cursor.started = true;
      cursor.passedId = in.readInt64();
      cursor.stoppedId = in.readInt64();
      while (!in.isAtEnd()) {
        cursor.open.put(
            cursor.passedId - in.readInt64(),
            new Open(in.readInt32(), in.readInt64(), in.readString()));
      }
    } catch (IOException e) {
      throw new IllegalStateException("a cursor cannot be decoded", e);
    }
    return cursor;
  }
}

package org.raftbroker.storage.rocksdb;

import java.util.ArrayList;
import java.util.List;
import org.raftbroker.storage.rocksdb.DeadFrames.Frame;
import org.rocksdb.WriteBatch;

/**
 * Finds the frames of messages that release 1.3 removed, because that release does not list {@link
 * DeadFrames}. It reads the log once, and looks up each frame's message row. Only the thread that
 * compacts may call {@link #step}.
 */
final class LegacyGarbageScan {
  private static final long STEP_BYTES = 4L << 20;

  private final Database db;
  private final DeadFrames dead;
  private final long end;
  private volatile long from;

  /** Creates a scan of the positions from {@code from} up to {@code end}, exclusive. */
  LegacyGarbageScan(Database db, DeadFrames dead, long from, long end) {
    this.db = db;
    this.dead = dead;
    this.from = from;
    this.end = end;
  }

  long from() {
    return from;
  }

  long end() {
    return end;
  }

  boolean isDone() {
    return from >= end;
  }

  /** Checks the next {@link #STEP_BYTES} of frames. */
  void step() {
    List<Frame> found = new ArrayList<>();
    long[] next = {end};
    long[] bytes = {0};
    db.scan(
        db.frames(),
        Rows.numbers(Rows.FRAME, from),
        Rows.numbers(Rows.FRAME, end),
        row -> {
          byte[] key = row.key();
          Frame frame =
              new Frame(
                  Rows.number(key, 0),
                  Rows.number(key, 1),
                  Rows.number(key, 2),
                  row.value().length);
          if (bytes[0] >= STEP_BYTES) {
            next[0] = frame.position();
            return false;
          }
          bytes[0] += frame.bytes();
          return isLive(frame) || found.add(frame);
        });
    db.whileOpen(
        "write",
        () -> {
          try (WriteBatch batch = new WriteBatch()) {
            dead.write(batch, found, DeadFrames.NO_ENTRY);
            db.write(batch);
            return true;
          }
        });
    dead.count(found, DeadFrames.NO_ENTRY);
    from = next[0];
  }

  private boolean isLive(Frame frame) {
    byte[] row = db.get(db.messages, Rows.messageKey(frame.subjectNumber(), frame.id()));
    return row != null && FramePointer.of(row).position() == frame.position();
  }
}

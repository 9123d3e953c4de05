package org.raftbroker.storage.rocksdb;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.LegacyFormat;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.rocksdb.Database.Row;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * Stores frames in arrival order, so that their files never overlap, and compaction does not
 * rewrite them (key-value separation; Lu et al., WiscKey, 2016). The message rows are the index by
 * subject. A removal deletes the message row, and lists the frame among the {@link DeadFrames}.
 *
 * <p>Only the apply thread writes; any thread may read.
 */
record MessageLog(Database db) {
  /** Smaller frames stay inline, because a second row would cost more than rewriting them. */
  private static final int MIN_FRAME_BYTES = 256;

  /**
   * The limit for frames that the archiver or a consumer group will read by subject, which takes a
   * second lookup.
   */
  private static final int MIN_CONSUMED_FRAME_BYTES = 1024;

  /**
   * An entry with this many small messages of a single subject stays inline. Such rows arrive in
   * key order anyway, and are cheapest to read with one scan.
   */
  private static final int MIN_RUN_MESSAGES = 16;

  /**
   * The limit for the frames of such an entry. Compaction rewrites them together with other
   * subjects' rows, and a scan saves little once each frame fills a block.
   */
  private static final int MIN_RUN_FRAME_BYTES = 16 * 1024;

  /** For fewer frames, creating an iterator costs more than it saves. */
  private static final int MIN_SCANNED_FRAMES = 16;

  /** A position consists of a log index, and this many bits for the offset within the entry. */
  private static final int OFFSET_BITS = 16;

  /** Returns the position after all frames up to a log entry. */
  static long endOf(long logIndex) {
    return position(logIndex + 1, 0);
  }

  /** Returns whether messages with the given total frame size may have a frame in the log. */
  static boolean mayContain(Database db, long frameBytes) {
    return db.hasFrames() && frameBytes >= MIN_FRAME_BYTES;
  }

  /**
   * Writes an entry's messages. {@code numbers} maps each of their subjects to its number.
   *
   * @return the position of each message's frame, or {@link FramePointer#INLINE}
   */
  long[] write(WriteBatch batch, Changes changes, ToLongFunction<Subject> numbers)
      throws RocksDBException {
    boolean isRun = changes.subjects().size() == 1 && changes.messages().size() >= MIN_RUN_MESSAGES;
    boolean usesLog = !LegacyFormat.INLINE_FRAMES.appliesAt(changes.level());
    Set<Subject> queued = new HashSet<>();
    changes.groups().wakeups().forEach(wakeup -> queued.add(wakeup.key().subject()));
    long[] positions = new long[changes.messages().size()];
    List<Row> rows = new ArrayList<>(positions.length);
    for (int offset = 0; offset < positions.length; offset++) {
      StoredMessage message = changes.messages().get(offset);
      long number = numbers.applyAsLong(message.subject());
      long position = position(changes.logIndex(), offset);
      boolean isConsumed = changes.archive().open() || queued.contains(message.subject());
      int minBytes = isRun ? MIN_RUN_FRAME_BYTES : minFrameBytes(isConsumed);
      byte[] value = message.frame();
      positions[offset] = usesLog && value.length >= minBytes ? position : FramePointer.INLINE;
      if (positions[offset] != FramePointer.INLINE) {
        batch.put(db.frames(), Rows.frameKey(position, number, message.id()), value);
        value = FramePointer.to(position, value).value();
      }
      rows.add(new Row(Rows.messageKey(number, message.id()), value));
    }
    Database.putSorted(batch, db.messages, rows);
    return positions;
  }

  private static int minFrameBytes(boolean isConsumed) {
    return isConsumed ? MIN_CONSUMED_FRAME_BYTES : MIN_FRAME_BYTES;
  }

  private static long position(long logIndex, long offset) {
    return offset >> OFFSET_BITS == 0 ? (logIndex << OFFSET_BITS) | offset : FramePointer.INLINE;
  }

  /** Returns the key that a message of a journal range has, unless it is inline. */
  private static byte[] frameKey(JournalPage.Range range, long number, long id) {
    long offset = range.position().offset() + id - range.fromId();
    return Rows.frameKey(position(range.position().logIndex(), offset), number, id);
  }

  private static byte[] frameKey(Row row) {
    return Rows.frameKey(
        FramePointer.of(row.value()).position(),
        Rows.number(row.key(), 0),
        Rows.number(row.key(), 1));
  }

  /** Returns a message's frame, or null if it has none. */
  byte @Nullable [] frame(long number, long id) {
    byte[] key = Rows.messageKey(number, id);
    byte[] value = db.get(db.messages, key);
    return value == null || FramePointer.isInline(value) ? value : follow(new Row(key, value));
  }

  /**
   * Like {@link #frame}, but returns {@link Database#NOT_IN_MEMORY} instead of reading the disk.
   */
  @SuppressWarnings("ReferenceEquality") // a sentinel
  byte @Nullable [] frameInMemory(long number, long id) {
    byte[] key = Rows.messageKey(number, id);
    byte[] value = db.getInMemory(db.messages, key);
    if (value == null || value == Database.NOT_IN_MEMORY || FramePointer.isInline(value)) {
      return value;
    }
    byte[] frame = db.getInMemory(db.frames(), frameKey(new Row(key, value)));
    return frame == null ? Database.NOT_IN_MEMORY : frame;
  }

  /**
   * Returns the messages of the given message rows, with one lookup for all frames. Returns null if
   * a message has been removed since its row was read.
   */
  @Nullable List<StoredMessage> messages(Subject subject, List<Row> rows) {
    List<byte[]> keys = new ArrayList<>();
    for (Row row : rows) {
      if (!FramePointer.isInline(row.value())) {
        keys.add(frameKey(row));
      }
    }
    var frames = frames(keys).iterator();
    List<StoredMessage> messages = new ArrayList<>(rows.size());
    for (Row row : rows) {
      byte[] frame = FramePointer.isInline(row.value()) ? row.value() : frames.next();
      frame = frame == null ? follow(row) : frame;
      if (frame == null) {
        return null;
      }
      messages.add(StoredMessage.ofFrame(subject, frame));
    }
    return messages;
  }

  /** Implements {@code TierReader.prefetchBacklog}, with one lookup for rows and one for frames. */
  Map<BacklogRange, List<StoredMessage>> messages(List<BacklogRange> runs) {
    List<byte[]> keys = new ArrayList<>();
    for (BacklogRange run : runs) {
      for (long id = run.fromId(); id <= run.toId(); id++) {
        keys.add(Rows.messageKey(run.subjectNumber(), id));
      }
    }
    Iterator<byte @Nullable []> frames = framesOfRows(keys).iterator();
    Map<BacklogRange, List<StoredMessage>> found = new HashMap<>();
    for (BacklogRange run : runs) {
      List<StoredMessage> messages = take(frames, run.subject(), run.ids());
      if (messages.size() == run.ids()) {
        found.put(run, messages);
      }
    }
    return found;
  }

  /** Returns the frame of each message row, or null if either may be missing. */
  private List<byte @Nullable []> framesOfRows(List<byte[]> keys) {
    List<byte @Nullable []> values = new ArrayList<>(db.tryGetAll(db.messages, keys));
    List<byte[]> frameKeys = new ArrayList<>();
    for (int i = 0; i < keys.size(); i++) {
      byte[] value = values.get(i);
      if (value != null && !FramePointer.isInline(value)) {
        frameKeys.add(frameKey(new Row(keys.get(i), value)));
      }
    }
    Iterator<byte @Nullable []> frames = frames(frameKeys).iterator();
    values.replaceAll(
        value -> value == null || FramePointer.isInline(value) ? value : frames.next());
    return values;
  }

  /** Consumes {@code count} frames, and returns the messages of those that are not null. */
  private static List<StoredMessage> take(
      Iterator<byte @Nullable []> frames, Subject subject, long count) {
    List<StoredMessage> messages = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      byte[] frame = frames.next();
      if (frame != null) {
        messages.add(StoredMessage.ofFrame(subject, frame));
      }
    }
    return messages;
  }

  /**
   * Implements {@code JournalReader.prefetch}. It bypasses the message rows, so it detects removals
   * from the log time and the subjects' states.
   */
  Map<JournalPage.Range, List<StoredMessage>> messages(
      List<JournalPage.Range> ranges,
      Rows.Position applied,
      GroupRows groups,
      Function<Subject, @Nullable SubjectState> states) {
    List<JournalPage.Range> retained = new ArrayList<>();
    List<byte[]> keys = new ArrayList<>();
    for (JournalPage.Range range : ranges) {
      SubjectState state =
          isLikelyInLog(range, applied.archive(), groups) ? states.apply(range.subject()) : null;
      if (state != null
          && range.fromId() >= state.firstId()
          && range.fromId() > state.evictedId()) {
        retained.add(range);
        for (long id = range.fromId(); id <= range.toId(); id++) {
          keys.add(frameKey(range, state.number(), id));
        }
      }
    }
    List<byte @Nullable []> all = scan(keys);
    all.addAll(frames(keys.subList(all.size(), keys.size())));
    var frames = all.iterator();
    Map<JournalPage.Range, List<StoredMessage>> found = new HashMap<>();
    for (JournalPage.Range range : retained) {
      List<StoredMessage> messages = take(frames, range.subject(), range.count());
      messages.removeIf(message -> message.isExpiredAt(applied.timeMillis()));
      if (messages.size() == range.count()) {
        found.put(range, messages);
      }
    }
    return found;
  }

  private boolean isLikelyInLog(JournalPage.Range range, ArchiveState archive, GroupRows groups) {
    if (!db.hasFrames() || range.count() >= MIN_RUN_MESSAGES) {
      return false;
    }
    boolean isConsumed = archive.open() || groups.fanOut(range.subject()) > 0;
    return range.bytes() >= range.count() * minFrameBytes(isConsumed);
  }

  /**
   * Returns the frames of a prefix of the ascending keys, with null for a missing frame. A scan is
   * several times cheaper per frame than a lookup, so it continues until it has skipped more bytes
   * than it has found.
   */
  private List<byte @Nullable []> scan(List<byte[]> keys) {
    List<byte @Nullable []> frames = new ArrayList<>(keys.size());
    if (keys.size() < MIN_SCANNED_FRAMES) {
      return frames;
    }
    byte[] last = keys.getLast();
    long[] spareBytes = {0};
    db.scan(
        db.frames(),
        keys.get(0),
        Arrays.copyOf(last, last.length + 1),
        row -> {
          while (Arrays.compareUnsigned(keys.get(frames.size()), row.key()) < 0) {
            frames.add(null);
          }
          boolean isWanted = Arrays.equals(keys.get(frames.size()), row.key());
          if (isWanted) {
            frames.add(row.value());
          }
          spareBytes[0] += isWanted ? row.value().length : -row.value().length;
          return spareBytes[0] >= 0 && frames.size() < keys.size();
        });
    return frames;
  }

  private List<byte @Nullable []> frames(List<byte[]> keys) {
    return keys.isEmpty() ? List.of() : db.tryGetAll(db.frames(), keys);
  }

  /**
   * Reads the frame that a row points to. It may be missing only if its message row has just been
   * deleted.
   */
  private byte @Nullable [] follow(Row row) {
    byte[] frame = db.get(db.frames(), frameKey(row));
    if (frame == null && db.get(db.messages, row.key()) != null) {
      throw db.damage(
          "has no frame for message %s of subject %s"
              .formatted(Rows.number(row.key(), 1), Rows.number(row.key(), 0)));
    }
    return frame;
  }
}

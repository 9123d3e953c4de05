package org.raftbroker.storage.rocksdb;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.LegacyFormat;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardView.ExpiringKeys;
import org.raftbroker.storage.SplitState;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.SubjectState.Archived;
import org.raftbroker.storage.SubjectState.Head;
import org.raftbroker.storage.SubjectState.Kept;
import org.raftbroker.storage.SubjectState.Stored;
import org.raftbroker.storage.VersionedMap;

/**
 * Encodes the keys and values of the store. The first byte of a key identifies the row type;
 * numbers are big-endian, so that key order matches numeric order.
 *
 * <p>Message rows have their own column family, so that frequently updated rows do not cause them
 * to be rewritten. From feature level 4, a third column family holds the {@link MessageLog}.
 *
 * <p>The table lists each key and its value. In keys, "number" is the subject's numeric ID.
 *
 * <pre>
 * P                                    position: level, term, log index, log time, last subject number, archive, subjects
 * C                                    cluster map: version, content
 * S subject                            subject state, which may lag behind the newest messages: {@link SubjectRows}
 * N number                             subject name
 * G number                             subject settings, if any
 * V number id                          size mark: total size of the subject's frames up to this ID
 * D number                             (empty) the subject has unreadable messages to remove
 * T number                             the ID up to which messages may outlive the maximum age
 * M number id                          message frame, or a {@link FramePointer}
 * m position number id                 message frame in the {@link MessageLog}
 * R number fromId                      toId of a reserved range
 * X expiresAt number id                frame size and log position of a message that expires; size 0: an evicted range
 * B logIndex                           the unarchived ranges of an entry: {@link BacklogRows}
 * A number fromId                      toId, expiry window, skipped: an evicted range, stored only in the archive
 * a heldSince number                   (empty) the subject has unreadable messages in the archive
 * K number prefix                      idempotency keys that share a row: {@link KeyRow}; number 0: shared by all subjects, or publisher epochs
 * L time number prefix                 (empty) expiry index for the idempotency keys in a K row
 * O origin slot                        deduplication record: sequence, log time, outcome; slot = sequence modulo window size
 * J time logIndex                      the IDs that an entry assigned to messages: {@link Journal}
 * H                                    the position from which the journal is complete, and its size
 * Q name                               group
 * U epoch subject                      group cursor, unless superseded by a delta
 * W logIndex                           delta: the cursors that an entry changed: {@link DeltaRows}
 * d epoch subject                      bucket and due time of a subject's pending work, unless superseded by a delta
 * w logIndex                           delta: the pending work that an entry changed
 * i epoch bucket dueAt subject         (empty) the pending-work index: {@link PendingRows}
 * s epoch session                      generation of a worker that may hold leases
 * r epoch subject 0 id                 frame of a dead letter that was resent and is not settled
 * t epoch subject 0 id                 delivery state of a message that is not due: {@link TimerRows}
 * u epoch subject 0 dueAt id           the same state, ordered by due time
 * Y epoch subject 0 id                 reason for the last failed attempt to process an unsettled message
 * E groupId subject 0 id               dead letter, without its content
 * F groupId subject 0 id               dead letter body and headers
 * p                                    retention policies, and the ID floors of forgotten subjects
 * h                                    the last split: shard, modulus, log index, confirmed, pruning progress
 * Z                                    deleted data that awaits compaction: {@link GarbageTracker}
 * </pre>
 *
 * <p>The following rows are local: they differ between replicas, and earlier releases ignore them.
 *
 * <pre>
 * c                                    the state of the {@link GarbageCollector}
 * e firstIndex                         last log index and time of a period of removals: {@link ErasureSchedule}
 * g position number id                 size of a frame whose message row is deleted: {@link DeadFrames}
 * y family from                        oldest log index and end of a key range with deleted bodies: {@link DeadRanges}
 * z logIndex number fromId             toId of removed messages whose rows remain: {@link MessageRemover}
 * </pre>
 */
final class Rows {
  static final byte[] MESSAGES_FAMILY = "messages".getBytes(StandardCharsets.UTF_8);
  static final byte[] FRAMES_FAMILY = "frames".getBytes(StandardCharsets.UTF_8);

  static final byte POSITION = 'P';
  static final byte CLUSTER_MAP = 'C';
  static final byte SUBJECT = 'S';
  static final byte NAME = 'N';
  static final byte MESSAGE = 'M';
  static final byte FRAME = 'm';
  static final byte RESERVED = 'R';
  static final byte EXPIRES = 'X';
  static final byte KEY = 'K';
  static final byte FORGETS = 'L';
  static final byte ORIGIN = 'O';
  static final byte BACKLOG = 'B';
  static final byte EVICTED = 'A';
  static final byte ARCHIVE_REMOVAL = 'a';
  static final byte SETTINGS = 'G';
  static final byte SIZE_MARK = 'V';
  static final byte REMOVAL = 'D';
  static final byte AGING = 'T';
  static final byte JOURNAL = 'J';
  static final byte HORIZON = 'H';
  static final byte GROUP = 'Q';
  static final byte CURSOR = 'U';
  static final byte DELTA = 'W';
  static final byte REASON = 'Y';
  static final byte DEAD_LETTER = 'E';
  static final byte DEAD_CONTENT = 'F';
  static final byte PENDING = 'd';
  static final byte PENDING_DELTA = 'w';
  static final byte DUE = 'i';
  static final byte WORKER = 's';
  static final byte RESENT = 'r';
  static final byte TIMER = 't';
  static final byte TIMER_DUE = 'u';
  static final byte RETENTION = 'p';
  static final byte GARBAGE = 'Z';
  static final byte SPLIT = 'h';
  static final byte COLLECTOR = 'c';
  static final byte DEAD_FRAME = 'g';
  static final byte DEFERRED = 'z';
  static final byte PERIOD = 'e';
  static final byte DEAD_RANGE = 'y';

  private static final int GAP_BYTES = 16;

  private static final VarHandle LONG =
      MethodHandles.byteArrayViewVarHandle(long[].class, ByteOrder.BIG_ENDIAN);

  private Rows() {}

  static byte[] clusterMapValue(VersionedMap map) {
    ByteBuffer content = map.content();
    return ByteBuffer.allocate(8 + content.remaining()).putLong(map.version()).put(content).array();
  }

  static VersionedMap clusterMap(byte[] value) {
    ByteBuffer in = ByteBuffer.wrap(value);
    return new VersionedMap(in.getLong(), in.slice());
  }

  static byte[] splitValue(SplitState split) {
    SplitState.Pruned pruned = split.pruned();
    byte[] names =
        (pruned == null ? "" : pruned.group() + '\0' + pruned.subject())
            .getBytes(StandardCharsets.UTF_8);
    return ByteBuffer.allocate(25 + names.length)
        .putInt(split.range().number())
        .putInt(split.range().modulus())
        .putLong(split.logIndex())
        .put((byte) (split.isConfirmed() ? 1 : 0))
        .putLong(pruned == null ? 0 : pruned.id())
        .put(names)
        .array();
  }

  static SplitState split(byte[] value) {
    ByteBuffer in = ByteBuffer.wrap(value);
    HashRange range = new HashRange(in.getInt(), in.getInt());
    long logIndex = in.getLong();
    boolean isConfirmed = in.get() != 0;
    long id = in.getLong();
    String[] names = StandardCharsets.UTF_8.decode(in).toString().split("\0", 2);
    return new SplitState(
        range,
        logIndex,
        isConfirmed,
        names.length == 2 ? new SplitState.Pruned(names[0], names[1], id) : null);
  }

  /**
   * @param level the feature level; encoded first, because it determines the format of the other
   *     fields
   * @param subjects the number of existing subjects
   */
  record Position(
      int level,
      long term,
      long logIndex,
      long timeMillis,
      long lastSubjectNumber,
      ArchiveState archive,
      long subjects) {

    static final Position START =
        new Position(FeatureLevel.FIRST, 0, -1, 0, 0, ArchiveState.NONE, 0);

    JournalPosition journalEnd() {
      return new JournalPosition(timeMillis, logIndex + 1, 0);
    }

    byte[] value() {
      ByteBuffer out =
          ByteBuffer.allocate(archive.wasEmbedded() ? 94 : 93)
              .putInt(level)
              .putLong(term)
              .putLong(logIndex)
              .putLong(timeMillis)
              .putLong(lastSubjectNumber)
              .putLong(archive.incarnation().number())
              .putLong(archive.incarnation().logId())
              .put((byte) (archive.open() ? 1 : 0))
              .putLong(archive.archivedIndex())
              .putLong(archive.backlogMessages())
              .putLong(archive.backlogIds())
              .putLong(archive.backlogBytes())
              .putLong(subjects);
      return (archive.wasEmbedded() ? out.put((byte) 1) : out).array();
    }

    static Position of(byte[] value) {
      ByteBuffer in = ByteBuffer.wrap(value);
      int level = in.getInt();
      if (level > FeatureLevel.supported()) {
        throw new IllegalStateException(FeatureLevel.tooHigh("the store", level));
      }
      return new Position(
          level,
          in.getLong(),
          in.getLong(),
          in.getLong(),
          in.getLong(),
          new ArchiveState(
              new Incarnation(in.getLong(), in.getLong()),
              in.get() != 0,
              in.getLong(),
              in.getLong(),
              in.getLong(),
              in.getLong(),
              value.length > 93),
          in.getLong());
    }
  }

  /** Returns a subject's key, or the key prefix for a name prefix. */
  static byte[] subjectKey(String name) {
    return numbersAndText(name, SUBJECT);
  }

  static byte[] subjectValue(SubjectState state) {
    SubjectState.Tier tier = state.tier();
    List<SubjectState.Gap> gaps = state.kept().gaps();
    int gapBytes = gaps.isEmpty() ? 0 : GAP_BYTES * gaps.size() + 1;
    ByteBuffer out =
        ByteBuffer.allocate((tier == null ? 132 : state.defersRemovals() ? 204 : 196) + gapBytes)
            .putLong(state.number())
            .putLong(state.createdAtMillis())
            .putLong(state.head().id())
            .putLong(state.head().messageId())
            .putInt(state.head().checksum())
            .putLong(state.head().reservedFrom())
            .putLong(state.head().millis())
            .putLong(state.stored().messages())
            .putLong(state.stored().bytes())
            .putLong(state.archived().id())
            .putLong(state.archived().messages())
            .putLong(state.archived().bytes())
            .putLong(state.archived().changedIndex())
            .putLong(state.kept().firstId())
            .putLong(state.kept().messages())
            .putLong(state.kept().removedId())
            .putLong(state.kept().publishedBytes());
    if (tier != null) {
      out.putLong(tier.evictedId())
          .putLong(tier.removedId())
          .putLong(tier.uncheckedFromId())
          .putLong(tier.uncheckedToId())
          .putLong(tier.expiresByMillis())
          .putLong(tier.backlogBytes())
          .putLong(tier.hold().toId())
          .putLong(
              tier.hold().isForBackups() ? tier.hold().sinceMillis() : -tier.hold().sinceMillis());
    }
    if (state.defersRemovals()) {
      out.putLong(state.expiringId());
    }
    if (!gaps.isEmpty()) {
      gaps.forEach(gap -> out.putLong(gap.fromId()).putLong(gap.toId()));
      out.put((byte) (tier == null ? 0 : 1));
    }
    return out.array();
  }

  /**
   * Decodes a subject's state. A row that includes recovery gaps has an odd length, and its last
   * byte indicates whether tier data precedes the gaps.
   */
  static SubjectState subjectState(byte[] value) {
    ByteBuffer in = ByteBuffer.wrap(value);
    SubjectState state =
        new SubjectState(
            in.getLong(),
            in.getLong(),
            new Head(in.getLong(), in.getLong(), in.getInt(), in.getLong(), in.getLong()),
            new Stored(in.getLong(), in.getLong()),
            new Archived(in.getLong(), in.getLong(), in.getLong(), in.getLong()),
            new Kept(in.getLong(), in.getLong(), in.getLong(), in.getLong()),
            in.hasRemaining() && (value.length % 2 == 0 || value[value.length - 1] == 1)
                ? new SubjectState.Tier(
                    in.getLong(),
                    in.getLong(),
                    in.getLong(),
                    in.getLong(),
                    in.getLong(),
                    in.getLong(),
                    hold(in.getLong(), in.getLong()),
                    in.remaining() % GAP_BYTES >= Long.BYTES
                        ? in.getLong()
                        : SubjectState.Tier.UNTRACKED)
                : null);
    while (in.remaining() > GAP_BYTES) {
      state = state.withGap(new SubjectState.Gap(in.getLong(), in.getLong()));
    }
    return state;
  }

  /** Decodes a hold, whose time is negated unless backups need it. */
  private static SubjectState.Hold hold(long toId, long signedMillis) {
    return new SubjectState.Hold(toId, Math.abs(signedMillis), signedMillis > 0);
  }

  static byte[] settingsValue(SubjectSettings settings) {
    return ByteBuffer.allocate(28)
        .putInt(settings.defaultExpirationSeconds())
        .putInt(settings.maxBodyBytes())
        .putLong(settings.maxMessages())
        .putInt(settings.maxAgeSeconds())
        .putLong(settings.maxBytes())
        .array();
  }

  static SubjectSettings settings(byte[] value) {
    ByteBuffer in = ByteBuffer.wrap(value);
    return new SubjectSettings(in.getInt(), in.getInt(), in.getLong(), in.getInt(), in.getLong());
  }

  /** Encodes a single number as a row value. */
  static byte[] value(long number) {
    return ByteBuffer.allocate(8).putLong(number).array();
  }

  /** Decodes a row value that consists of a single number. */
  static long valueOf(byte[] value) {
    return ByteBuffer.wrap(value).getLong();
  }

  static byte[] messageKey(long number, long id) {
    return numbers(MESSAGE, number, id);
  }

  static byte[] frameKey(long position, long number, long id) {
    return numbers(FRAME, position, number, id);
  }

  static byte[] expiresKey(long expiresAtMillis, long number, long id) {
    return numbers(EXPIRES, expiresAtMillis, number, id);
  }

  /** Encodes a row of the expiry index. */
  static byte[] expiresValue(int frameBytes, long framePosition, int level) {
    return LegacyFormat.EXPIRY_WITHOUT_POSITION.appliesAt(level)
        ? ByteBuffer.allocate(4).putInt(frameBytes).array()
        : ByteBuffer.allocate(12).putInt(frameBytes).putLong(framePosition).array();
  }

  static byte[] keyKey(long number, String beginning) {
    return numbersAndText(beginning, KEY, number);
  }

  static byte[] forgetsKey(ExpiringKeys keys) {
    return numbersAndText(keys.beginning(), FORGETS, keys.dueMillis(), keys.subjectNumber());
  }

  static byte[] originKey(long origin, int slot) {
    return ByteBuffer.allocate(10).put(ORIGIN).putLong(origin).put((byte) slot).array();
  }

  record OriginRow(long sequence, long timeMillis, Outcome outcome) {
    byte[] value() {
      int usualSize = 32 + 2 * outcome.size();
      ByteArrayOutputStream bytes = new ByteArrayOutputStream(usualSize);
      CodedOutputStream out = CodedOutputStream.newInstance(bytes, usualSize);
      try {
        out.writeInt64NoTag(sequence);
        out.writeInt64NoTag(timeMillis);
        out.writeInt32NoTag(outcome.size());
        long previous = 0;
        for (int i = 0; i < outcome.size(); i++) {
          out.writeSInt64NoTag(outcome.id(i) - previous); // deltas are small, usually one byte each
          previous = outcome.id(i);
        }
        List<Integer> reused = outcome.keyReused();
        out.writeInt32NoTag(reused.size());
        for (int position : reused) {
          out.writeInt32NoTag(position);
        }
        out.flush();
      } catch (IOException e) {
        throw new IllegalStateException("unexpected I/O error on an in-memory stream", e);
      }
      return bytes.toByteArray();
    }

    static OriginRow of(byte[] value) {
      CodedInputStream in = CodedInputStream.newInstance(value);
      try {
        long sequence = in.readInt64();
        long timeMillis = in.readInt64();
        long[] ids = new long[in.readInt32()];
        long previous = 0;
        for (int i = 0; i < ids.length; i++) {
          previous += in.readSInt64();
          ids[i] = previous;
        }
        int[] reused = new int[in.readInt32()];
        for (int i = 0; i < reused.length; i++) {
          reused[i] = in.readInt32();
        }
        return new OriginRow(sequence, timeMillis, new Outcome(ids, reused));
      } catch (IOException e) {
        throw new IllegalStateException("an origin row cannot be decoded", e);
      }
    }
  }

  /** Returns the first key after all keys that start with {@code tag} and these numbers. */
  static byte[] after(byte tag, long... numbers) {
    return afterPrefix(numbers(tag, numbers));
  }

  /** Returns the first key after all keys that start with {@code prefix}. */
  static byte[] afterPrefix(byte[] prefix) {
    byte[] key = prefix.clone();
    for (int i = key.length - 1; i >= 0; i--) {
      if (++key[i] != 0) {
        return Arrays.copyOf(key, i + 1);
      }
    }
    throw new IllegalStateException("no key sorts after " + Arrays.toString(prefix));
  }

  static byte[] numbers(byte tag, long... numbers) {
    byte[] key = new byte[1 + 8 * numbers.length];
    key[0] = tag;
    for (int i = 0; i < numbers.length; i++) {
      LONG.set(key, 1 + 8 * i, numbers[i]);
    }
    return key;
  }

  static byte[] numbersAndText(String text, byte tag, long... numbers) {
    byte[] beginning = numbers(tag, numbers);
    byte[] end = text.getBytes(StandardCharsets.UTF_8);
    return ByteBuffer.allocate(beginning.length + end.length).put(beginning).put(end).array();
  }

  /** Returns a key's numeric component at the given zero-based position. */
  static long number(byte[] key, int position) {
    return (long) LONG.get(key, 1 + 8 * position);
  }

  /** Returns the text that follows the given count of numeric components in a key. */
  static String text(byte[] key, int numbers) {
    int from = 1 + 8 * numbers;
    return new String(key, from, key.length - from, StandardCharsets.UTF_8);
  }
}

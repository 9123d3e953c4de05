package org.raftbroker.storage.rocksdb;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.CodedOutputStream;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.KeyState;

/**
 * A row of idempotency keys that differ only in their last character, which must be ASCII. A row
 * holds at most {@value #ALONE} keys. A key that ends in a non-ASCII character gets its own row. To
 * stay small, a row stores each key for only one subject; see {@link #spill}.
 *
 * <p>A row stays encoded in memory. Nearly every key is new, so it is only appended; per-key
 * objects would add garbage collection pressure.
 */
final class KeyRow {
  private static final int ALONE = 128;

  /**
   * The suffix that identifies the spill marker. When keys collide in this row, they spill into
   * other rows. The marker records when the spilled keys expire.
   */
  private static final int SPILLED = ALONE + 1;

  /** Maximum entry size: a suffix, three varints of up to ten bytes, and a hash. */
  private static final int MAX_BYTES_OF_ONE = 40;

  private final BitSet ends = new BitSet(SPILLED + 1);
  private byte[] encoded = {};
  private int length;
  private Known last = Known.NONE;
  private long lastForgottenAtMillis;

  private record Known(int end, long subjectNumber, KeyState state) {
    static final Known NONE = new Known(0, 0, new KeyState(0, 0, 0));
  }

  static KeyRow of(byte[] value) {
    KeyRow row = new KeyRow();
    decode(value).forEach(row::append);
    return row;
  }

  /** Returns the key's prefix, which identifies its row. */
  static String beginning(String key) {
    return key.substring(0, beginningLength(key));
  }

  static boolean hasBeginning(String key, String beginning) {
    return beginningLength(key) == beginning.length() && key.startsWith(beginning);
  }

  private static int beginningLength(String key) {
    return end(key) == ALONE ? key.length() : key.length() - 1;
  }

  private static int end(String key) {
    return Math.min(key.charAt(key.length() - 1), ALONE);
  }

  @Nullable KeyState get(long subjectNumber, String key) {
    Known known = find(end(key));
    return known != null && known.subjectNumber == subjectNumber ? known.state : null;
  }

  /** Returns whether no subject has the key, either in this row or spilled from it. */
  boolean lacks(String key) {
    return !ends.get(end(key)) && !hasSpilled();
  }

  /** Returns whether the row has this key for another subject. */
  boolean isTakenFrom(long subjectNumber, String key) {
    Known known = find(end(key));
    return known != null && known.subjectNumber != subjectNumber;
  }

  private @Nullable Known find(int end) {
    return ends.get(end)
        ? decode(value()).stream().filter(known -> known.end == end).findFirst().orElseThrow()
        : null;
  }

  void put(long subjectNumber, String key, KeyState state) {
    replace(new Known(end(key), subjectNumber, state));
  }

  /**
   * Records that a key collided with another subject's key in this row, and is stored in a
   * different row until the given log time.
   */
  void spill(long forgottenAtMillis) {
    Known before = find(SPILLED);
    if (before == null || before.state.forgottenAtMillis() < forgottenAtMillis) {
      replace(new Known(SPILLED, 0, new KeyState(0, 0, forgottenAtMillis)));
    }
  }

  boolean hasSpilled() {
    return ends.get(SPILLED);
  }

  private void replace(Known added) {
    if (ends.get(added.end)) {
      retain(known -> known.end != added.end);
    }
    append(added);
  }

  void forget(long nowMillis) {
    retain(known -> known.state.forgottenAtMillis() > nowMillis);
  }

  int size() {
    return ends.cardinality();
  }

  boolean isEmpty() {
    return length == 0;
  }

  /** Returns when the row's last key expires. */
  long lastForgottenAtMillis() {
    return lastForgottenAtMillis;
  }

  byte[] value() {
    return Arrays.copyOf(encoded, length);
  }

  private void retain(Predicate<Known> stays) {
    List<Known> all = decode(value());
    ends.clear();
    length = 0;
    last = Known.NONE;
    lastForgottenAtMillis = 0;
    all.stream().filter(stays).forEach(this::append);
  }

  /** Appends a key, delta-encoded against the previous key, because adjacent values are close. */
  private void append(Known known) {
    if (length + MAX_BYTES_OF_ONE > encoded.length) {
      encoded = Arrays.copyOf(encoded, 2 * length + MAX_BYTES_OF_ONE);
    }
    CodedOutputStream out = CodedOutputStream.newInstance(encoded, length, MAX_BYTES_OF_ONE);
    try {
      out.writeInt32NoTag(known.end);
      out.writeSInt64NoTag(known.subjectNumber - last.subjectNumber);
      out.writeSInt64NoTag(known.state.id() - last.state.id());
      out.writeFixed64NoTag(known.state.contentHash());
      out.writeSInt64NoTag(known.state.forgottenAtMillis() - last.state.forgottenAtMillis());
    } catch (IOException e) {
      throw new IllegalStateException("encoded key size does not match the computed size", e);
    }
    ends.set(known.end);
    length += out.getTotalBytesWritten();
    last = known;
    lastForgottenAtMillis = Math.max(lastForgottenAtMillis, known.state.forgottenAtMillis());
  }

  private static List<Known> decode(byte[] value) {
    List<Known> all = new ArrayList<>();
    CodedInputStream in = CodedInputStream.newInstance(value);
    try {
      Known known = Known.NONE;
      while (!in.isAtEnd()) {
        int end = in.readInt32();
        long subjectNumber = known.subjectNumber + in.readSInt64();
        long id = known.state.id() + in.readSInt64();
        long contentHash = in.readFixed64();
        long forgottenAtMillis = known.state.forgottenAtMillis() + in.readSInt64();
        known = new Known(end, subjectNumber, new KeyState(id, contentHash, forgottenAtMillis));
        all.add(known);
      }
    } catch (IOException e) {
      throw new IllegalStateException("cannot decode an idempotency key row", e);
    }
    return all;
  }
}

package org.raftbroker.storage.rocksdb;

import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.KeyState;
import org.raftbroker.storage.ShardView.ExpiringKeys;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The idempotency keys of a shard. Keys that differ only in their last character share a row. The
 * row belongs to one subject or, if the keys begin with {@value #OF_ALL_SUBJECTS}, to all subjects.
 * So a client that numbers its keys, as the official clients do, reads and writes one row for
 * dozens of messages. With one row per key, storing the keys cost several times as much as storing
 * the messages.
 *
 * <p>Each row is indexed by the time at which some of its keys expire. Confined to the apply
 * thread.
 */
final class KeyRows {
  /** The subject number of the keys that belong to the shard itself. */
  static final long NO_SUBJECT = 0;

  /**
   * The prefix of keys whose rows are shared by all subjects. If several subjects use the same key
   * with this prefix, the first subject stores it in the shared row, and the others in their own
   * rows. The shared row records the collision, so that other keys need no second read.
   */
  private static final char OF_ALL_SUBJECTS = '#';

  /** Heap usage of an empty row and its map entry. */
  private static final int ROW_BYTES = 400;

  private static final int KEY_BYTES = 25;

  private final RocksShardStore store;
  private final LongSupplier maxBytes;

  // Caches rows, because a key lookup is usually followed by a write of that key and a lookup of
  // the next key.
  private final Map<Name, KeyRow> recent = new HashMap<>();
  private long recentBytes;

  // Consecutive keys usually share a row, and reusing its name saves copying and hashing it.
  private Name lastName = new Name(NO_SUBJECT, "");

  /** The name of a row; {@code subjectNumber} is 0 if the row belongs to all subjects. */
  private record Name(long subjectNumber, String beginning) {

    static Name ofSubject(long subjectNumber, String key) {
      return new Name(subjectNumber, KeyRow.beginning(key));
    }
  }

  /**
   * @param maxBytes the maximum heap memory for caching recently used rows
   */
  KeyRows(RocksShardStore store, LongSupplier maxBytes) {
    this.store = store;
    this.maxBytes = maxBytes;
  }

  /** Returns the state of a key, even if it has expired, or null if none is stored. */
  @Nullable KeyState find(long subjectNumber, String key) {
    KeyRow row = row(name(subjectNumber, key));
    KeyState state = row.get(subjectNumber, key);
    return state == null && row.hasSpilled()
        ? row(Name.ofSubject(subjectNumber, key)).get(subjectNumber, key)
        : state;
  }

  /** Returns true only if no subject has the key. It is cheaper than finding a subject's number. */
  boolean isUnused(String key) {
    return key.charAt(0) == OF_ALL_SUBJECTS && row(name(NO_SUBJECT, key)).lacks(key);
  }

  /** Returns the name of the row in which a key is stored unless it has spilled. */
  private Name name(long subjectNumber, String key) {
    long number = key.charAt(0) == OF_ALL_SUBJECTS ? NO_SUBJECT : subjectNumber;
    if (number != lastName.subjectNumber || !KeyRow.hasBeginning(key, lastName.beginning)) {
      lastName = Name.ofSubject(number, key);
    }
    return lastName;
  }

  private KeyRow row(Name name) {
    KeyRow row = recent.get(name);
    if (row == null) {
      byte[] value = store.db.get(Rows.keyKey(name.subjectNumber, name.beginning));
      row = value == null ? new KeyRow() : KeyRow.of(value);
      recent.put(name, row);
      recentBytes += ROW_BYTES + 2L * name.beginning.length() + (long) KEY_BYTES * row.size();
    }
    return row;
  }

  /** Removes the expired keys, then adds the new keys. */
  void write(WriteBatch batch, Changes changes) throws RocksDBException {
    Map<Name, KeyRow> changed = new LinkedHashMap<>();
    Set<Name> unlisted = new HashSet<>();
    for (ExpiringKeys expired : changes.expiredKeys()) {
      batch.delete(Rows.forgetsKey(expired));
      Name name = new Name(expired.subjectNumber(), expired.beginning());
      changed.computeIfAbsent(name, this::row).forget(changes.timeMillis());
      unlisted.add(name);
    }
    for (Changes.NewKey key : changes.keys()) {
      Subject subject = key.subject();
      long number = subject == null ? NO_SUBJECT : RocksShardStore.numberIn(changes, subject);
      Name name = name(number, key.key());
      KeyRow row = changed.computeIfAbsent(name, this::row);
      if (row.isTakenFrom(number, key.key())) {
        row.spill(key.state().forgottenAtMillis());
        name = Name.ofSubject(number, key.key());
        row = changed.computeIfAbsent(name, this::row);
      }
      if (row.isEmpty()) {
        unlisted.add(name);
      }
      row.put(number, key.key(), key.state());
      recentBytes += KEY_BYTES;
    }
    for (Map.Entry<Name, KeyRow> entry : changed.entrySet()) {
      Name name = entry.getKey();
      KeyRow row = entry.getValue();
      byte[] key = Rows.keyKey(name.subjectNumber, name.beginning);
      if (row.isEmpty()) {
        batch.delete(key);
        continue;
      }
      batch.put(key, row.value());
      if (unlisted.contains(name)) {
        batch.put(
            Rows.forgetsKey(
                new ExpiringKeys(name.subjectNumber, name.beginning, row.lastForgottenAtMillis())),
            new byte[0]);
      }
    }
    if (recentBytes > maxBytes.getAsLong()) {
      forgetRecent(); // active rows will be reloaded
    }
  }

  void forgetRecent() {
    recent.clear();
    recentBytes = 0;
  }
}

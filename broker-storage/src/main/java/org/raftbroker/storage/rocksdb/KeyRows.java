package org.raftbroker.storage.rocksdb;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.KeyState;
import org.raftbroker.storage.ShardView.ExpiringKeys;
import org.raftbroker.storage.ShardView.KeyStem;
import org.rocksdb.RocksDBException;
import org.rocksdb.WriteBatch;

/**
 * The idempotency keys of a shard. Keys that differ only in their last character share a row. The
 * row belongs to one subject or, if the keys begin with {@value #OF_ALL_SUBJECTS}, to all subjects.
 * So a client that numbers its keys, as ours do, reads and writes one row for dozens of messages.
 * With a row for each key, keys took several times the work of the messages themselves.
 *
 * <p>Each row is listed exactly once, under the time when some of its keys must be forgotten. Rows
 * of one entry share their lists, because each random key has a row of its own. Only used on the
 * apply thread.
 */
final class KeyRows {
  /**
   * If several subjects use the same such key, the first has it in the shared row, and the others
   * in rows of their own. The shared row says so, which spares all other keys a second read.
   */
  private static final char OF_ALL_SUBJECTS = '#';

  /** Heap bytes of a row without keys, and of its place in the map. */
  private static final int ROW_BYTES = 400;

  private static final int KEY_BYTES = 25;

  /** Most rows in one list. A list is removed as a whole, so this bounds the work of an entry. */
  private static final int MAX_LISTED = 64;

  private final RocksShardStore store;
  private final long maxBytes;

  // A key that is looked up is mostly written next, and then its neighbour is looked up.
  private final Map<KeyStem, KeyRow> recent = new HashMap<>();
  private long recentBytes;

  /**
   * @param maxBytes heap for recently used rows
   */
  KeyRows(RocksShardStore store, long maxBytes) {
    this.store = store;
    this.maxBytes = maxBytes;
  }

  /** Returns the state of a key, even if it has expired; null if none is stored. */
  @Nullable KeyState find(long subjectNumber, String key) {
    KeyRow row = row(stem(subjectNumber, key));
    KeyState state = row.get(subjectNumber, key);
    return state == null && row.hasSpilled()
        ? row(ownStem(subjectNumber, key)).get(subjectNumber, key)
        : state;
  }

  private static KeyStem stem(long subjectNumber, String key) {
    return ownStem(key.charAt(0) == OF_ALL_SUBJECTS ? 0 : subjectNumber, key);
  }

  private static KeyStem ownStem(long subjectNumber, String key) {
    return new KeyStem(subjectNumber, KeyRow.beginning(key));
  }

  private KeyRow row(KeyStem stem) {
    KeyRow row = recent.get(stem);
    if (row == null) {
      byte[] value = store.db.get(Rows.keyKey(stem.subjectNumber(), stem.beginning()));
      row = value == null ? new KeyRow() : KeyRow.of(value);
      recent.put(stem, row);
      recentBytes += ROW_BYTES + 2L * stem.beginning().length() + (long) KEY_BYTES * row.size();
    }
    return row;
  }

  /** Forgets the expired keys, then adds the new ones. */
  void write(WriteBatch batch, Changes changes) throws RocksDBException {
    Map<KeyStem, KeyRow> changed = new LinkedHashMap<>();
    Set<KeyStem> unlisted = new HashSet<>();
    for (ExpiringKeys expired : changes.expiredKeys()) {
      batch.delete(Rows.forgetsKey(expired));
      for (KeyStem stem : expired.stems()) {
        changed.computeIfAbsent(stem, this::row).forget(changes.timeMillis());
        unlisted.add(stem);
      }
    }
    for (Changes.NewKey key : changes.keys()) {
      long number = RocksShardStore.numberIn(changes, key.subject());
      KeyStem stem = stem(number, key.key());
      KeyRow row = changed.computeIfAbsent(stem, this::row);
      if (row.isTakenFrom(number, key.key())) {
        row.spill(key.state().forgottenAtMillis());
        stem = ownStem(number, key.key());
        row = changed.computeIfAbsent(stem, this::row);
      }
      if (row.isEmpty()) {
        unlisted.add(stem);
      }
      row.put(number, key.key(), key.state());
      recentBytes += KEY_BYTES;
    }
    Map<Long, List<KeyStem>> due = new TreeMap<>();
    for (Map.Entry<KeyStem, KeyRow> entry : changed.entrySet()) {
      KeyStem stem = entry.getKey();
      KeyRow row = entry.getValue();
      byte[] key = Rows.keyKey(stem.subjectNumber(), stem.beginning());
      if (row.isEmpty()) {
        batch.delete(key);
        continue;
      }
      batch.put(key, row.value());
      if (unlisted.contains(stem)) {
        due.computeIfAbsent(row.lastForgottenAtMillis(), millis -> new ArrayList<>()).add(stem);
      }
    }
    for (Map.Entry<Long, List<KeyStem>> entry : due.entrySet()) {
      list(batch, entry.getKey(), entry.getValue());
    }
    if (recentBytes > maxBytes) {
      forgetRecent(); // rows in use are read again
    }
  }

  private static void list(WriteBatch batch, long dueMillis, List<KeyStem> stems)
      throws RocksDBException {
    for (int from = 0; from < stems.size(); from += MAX_LISTED) {
      var keys =
          new ExpiringKeys(
              dueMillis, stems.subList(from, Math.min(from + MAX_LISTED, stems.size())));
      batch.put(Rows.forgetsKey(keys), Rows.forgetsValue(keys));
    }
  }

  void forgetRecent() {
    recent.clear();
    recentBytes = 0;
  }
}

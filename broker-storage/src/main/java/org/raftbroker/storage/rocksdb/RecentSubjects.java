package org.raftbroker.storage.rocksdb;

import java.util.Arrays;
import java.util.Collections;
import java.util.Iterator;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.SubjectState;

/**
 * A size-bounded cache of the states of recently used subjects. Only the apply thread adds states,
 * so a reader can never replace a new state with an old one. Any thread may read.
 *
 * <p>With many subjects, a state is packed into one small array, which halves its size, and the
 * garbage collector's work. With few, packing would only cost CPU time.
 */
final class RecentSubjects {
  /** Heap usage of a map entry, excluding the contents of the name and of the packed state. */
  private static final int ENTRY_BYTES = 104;

  /** The additional heap usage of a state that is not packed. */
  private static final int STATE_BYTES = 256;

  /** States are packed once the cache holds its limit divided by this. */
  private static final int PACKING_DIVISOR = 16;

  private final LongSupplier maxBytes;
  // Each value is a SubjectState or its packed bytes. A wrapper type would add an object per state.
  private final Map<String, Object> states = new ConcurrentHashMap<>();

  // Confined to the apply thread.
  private long bytes;
  private Iterator<String> victims = Collections.emptyIterator();

  RecentSubjects(LongSupplier maxBytes) {
    this.maxBytes = maxBytes;
  }

  /** Returns a subject's state, or null if it is not cached. */
  @Nullable SubjectState get(Subject subject) {
    Object cached = states.get(subject.name());
    return cached instanceof byte[] packed
        ? Rows.subjectState(unpack(packed))
        : (SubjectState) cached;
  }

  void putAll(Map<Subject, SubjectState> changed) {
    changed.forEach(this::put);
    // Evict in hash order. An active subject is cached again on its next change.
    while (bytes > maxBytes.getAsLong()) {
      if (!victims.hasNext()) {
        victims = states.keySet().iterator();
      }
      forget(victims.next());
    }
  }

  private void put(Subject subject, SubjectState state) {
    String name = subject.name();
    if (state.isBlank()) {
      forget(name); // its row may have been deleted from the store
    } else {
      Object cached =
          bytes < maxBytes.getAsLong() / PACKING_DIVISOR ? state : pack(Rows.subjectValue(state));
      bytes += size(name, cached) - size(name, states.put(name, cached));
    }
  }

  void forget(Subject subject) {
    forget(subject.name());
  }

  private void forget(String name) {
    bytes -= size(name, states.remove(name));
  }

  /**
   * Advances a cached subject's archived ID past a backlog range. The rest of the subject's state
   * is updated later.
   */
  void archived(BacklogRange run) {
    SubjectState state = get(run.subject());
    if (state != null) {
      put(run.subject(), state.withArchivedId(run.toId()));
    }
  }

  private static int size(String name, @Nullable Object cached) {
    int stateBytes = cached instanceof byte[] packed ? packed.length : STATE_BYTES;
    return cached == null ? 0 : ENTRY_BYTES + name.length() + stateBytes;
  }

  /** Run-length encodes the zeros, of which a row mostly consists. */
  private static byte[] pack(byte[] row) {
    byte[] out = new byte[2 * row.length];
    int size = 0;
    for (int i = 0; i < row.length; ) {
      out[size++] = row[i];
      if (row[i++] == 0) {
        int from = i;
        while (i < row.length && row[i] == 0 && i - from < Byte.MAX_VALUE) {
          i++;
        }
        out[size++] = (byte) (i - from);
      }
    }
    return Arrays.copyOf(out, size);
  }

  private static byte[] unpack(byte[] packed) {
    int size = 0;
    for (int i = 0; i < packed.length; i++) {
      size += packed[i] == 0 ? 1 + packed[++i] : 1;
    }
    byte[] row = new byte[size];
    int next = 0;
    for (int i = 0; i < packed.length; i++) {
      row[next] = packed[i];
      next += packed[i] == 0 ? 1 + packed[++i] : 1;
    }
    return row;
  }
}

package org.raftbroker.group;

import java.util.Arrays;

/**
 * A cursor's open (unsettled) IDs and their delivery state, sorted by ID. They are packed into one
 * array, because every replica decodes them for each log entry that touches the cursor.
 */
final class OpenIds {
  private static final int FIELDS = 4;
  private static final long[] NONE = {};

  private long[] fields = NONE;
  private int size;

  /** Preallocates space for {@code capacity} IDs. */
  void reserve(int capacity) {
    if (FIELDS * capacity > fields.length) {
      fields = Arrays.copyOf(fields, FIELDS * capacity);
    }
  }

  int size() {
    return size;
  }

  long id(int index) {
    return fields[FIELDS * index];
  }

  int failures(int index) {
    return (int) fields[FIELDS * index + 1];
  }

  int suspicions(int index) {
    return (int) (fields[FIELDS * index + 1] >>> Integer.SIZE);
  }

  long dueMillis(int index) {
    return fields[FIELDS * index + 2];
  }

  long token(int index) {
    return fields[FIELDS * index + 3];
  }

  /** Returns the index of the first ID at or above {@code id}, or the size if there is none. */
  int indexFrom(long id) {
    int low = 0;
    int high = size;
    while (low < high) {
      int middle = (low + high) >>> 1;
      if (id(middle) < id) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    return low;
  }

  void insert(int index, Cursor.Open open) {
    if (FIELDS * size == fields.length) {
      reserve(size + 1 + size / 4);
    }
    int at = FIELDS * index;
    System.arraycopy(fields, at, fields, at + FIELDS, FIELDS * size++ - at);
    fields[at] = open.id();
    fields[at + 1] = (long) open.suspicions() << Integer.SIZE | open.failures();
    fields[at + 2] = open.dueMillis();
    fields[at + 3] = open.token();
  }

  /** Removes the IDs from index {@code from} (inclusive) to index {@code to} (exclusive). */
  void remove(int from, int to) {
    System.arraycopy(fields, FIELDS * to, fields, FIELDS * from, FIELDS * (size - to));
    size -= to - from;
    if (4 * FIELDS * size < fields.length) {
      fields = size == 0 ? NONE : Arrays.copyOf(fields, 2 * FIELDS * size);
    }
  }

  int heapBytes() {
    return Long.BYTES * fields.length;
  }
}

package org.raftbroker.backup;

import java.io.IOException;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/** A store of immutable objects with slash-separated names. Thread-safe; blocks. */
interface ObjectStore extends AutoCloseable {
  /** The listed size of an object that a lifecycle rule has moved to offline storage. */
  long OFFLINE = -1;

  /** Stores an object durably and atomically. Idempotent, even if overwrites are denied. */
  void put(String name, byte[] content) throws IOException;

  /** Returns an object, or null if it does not exist. */
  byte @Nullable [] get(String name) throws IOException;

  /**
   * Returns the sizes in bytes of the entries under {@code folder}, keyed by relative name. The
   * folder name must end with a slash. A subfolder is listed as a single entry.
   */
  SortedMap<String, Long> sizes(String folder) throws IOException;

  /** Returns the names listed by {@link #sizes}. */
  default SortedSet<String> list(String folder) throws IOException {
    return new TreeSet<>(sizes(folder).keySet());
  }

  /** Deletes an object, if it exists. */
  void delete(String name) throws IOException;

  /** Deletes a marker that is harmless if it stays, as it does if the store denies deletions. */
  default void discard(String name) {
    try {
      delete(name);
    } catch (IOException e) {
      // Ignore: pruning deletes the marker later.
    }
  }

  @Override
  void close();
}

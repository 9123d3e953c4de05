package org.raftbroker.backup;

import java.io.IOException;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/** A store of immutable objects with slash-separated names. Thread-safe; blocks. */
interface ObjectStore extends AutoCloseable {
  /** Stores an object durably and atomically. */
  void put(String name, byte[] content) throws IOException;

  /** Returns an object, or null if it does not exist. */
  byte @Nullable [] get(String name) throws IOException;

  /**
   * Returns the sizes in bytes of the entries under {@code folder}, keyed by relative name. The
   * folder name must end with a slash. A subfolder is listed either as a single entry or as the
   * objects that it contains.
   */
  SortedMap<String, Long> sizes(String folder) throws IOException;

  /** Returns the names listed by {@link #sizes}. */
  default SortedSet<String> list(String folder) throws IOException {
    return new TreeSet<>(sizes(folder).keySet());
  }

  /** Deletes an object, if it exists. */
  void delete(String name) throws IOException;

  @Override
  void close();
}

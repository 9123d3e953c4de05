package org.raftbroker.backup;

import java.io.IOException;
import java.util.SortedSet;
import org.jspecify.annotations.Nullable;

/** Named objects that never change. Names have parts, separated by slashes. Any thread; blocks. */
interface ObjectStore extends AutoCloseable {
  /** Stores an object durably. It appears complete, or not at all. */
  void put(String name, byte[] content) throws IOException;

  /** Returns an object; null if it does not exist. */
  byte @Nullable [] get(String name) throws IOException;

  /** Returns the last parts of the names directly below {@code folder}, which ends with a slash. */
  SortedSet<String> list(String folder) throws IOException;

  /** Deletes an object, if it exists. */
  void delete(String name) throws IOException;

  @Override
  void close();
}

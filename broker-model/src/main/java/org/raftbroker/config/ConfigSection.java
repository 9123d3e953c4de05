package org.raftbroker.config;

import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One section of the configuration, as a config record reads it. If a value cannot be used, every
 * method returns the default and records a problem, so that a failed start names all problems at
 * once. A key that no record reads is refused, and the message suggests the nearest known key.
 *
 * <p>Not thread-safe: read at start, on one thread.
 */
public interface ConfigSection {
  int KIB = 1024;
  int MIB = 1024 * 1024;
  long GIB = 1024L * MIB;

  /** Returns the section {@code key} below this one; empty if it is absent. */
  ConfigSection section(String key);

  /** Returns the list of sections {@code key}; empty if it is absent. */
  List<ConfigSection> sections(String key);

  String text(String key, String ifAbsent);

  /** Returns the path of a file or a directory; null if it is absent. */
  default @Nullable Path path(String key) {
    String text = text(key, "");
    try {
      return text.isEmpty() ? null : Path.of(text);
    } catch (InvalidPathException e) {
      problem(key, "must be a path: " + e.getReason());
      return null;
    }
  }

  boolean flag(String key, boolean ifAbsent);

  /** Returns a whole number from {@code min} to {@code max}. */
  int count(String key, int ifAbsent, int min, int max);

  /** Returns a size in bytes, as {@code 65536}, {@code 64KiB} or {@code 4MiB}. */
  long bytes(String key, long ifAbsent, long min, long max);

  /** Returns a length of time, as {@code 250ms}, {@code 10s}, {@code 5m} or {@code 1h}. */
  Duration duration(String key, Duration ifAbsent, Duration min, Duration max);

  /** Records a problem with {@code key} that the reader itself has found. */
  void problem(String key, String what);
}

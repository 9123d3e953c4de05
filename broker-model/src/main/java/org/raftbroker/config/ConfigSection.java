package org.raftbroker.config;

import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A configuration section, from which a config record reads its values. If a value is invalid, the
 * getter records a validation error and returns the default. This allows startup to report all
 * errors at once. Unknown keys are rejected with a suggestion of the closest known key.
 *
 * <p>Not thread-safe: the configuration is read on one thread at startup.
 */
public interface ConfigSection {
  int KIB = 1024;
  int MIB = 1024 * 1024;
  long GIB = 1024L * MIB;

  /** Returns the subsection {@code key}, or an empty section if it is absent. */
  ConfigSection section(String key);

  /** Returns the list of sections under {@code key}, or an empty list if the key is absent. */
  List<ConfigSection> sections(String key);

  String text(String key, String ifAbsent);

  /** Returns the file or directory path under {@code key}, or null if the key is absent. */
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

  /** Returns an integer from {@code min} to {@code max}. */
  int count(String key, int ifAbsent, int min, int max);

  /** Returns a size in bytes, written as {@code 65536}, {@code 64KiB} or {@code 4MiB}. */
  long bytes(String key, long ifAbsent, long min, long max);

  /** Returns a duration, written as {@code 250ms}, {@code 10s}, {@code 5m} or {@code 1h}. */
  Duration duration(String key, Duration ifAbsent, Duration min, Duration max);

  /** Records a validation error that the caller found in the value of {@code key}. */
  void problem(String key, String what);
}

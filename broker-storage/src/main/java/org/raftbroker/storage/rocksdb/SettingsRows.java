package org.raftbroker.storage.rocksdb;

import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.LongSupplier;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.storage.SubjectState;

/**
 * Stores subject settings. Each publish needs them, so they are cached in memory up to a size
 * limit. Only the apply thread writes; any thread may read.
 */
final class SettingsRows {
  /** Heap usage of the settings, their subject and their map entry, excluding the name. */
  private static final int SETTINGS_BYTES = 200;

  private final SubjectRows subjects;
  private final LongSupplier maxBytes;
  private final Map<Subject, SubjectSettings> known = new ConcurrentHashMap<>();

  // Whether the cache has overflowed since the store was opened. The second flag tracks only
  // settings with a body size limit.
  private volatile boolean lacksSettings;
  private volatile boolean lacksBodyLimits;

  // Confined to the apply thread.
  private long bytes;

  /**
   * @param maxBytes the maximum heap memory for cached settings
   */
  SettingsRows(SubjectRows subjects, LongSupplier maxBytes) {
    this.subjects = subjects;
    this.maxBytes = maxBytes;
  }

  /** Returns a subject's settings. Reads the disk only if not all settings fit into memory. */
  SubjectSettings get(Subject subject) {
    SubjectSettings inMemory = known.get(subject);
    if (inMemory != null) {
      return inMemory;
    }
    SubjectState state = lacksSettings ? subjects.lagging(subject) : null;
    byte[] row =
        state == null ? null : subjects.db().get(Rows.numbers(Rows.SETTINGS, state.number()));
    return row == null ? SubjectSettings.DEFAULT : Rows.settings(row);
  }

  /**
   * Returns the subject's maximum body size (0 for no limit), or empty if a disk read is required.
   */
  OptionalInt maxBodyBytesInMemory(Subject subject) {
    SubjectSettings inMemory = known.get(subject);
    if (inMemory != null) {
      return OptionalInt.of(inMemory.maxBodyBytes());
    }
    return lacksBodyLimits ? OptionalInt.empty() : OptionalInt.of(0);
  }

  long bytes() {
    return bytes;
  }

  /** Caches a subject's current settings. */
  void remember(Subject subject, SubjectSettings settings) {
    int taken = SETTINGS_BYTES + subject.name().length();
    if (settings.equals(SubjectSettings.DEFAULT)) {
      bytes -= known.remove(subject) == null ? 0 : taken;
    } else if (known.containsKey(subject) || bytes + taken <= maxBytes.getAsLong()) {
      bytes += known.put(subject, settings) == null ? taken : 0;
    } else {
      lacksSettings = true;
      if (settings.maxBodyBytes() != 0) {
        lacksBodyLimits = true;
      }
    }
  }
}

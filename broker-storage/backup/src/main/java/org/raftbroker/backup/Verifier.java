package org.raftbroker.backup;

import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.raftbroker.backup.Backup.Segment;
import org.raftbroker.backup.Repository.Part;
import org.raftbroker.proto.backup.StoredFile;

/** Reads backups in full, and reports missing or corrupt objects. Not thread-safe; blocks. */
public final class Verifier {
  private final Repository repository;

  // Caches each part's verification result, so that parts shared by several backups are read only
  // once.
  private final Map<Part, Optional<String>> damageByPart = new HashMap<>();

  private interface Read {
    Object run() throws IOException;
  }

  public Verifier(Repository repository) {
    this.repository = repository;
  }

  /**
   * Returns a backup's integrity errors, one line per object, or empty if it is intact.
   *
   * @throws IOException if the repository cannot be read
   */
  public List<String> damage(Instant time) throws IOException {
    try {
      Backup backup = repository.backup(time);
      return damage(backup, backup.until());
    } catch (BackupException.Damaged e) {
      return List.of(BackupException.text(e));
    }
  }

  /** Returns the integrity errors that prevent a restore to the given point in time. */
  public List<String> damage(Backup backup, Instant moment) throws IOException {
    List<String> damage = new ArrayList<>();
    for (StoredFile file : Backup.files(backup.manifest())) {
      for (Part part : Part.of(file)) {
        Optional<String> known = damageByPart.get(part);
        Optional<String> found = known != null ? known : damage(() -> repository.get(part));
        damageByPart.put(part, found);
        found.ifPresent(damage::add);
      }
    }
    damage(() -> backup.logUntil(moment)).ifPresent(damage::add);
    for (Segment segment : backup.log()) {
      damage(() -> repository.get(backup.time(), segment)).ifPresent(damage::add);
      if (!segment.until().isBefore(moment)) {
        break;
      }
    }
    return damage;
  }

  /** Makes the next backup write the corrupt parts again instead of sharing them. */
  public void markDamagedParts() throws IOException {
    for (Map.Entry<Part, Optional<String>> part : damageByPart.entrySet()) {
      if (part.getValue().isPresent()) {
        repository.markDamaged(part.getKey());
      }
    }
  }

  private static Optional<String> damage(Read read) throws IOException {
    try {
      var unused = read.run();
      return Optional.empty();
    } catch (BackupException.Damaged e) {
      return Optional.of(BackupException.text(e));
    }
  }
}

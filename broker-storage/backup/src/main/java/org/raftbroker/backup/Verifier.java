package org.raftbroker.backup;

import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import org.raftbroker.backup.Backup.Segment;
import org.raftbroker.backup.Repository.Part;
import org.raftbroker.proto.backup.StoredFile;

/** Reads backups in full, and reports missing or corrupt objects. Not thread-safe; blocks. */
public final class Verifier {
  /** A continuous backup has a small segment per second, so latency limits the verification. */
  private static final int CONCURRENT_READS = 16;

  /** The total size of the objects being read. Buffering needs up to four times as much heap. */
  private static final int MAX_READ_BYTES = 24 << 20;

  private final Repository repository;
  private final Semaphore readBytes = new Semaphore(MAX_READ_BYTES, true);

  // Caches each part's verification result, so that parts shared by several backups are read only
  // once.
  private final Map<Part, Optional<String>> damageByPart = new ConcurrentHashMap<>();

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
    ExecutorService threads = Executors.newFixedThreadPool(CONCURRENT_READS);
    try {
      List<Future<Optional<String>>> reads = new ArrayList<>();
      for (StoredFile file : Backup.files(backup.manifest())) {
        Part.of(file).forEach(part -> reads.add(threads.submit(() -> damage(part))));
      }
      reads.add(threads.submit(() -> damage(0, () -> backup.logUntil(moment))));
      Map<Segment, Long> sizes = repository.logSizes(backup.time());
      for (Segment segment : backup.log()) {
        Read read = () -> repository.get(backup.time(), segment);
        reads.add(threads.submit(() -> damage(sizes.getOrDefault(segment, 0L), read)));
        if (!segment.until().isBefore(moment)) {
          break;
        }
      }
      List<String> damage = new ArrayList<>();
      for (Future<Optional<String>> read : reads) {
        read.get().ifPresent(damage::add);
      }
      return damage;
    } catch (ExecutionException e) {
      throw e.getCause() instanceof IOException cause ? cause : new IOException(e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new BackupException("the verification was interrupted", e);
    } finally {
      threads.shutdownNow();
    }
  }

  /** Makes the next backup write the corrupt parts again instead of sharing them. */
  public void markDamagedParts() throws IOException {
    for (Map.Entry<Part, Optional<String>> part : damageByPart.entrySet()) {
      if (part.getValue().isPresent()) {
        repository.markDamaged(part.getKey());
      }
    }
  }

  private Optional<String> damage(Part part) throws IOException, InterruptedException {
    Optional<String> known = damageByPart.get(part);
    Optional<String> found =
        known != null ? known : damage(part.bytes(), () -> repository.get(part));
    damageByPart.put(part, found);
    return found;
  }

  private Optional<String> damage(long bytes, Read read) throws IOException, InterruptedException {
    int permits =
        bytes == ObjectStore.OFFLINE ? MAX_READ_BYTES : (int) Math.min(bytes, MAX_READ_BYTES);
    readBytes.acquire(permits);
    try {
      var _ = read.run();
      return Optional.empty();
    } catch (BackupException.Damaged e) {
      return Optional.of(BackupException.text(e));
    } finally {
      readBytes.release(permits);
    }
  }
}

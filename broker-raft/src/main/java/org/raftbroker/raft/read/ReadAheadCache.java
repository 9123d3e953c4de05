package org.raftbroker.raft.read;

import java.time.Duration;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.time.Scheduler;

/**
 * Reads more of a subject from the archive than a reader has asked for, and serves its next reads
 * from memory. A query costs as much as dozens of rows, and a wildcard replay asks for one message
 * of each subject in turn. As in Linux's page cache, the window grows while a subject is read
 * sequentially. It shrinks with the number of subjects that are being read, so that a chunk is
 * rarely dropped before it is used.
 *
 * <p>Messages never change, but the archive can lose them. So that a later reader notices a loss, a
 * chunk serves no reader once it has been read to its end, or is old. The caller must not ask for
 * removed IDs. Shared by the shards of a node; thread-safe and non-blocking.
 */
public final class ReadAheadCache {
  /** The first window is this many times the request, but at most {@link #MAX_FIRST_BYTES}. */
  private static final int FIRST_FACTOR = 64;

  private static final int MAX_FIRST_BYTES = 32 << 10;
  private static final int GROWTH_FACTOR = 4;

  /** A larger window would save few queries, because a partition has 1,024 IDs. */
  private static final int MAX_WINDOW_BYTES = 1 << 20;

  // Heap usage, excluding the subject name and the frames.
  private static final int CHUNK_BYTES = 320;
  private static final int MESSAGE_BYTES = 64;

  /** Chunks are dropped at this age, or up to half of it later. */
  private static final Duration MAX_AGE = Duration.ofSeconds(30);

  private final long maxBytes;
  private final Scheduler timer;

  // Guarded by this, as are the fields of chunks.
  private final NavigableMap<Start, Chunk> byStart =
      new TreeMap<>(Comparator.comparing(Start::subject).thenComparingLong(Start::id));
  // The chunks, least recently used first, by whether a reader has reached their end.
  private final Set<Chunk> unfinished = new LinkedHashSet<>();
  private final Set<Chunk> finished = new LinkedHashSet<>();
  private boolean isExpiryScheduled;
  private long bytes;

  private record Start(Subject subject, long id) {}

  /** The result of one archive read. */
  private static final class Chunk {
    final Start start;
    final int windowBytes;
    final long startNanos;
    final CompletableFuture<MessageRange> read = new CompletableFuture<>();
    // Until the read completes, the last ID that it may cover.
    long lastId = Long.MAX_VALUE;
    long heapBytes;

    Chunk(Start start, int windowBytes, long startNanos) {
      this.startNanos = startNanos;
      this.start = start;
      this.windowBytes = windowBytes;
    }
  }

  /**
   * An archive read that has started.
   *
   * @param lastId the last ID that the result may cover
   */
  record Read(CompletableFuture<MessageRange> result, long lastId) {}

  public ReadAheadCache(long maxBytes, Scheduler timer) {
    this.maxBytes = maxBytes;
    this.timer = timer;
  }

  /**
   * Returns about {@code wantedBytes} of a subject's messages. The result may be empty, in which
   * case the caller continues after the range.
   *
   * @param archive starts to read the given number of bytes from {@code fromId}; called on the
   *     calling thread
   */
  CompletableFuture<MessageRange> read(
      Subject subject, long fromId, int wantedBytes, IntFunction<Read> archive) {
    Chunk chunk;
    boolean isNew;
    synchronized (this) {
      var floor = byStart.floorEntry(new Start(subject, fromId));
      Chunk before =
          floor != null && floor.getKey().subject.equals(subject) ? floor.getValue() : null;
      isNew = before == null || before.lastId < fromId || finished.contains(before);
      chunk =
          isNew
              ? add(new Start(subject, fromId), wantedBytes, before)
              : Objects.requireNonNull(before);

      unfinished.remove(chunk);
      unfinished.add(chunk);
      trim();
      scheduleExpiry();
    }
    if (isNew) {
      load(chunk, archive);
    }
    return chunk
        .read
        .thenApply(read -> take(chunk, read, fromId, wantedBytes))
        .exceptionallyCompose(failure ->
            chunk.start.id == fromId
                    || BrokerException.reasonOf(failure) == Reason.ARCHIVE_UNAVAILABLE
                ? CompletableFuture.failedFuture(failure)
                // The failure concerns an earlier message.
                : CompletableFuture.completedFuture(new MessageRange(List.of(), fromId - 1)));
  }

  private MessageRange take(Chunk chunk, MessageRange read, long fromId, int wantedBytes) {
    MessageRange slice = read.slice(fromId, wantedBytes);
    if (slice.knownHead() >= read.knownHead()) {
      synchronized (this) {
        if (unfinished.remove(chunk)) {
          finished.add(chunk);
        }
      }
    }
    return slice;
  }

  private Chunk add(Start start, int wantedBytes, @Nullable Chunk before) {
    long window = Math.min(MAX_FIRST_BYTES, (long) FIRST_FACTOR * wantedBytes);
    if (before != null && before.lastId >= start.id - 1) {
      window = Math.max(window, (long) GROWTH_FACTOR * before.windowBytes);
      remove(before);
    }
    long share = maxBytes / 2 / (unfinished.size() + 1);
    Chunk chunk =
        new Chunk(
            start,
            (int) Math.max(wantedBytes, Math.min(window, Math.min(share, MAX_WINDOW_BYTES))),
            timer.nanoTime());
    byStart.put(start, chunk);
    resize(chunk, chunk.windowBytes);
    return chunk;
  }

  private void load(Chunk chunk, IntFunction<Read> archive) {
    Read read;
    try {
      read = archive.apply(chunk.windowBytes);
    } catch (RuntimeException e) {
      onLoaded(chunk, null, e);
      throw e;
    }
    synchronized (this) {
      chunk.lastId = read.lastId;
    }
    var _ = read.result.whenComplete((result, failure) -> onLoaded(chunk, result, failure));
  }

  private void onLoaded(Chunk chunk, @Nullable MessageRange result, @Nullable Throwable failure) {
    synchronized (this) {
      if (result == null || result.messages().isEmpty()) {
        remove(chunk);
      } else if (byStart.get(chunk.start) == chunk) {
        chunk.lastId = result.knownHead();
        resize(
            chunk,
            result.messages().stream()
                .mapToLong(message -> MESSAGE_BYTES + message.frame().length)
                .sum());
        trim();
      }
    }
    if (result == null) {
      chunk.read.completeExceptionally(Objects.requireNonNull(failure));
    } else {
      chunk.read.complete(result);
    }
  }

  private void resize(Chunk chunk, long contentBytes) {
    bytes -= chunk.heapBytes;
    chunk.heapBytes = CHUNK_BYTES + chunk.start.subject.name().length() + contentBytes;
    bytes += chunk.heapBytes;
  }

  private void trim() {
    while (bytes > maxBytes) {
      remove((finished.isEmpty() ? unfinished : finished).iterator().next());
    }
  }

  private void scheduleExpiry() {
    if (!isExpiryScheduled && !byStart.isEmpty()) {
      isExpiryScheduled = true;
      timer.schedule(MAX_AGE.dividedBy(2), this::expire);
    }
  }

  private synchronized void expire() {
    long nowNanos = timer.nanoTime();
    byStart.values().stream()
        .filter(chunk -> nowNanos - chunk.startNanos >= MAX_AGE.toNanos())
        .toList()
        .forEach(this::remove);
    isExpiryScheduled = false;
    scheduleExpiry();
  }

  private void remove(Chunk chunk) {
    if (finished.remove(chunk) || unfinished.remove(chunk)) {
      byStart.remove(chunk.start);
      bytes -= chunk.heapBytes;
    }
  }

  synchronized long heapBytes() {
    return bytes;
  }
}

package org.raftbroker.raft.retention;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.SubjectReader.AgingSubject;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.time.Scheduler;

/**
 * Purges messages that are older than their subject's maximum age. The leader makes repeated passes
 * over the subjects that have both a maximum age and messages. It reads a subject only when its
 * oldest message may be due. A slow archive delays the purges, but does not hold up other shards.
 *
 * <p>Confined to one thread.
 */
public final class MaxAgeTask {
  private static final int PAGE_SUBJECTS = 1_000;
  private static final int CONCURRENT_SEARCHES = 16;
  private static final Duration SEARCH_TIMEOUT = Duration.ofMinutes(1);
  private static final long SEARCH_WAIT_MILLIS = 200;
  private static final long PURGE_TIMEOUT_MILLIS = 10_000;

  // The delay between passes grows with the number of subjects and searches in the last pass.
  // Searches add more delay, because each may query the archive dozens of times.
  private static final Duration PAUSE_PER_SUBJECT = Duration.ofNanos(200_000);
  private static final Duration PAUSE_PER_SEARCH = Duration.ofMillis(20);
  private static final Duration MAX_PAUSE = Duration.ofHours(1);

  // The age cutoff advances in steps of {@code maxAge / STEPS_PER_MAX_AGE}, so that one
  // purge covers many messages of a busy subject.
  private static final int STEPS_PER_MAX_AGE = 16;
  private static final long MAX_STEP_MILLIS = 60_000;

  /** The size of a subject's first read. A binary search follows only if all of it is due. */
  private static final int PROBE_BYTES = 8 * 1024;

  /** The node's memory for {@link OldestTimes}: a million subjects per 512 MiB of heap. */
  private static final long OLDEST_TIMES_BYTES = Runtime.getRuntime().maxMemory() / 64;

  private final ReplicatedShard shard;
  private final ShardReader reader;
  private final Scheduler timer;
  private final LongSupplier clockMillis;
  private final Queue<AgingSubject> page = new ArrayDeque<>();
  private final Queue<Search> searches = new ArrayDeque<>();
  private long lastNumber;
  private long pauseNanos;
  private long nextPassNanos;
  private @Nullable OldestTimes oldest;

  // The log position before the last pass, and when that pass expects the next message to be due.
  private @Nullable JournalPosition passPosition;
  private long dueMillis;
  // A search failure in the current pass. The pass continues, but the failure is reported until a
  // complete pass succeeds.
  private @Nullable ExecutionException passFailure;
  private @Nullable ExecutionException lastFailure;

  /**
   * @param maxAgeSeconds the maximum age when the search started; the result is ignored if the
   *     setting has changed since
   */
  private record Search(
      AgingSubject subject, int maxAgeSeconds, CompletableFuture<Retained> first) {}

  /** The oldest message within the maximum age, and a lower bound on its publish time. */
  private record Retained(long id, long millis) {}

  public MaxAgeTask(ReplicatedShard shard, Scheduler timer, LongSupplier clockMillis) {
    this.shard = shard;
    this.reader = shard.reader();
    this.timer = timer;
    this.clockMillis = clockMillis;
    this.nextPassNanos = timer.nanoTime();
  }

  /** Does a bounded amount of work, and returns whether more can be done immediately. */
  public boolean step() throws InterruptedException, ExecutionException, TimeoutException {
    if (!shard.status().leads() || reader.retention().isPaused()) {
      page.clear();
      searches.clear();
      oldest = null;
      passPosition = null;
      return false;
    }
    boolean hasMore = (!page.isEmpty() || !searches.isEmpty() || readPage()) && sweep();
    if (!hasMore && lastFailure != null) {
      throw lastFailure;
    }
    return hasMore;
  }

  /** Reads the next page of subjects. Returns false during the pause between passes. */
  private boolean readPage() {
    if (timer.nanoTime() - nextPassNanos < 0) {
      return false;
    }
    if (lastNumber == 0) {
      JournalPosition position = reader.journalEnd();
      if (position.equals(passPosition)
          && clockMillis.getAsLong() < dueMillis
          && lastFailure == null) {
        return false;
      }
      passPosition = position;
      dueMillis = Long.MAX_VALUE;
    }
    List<AgingSubject> subjects = reader.aging(lastNumber, PAGE_SUBJECTS);
    if (subjects.isEmpty()) {
      nextPassNanos =
          timer.nanoTime() + (passFailure == null ? Math.min(pauseNanos, MAX_PAUSE.toNanos()) : 0);
      lastFailure = passFailure;
      passFailure = null;
      pauseNanos = 0;
      lastNumber = 0;
      return false;
    }
    page.addAll(subjects);
    lastNumber = subjects.getLast().number();
    return true;
  }

  /**
   * Starts cutoff searches for the current page of subjects, and proposes purges for the completed
   * searches. Returns false if searches are still running.
   */
  private boolean sweep() throws InterruptedException, ExecutionException, TimeoutException {
    List<Command> purges = new ArrayList<>();
    while (!page.isEmpty() && searches.size() < CONCURRENT_SEARCHES) {
      examine(page.remove(), purges);
    }
    Map<Long, Long> oldestByNumber = new HashMap<>();
    collectSearches(purges, oldestByNumber);
    CompletableFuture.allOf(
            purges.stream().map(shard.writer()::propose).toArray(CompletableFuture[]::new))
        .get(PURGE_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
    oldestByNumber.forEach(oldest()::put); // true only now that the purges are applied
    return searches.isEmpty();
  }

  private void examine(AgingSubject aging, List<Command> purges) {
    Subject subject = aging.subject();
    pauseNanos += PAUSE_PER_SUBJECT.toNanos();
    SubjectState state = reader.split().range().contains(subject) ? reader.subject(subject) : null;
    if (state == null) {
      return;
    }
    int maxAgeSeconds = reader.limits(subject).maxAgeSeconds();
    if (maxAgeSeconds == 0 || state.firstId() > state.lastId()) {
      purges.add(Command.purgeSubject(subject, 0)); // only removes the subject from the index
      return;
    }
    long maxAgeMillis = TimeUnit.SECONDS.toMillis(maxAgeSeconds);
    long stepMillis = Math.min(maxAgeMillis / STEPS_PER_MAX_AGE, MAX_STEP_MILLIS);
    long cutoffMillis = (clockMillis.getAsLong() - maxAgeMillis) / stepMillis * stepMillis;
    long oldestMillis = Math.max(state.createdAtMillis(), oldest().get(aging.number()));
    dueMillis = Math.min(dueMillis, Math.min(oldestMillis, state.head().millis()) + maxAgeMillis);
    if (state.head().millis() < cutoffMillis) {
      purges.add(Command.purgeSubject(subject, state.lastId()));
    } else if (oldestMillis < cutoffMillis) {
      pauseNanos += PAUSE_PER_SEARCH.toNanos();
      searches.add(
          new Search(
              aging,
              maxAgeSeconds,
              timer.within(SEARCH_TIMEOUT, search(subject, state.firstId(), cutoffMillis))));
    }
  }

  private OldestTimes oldest() {
    if (oldest == null) {
      oldest = new OldestTimes(OLDEST_TIMES_BYTES / shard.range().modulus());
    }
    return oldest;
  }

  private CompletableFuture<Retained> search(Subject subject, long firstId, long cutoffMillis) {
    return shard
        .local()
        .read(subject, firstId, PROBE_BYTES, 0)
        .thenApply(MessageRange::messages)
        // The binary search tolerates lost messages, and reports any other failure.
        .exceptionally(failure -> List.of())
        .thenCompose(messages ->
            messages.stream()
                .map(message ->
                    new Retained(message.id(), MessageFrame.publishedAtMillis(message.frame())))
                .filter(message -> message.millis >= cutoffMillis)
                .findFirst()
                .map(CompletableFuture::completedFuture)
                .orElseGet(() ->
                    shard
                        .reads()
                        .firstIdAtOrAfter(subject, cutoffMillis)
                        .thenApply(id -> new Retained(id, 0))));
  }

  private void collectSearches(List<Command> purges, Map<Long, Long> found)
      throws InterruptedException {
    while (!searches.isEmpty()) {
      Search search = searches.remove();
      try {
        Retained first = search.first.get(SEARCH_WAIT_MILLIS, TimeUnit.MILLISECONDS);
        Subject subject = search.subject.subject();
        if (reader.limits(subject).maxAgeSeconds() != search.maxAgeSeconds) {
          continue;
        }
        found.put(search.subject.number(), first.millis);
        if (first.id > reader.firstId(subject)) {
          purges.add(Command.purgeSubject(subject, first.id - 1));
        }
      } catch (TimeoutException stillRunning) {
        searches.add(search);
        return;
      } catch (ExecutionException e) {
        passFailure = e;
        lastFailure = e;
      }
    }
  }
}

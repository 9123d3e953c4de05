package org.raftbroker.raft.ratis;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command.PurgeSubject;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.ShardReader.AgingSubject;
import org.raftbroker.storage.StoreException;

/**
 * Purges messages that are older than their subject's maximum age but do not expire by themselves,
 * because they were published before that age was set. Each call purges what the searches of
 * earlier calls have found. Once those searches are over, it begins new ones for the next subjects.
 * Only the leader's calls have an effect, and it does not matter with which subject they begin.
 *
 * <p>Nothing waits for a search, because it queries the archive a dozen times or more, one after
 * the other. While the archive is slow or down, old messages stay a little longer.
 *
 * <p>Only touched on the maintenance thread.
 */
final class AgeLimit {
  private static final int SUBJECTS_AT_A_TIME = 20;
  private static final long SEARCH_TIMEOUT_MILLIS = 60_000;
  private static final long PURGE_TIMEOUT_MILLIS = 500;

  private final ReplicatedShard shard;
  private final LongSupplier clockMillis;
  private final Deque<Search> searches = new ArrayDeque<>();
  private long lastNumber;

  // Rethrown while the next searches run, because starting a search is not yet a success.
  private @Nullable ExecutionException searchFailure;

  /**
   * @param maxAgeSeconds the age that was searched for; if the setting has changed since, the
   *     result is ignored
   * @param firstId the first message that is not too old
   */
  private record Search(AgingSubject aging, int maxAgeSeconds, CompletableFuture<Long> firstId) {}

  AgeLimit(ReplicatedShard shard, LongSupplier clockMillis) {
    this.shard = shard;
    this.clockMillis = clockMillis;
  }

  void enforce() throws InterruptedException, ExecutionException, TimeoutException {
    while (!searches.isEmpty() && searches.peek().firstId().isDone()) {
      purge(searches.remove());
    }
    if (searches.isEmpty()) {
      searchNext();
    }
    if (searchFailure != null && !searches.isEmpty()) {
      throw searchFailure;
    }
    searchFailure = null;
  }

  private void searchNext() {
    List<AgingSubject> subjects;
    try {
      subjects = shard.reader().aging(lastNumber, SUBJECTS_AT_A_TIME);
    } catch (StoreException e) {
      return; // not serving: another replica leads by now
    }
    for (AgingSubject aging : subjects) {
      lastNumber = aging.number();
      searches.add(search(aging));
    }
    if (subjects.size() < SUBJECTS_AT_A_TIME) {
      lastNumber = 0;
    }
  }

  private Search search(AgingSubject aging) {
    Subject subject = aging.subject();
    int maxAgeSeconds = shard.reader().limits(subject).maxAgeSeconds();
    long timeMillis = clockMillis.getAsLong() - TimeUnit.SECONDS.toMillis(maxAgeSeconds);
    return new Search(
        aging,
        maxAgeSeconds,
        // Without a maximum age, its policy was changed since.
        maxAgeSeconds == 0
            ? CompletableFuture.completedFuture(1L)
            : shard
                .firstIdAtOrAfter(subject, timeMillis)
                .orTimeout(SEARCH_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS));
  }

  private void purge(Search search)
      throws InterruptedException, ExecutionException, TimeoutException {
    ShardReader reader = shard.reader();
    Subject subject = search.aging().subject();
    long firstId;
    try {
      firstId = search.firstId().get();
      searchFailure = null;
    } catch (ExecutionException e) {
      searchFailure = e;
      return;
    }
    long keptFrom = reader.firstId(subject);
    boolean isOver = search.aging().upToId() < keptFrom;
    boolean isWanted = reader.limits(subject).maxAgeSeconds() == search.maxAgeSeconds();
    if (isWanted && (firstId > keptFrom || isOver || search.maxAgeSeconds() == 0)) {
      var unused =
          shard
              .propose(new PurgeSubject(subject, firstId - 1))
              .get(PURGE_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
    }
  }
}

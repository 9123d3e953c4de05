package org.raftbroker.engine.queue.dispatch;

import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.peer.BacklogCounts;
import org.raftbroker.proto.peer.OldestMessage;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.Scheduler;

/**
 * Finds the oldest due message and takes the {@link BacklogCensus} of each group in a shard,
 * including groups without workers. It reads only the front of the pending-work index. Thread-safe
 * and non-blocking.
 */
final class BacklogAges {

  private static final Duration PERIOD = Duration.ofSeconds(5);

  /** The pause after measuring a group, as a multiple of the time that the measurement took. */
  private static final int PAUSE_FACTOR = 10;

  /**
   * Maximum number of archive reads per group bucket. Beyond this limit, the age may be
   * underestimated.
   */
  private static final int MAX_ARCHIVE_READS = 16;

  private static final int PAGE = 16;

  /** The timeout for a round over all groups, including pauses and reads from the archive. */
  private static final Duration TIMEOUT = Duration.ofMinutes(15);

  private final ReplicatedShard shard;
  private final InstantSource clock;
  private final Scheduler threads;
  private final BackgroundTask task;
  private final Map<Long, OldestMessage> byEpoch = new ConcurrentHashMap<>();
  private final Map<Long, BacklogCounts> countsByEpoch = new ConcurrentHashMap<>();

  // Requested measurements that have not started yet, by group epoch. Concurrent callers share one
  // measurement.
  private final Map<Long, CompletableFuture<Void>> wanted = new ConcurrentHashMap<>();

  BacklogAges(ReplicatedShard shard, InstantSource clock, Scheduler threads) {
    this.shard = shard;
    this.clock = clock;
    this.threads = threads;
    this.task = threads.tasks().register("backlog-age", shard.number()).withTimeout(TIMEOUT);
  }

  void start() {
    threads.schedule(PERIOD, this::measureAll);
  }

  /**
   * Returns the group's oldest message as last measured. The result is empty if the group has no
   * backlog.
   */
  OldestMessage last(Group group) {
    OldestMessage oldest = group.progress().backlog() == 0 ? null : byEpoch.get(group.epoch());
    return oldest == null ? OldestMessage.getDefaultInstance() : oldest;
  }

  /** Returns the group's last census. */
  BacklogCounts counts(Group group) {
    return countsByEpoch.getOrDefault(group.epoch(), BacklogCounts.getDefaultInstance());
  }

  /**
   * Requests a new measurement of the group's oldest message. The future completes once a
   * measurement that started after this call has finished.
   */
  CompletableFuture<Void> measureNow(Group group) {
    CompletableFuture<Void> own = new CompletableFuture<>();
    CompletableFuture<Void> shared = wanted.putIfAbsent(group.epoch(), own);
    if (shared == null) {
      threads.execute(() -> {
        wanted.remove(group.epoch());
        var _ =
            task.track(() -> measure(group)).whenComplete((done, failure) -> own.complete(null));
      });
    }
    return (shared == null ? own : shared).copy();
  }

  private void measureAll() {
    Queue<Group> groups = new ArrayDeque<>();
    var _ =
        task.track(
                () -> {
                  if (shard.status().leads()) {
                    groups.addAll(shard.reader().groups("", Integer.MAX_VALUE));
                  }
                  groups.removeIf(group -> group.progress().backlog() == 0);
                  Set<Long> epochs = groups.stream().map(Group::epoch).collect(Collectors.toSet());
                  byEpoch.keySet().retainAll(epochs);
                  countsByEpoch.keySet().retainAll(epochs);
                  CompletableFuture<Boolean> round = new CompletableFuture<>();
                  measureNext(groups, round, null);
                  return round;
                })
            .whenComplete((done, failure) -> start());
  }

  /**
   * Measures the remaining groups. If one measurement fails, the round fails, but the other groups
   * are still measured.
   */
  private void measureNext(
      Queue<Group> groups, CompletableFuture<Boolean> round, @Nullable Throwable failure) {
    Group next = groups.poll();
    if (next != null) {
      long beginNanos = threads.nanoTime();
      var _ =
          CompletableFuture.completedFuture(next)
              .thenCompose(this::measure)
              .whenComplete((done, thrown) ->
                  threads.schedule(
                      Duration.ofNanos(PAUSE_FACTOR * (threads.nanoTime() - beginNanos)),
                      () -> measureNext(groups, round, thrown == null ? failure : thrown)));
    } else if (failure != null) {
      round.completeExceptionally(failure);
    } else {
      round.complete(true);
    }
  }

  /**
   * Finds a group's oldest due message. The index stores only lower bounds on due times, so the
   * scan continues until no remaining entry can be older than the oldest message found.
   */
  private CompletableFuture<Void> measure(Group group) {
    long nowMillis = clock.millis();
    countsByEpoch.put(group.epoch(), new BacklogCensus(shard.reader(), group, nowMillis).take());
    CompletableFuture<Due> oldest = CompletableFuture.completedFuture(new Due("", nowMillis));
    long oldestMillis = nowMillis; // excludes archive reads, which are still in flight
    for (int bucket = 0; bucket < group.buckets(); bucket++) {
      Pending from = Pending.start(group.epoch(), bucket);
      int reads = 0;
      while (from != null && from.dueMillis() < oldestMillis && reads < MAX_ARCHIVE_READS) {
        List<Pending> page = shard.reader().pending(from, PAGE + 1);
        for (Pending pending : page.subList(0, Math.min(PAGE, page.size()))) {
          if (pending.dueMillis() < oldestMillis && reads < MAX_ARCHIVE_READS) {
            CompletableFuture<Due> due = due(group, pending);
            if (due.isDone()) {
              oldestMillis = Math.min(oldestMillis, due.join().millis);
            } else {
              reads++;
            }
            oldest =
                oldest.thenCombine(due, (best, next) -> next.millis < best.millis ? next : best);
          }
        }
        from = page.size() > PAGE ? page.get(PAGE) : null;
      }
    }
    return oldest.thenAccept(due ->
        byEpoch.put(
            group.epoch(),
            OldestMessage.newBuilder()
                .setAgeMillis(nowMillis - due.millis)
                .setSubject(due.subject)
                .build()));
  }

  /** The time at which a subject's first unsettled message became due. */
  private record Due(String subject, long millis) {}

  private CompletableFuture<Due> due(Group group, Pending pending) {
    Subject subject = pending.subject();
    Cursor cursor = shard.reader().cursor(group, subject);
    // Ignore removed IDs, because the next retained message may be settled or have a timer.
    long firstOpenId =
        cursor
            .open(shard.reader().firstId(subject))
            .map(Cursor.Open::id)
            .findFirst()
            .orElse(cursor.passedId() + 1);
    CompletableFuture<Long> firstId =
        cursor.isStarted()
            ? CompletableFuture.completedFuture(firstOpenId)
            : shard.local().firstIdNow(subject, group.startMillis());
    return (firstId.isDone()
            ? firstId.thenCompose(id -> read(subject, id))
            : firstId.thenComposeAsync(id -> read(subject, id), threads))
        .thenApply(messages -> {
          long timerMillis = cursor.timers().nextDueMillis();
          long dueMillis =
              messages.isEmpty() && cursor.timers().count() > 0 ? timerMillis : pending.dueMillis();
          for (StoredMessage first : messages) {
            dueMillis = Math.max(dueMillis, MessageFrame.publishedAtMillis(first.frame()));
            // A delayed message blocks later messages only in an ordered group.
            if (group.isOrdered()
                || cursor.unsettled(first.id(), shard.reader().head(subject)) == 1) {
              dueMillis = Math.max(dueMillis, MessageFrame.deliverAtMillis(first.frame()));
            }
          }
          return new Due(subject.name(), Math.min(dueMillis, timerMillis));
        });
  }

  private CompletableFuture<List<StoredMessage>> read(Subject subject, long fromId) {
    StoredMessage stored = shard.reader().message(subject, fromId);
    return stored != null
        ? CompletableFuture.completedFuture(List.of(stored))
        : shard.local().readNow(subject, fromId, 1).thenApply(MessageRange::messages);
  }
}

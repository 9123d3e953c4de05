package org.raftbroker.engine.queue.dispatch;

import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.TimeUnit;
import org.raftbroker.group.Group;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.peer.GroupCount;
import org.raftbroker.proto.peer.GroupState;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.storage.StoreException;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Counts the backlog of a shard's groups from the store, also of those without workers. A counter
 * in the log would make each publish pay for each group. Any thread; nothing blocks.
 */
final class BacklogCounter {
  private static final Logger log = LoggerFactory.getLogger(BacklogCounter.class);

  private static final long PERIOD_MILLIS = 5_000;

  /** After a count, the next one waits this many times as long as it took. */
  private static final int PAUSE_FACTOR = 20;

  /**
   * A count that takes longer is not repeated for each caller: a page that polls would keep a
   * processor busy.
   */
  private static final long EXPENSIVE_NANOS = TimeUnit.SECONDS.toNanos(1);

  private static final int PAGE = 1_000;

  private final ReplicatedShard shard;
  private final InstantSource clock;
  private final Scheduler threads;

  private final NavigableMap<String, GroupState> counted = new ConcurrentSkipListMap<>();

  // Counts that callers wait for and that have not begun, by name. Callers share them.
  private final Map<String, CompletableFuture<Void>> wanted = new ConcurrentHashMap<>();

  // Until when the last count of a large group must do, by epoch.
  private final Map<Long, Long> restNanos = new ConcurrentHashMap<>();

  BacklogCounter(ReplicatedShard shard, InstantSource clock, Scheduler threads) {
    this.shard = shard;
    this.clock = clock;
    this.threads = threads;
  }

  void start() {
    schedule("", PERIOD_MILLIS);
  }

  /** Returns the last count of a group; an empty one if it was not counted since its last seek. */
  GroupCount last(Group group) {
    GroupState state = counted.getOrDefault(group.name(), GroupState.getDefaultInstance());
    return state.getGroup().getEpoch() == group.epoch()
        ? state.getCount()
        : GroupCount.getDefaultInstance();
  }

  Collection<GroupState> states() {
    return counted.values();
  }

  /** Completes after a count that began after this call; at once if an expensive one is recent. */
  CompletableFuture<Void> recount(Group group) {
    endRests();
    if (restNanos.containsKey(group.epoch())) {
      return CompletableFuture.completedFuture(null);
    }
    CompletableFuture<Void> own = new CompletableFuture<>();
    CompletableFuture<Void> shared = wanted.putIfAbsent(group.name(), own);
    if (shared == null) {
      threads.execute(
          () -> {
            wanted.remove(group.name());
            attempt(
                () -> count(Objects.requireNonNullElse(shard.reader().group(group.name()), group)));
            own.complete(null);
          });
    }
    return (shared == null ? own : shared).copy();
  }

  private void endRests() {
    restNanos.values().removeIf(until -> threads.nanoTime() - until > 0);
  }

  private void schedule(String afterName, long millis) {
    threads.schedule(Duration.ofMillis(millis), () -> countNext(afterName));
  }

  private void countNext(String afterName) {
    long beginNanos = threads.nanoTime();
    endRests();
    List<Group> next = new ArrayList<>(1);
    attempt(
        () -> {
          next.addAll(shard.leads() ? shard.reader().groups(afterName, 1) : List.of());
          // The names in between belong to deleted groups.
          (next.isEmpty()
                  ? counted.tailMap(afterName, false)
                  : counted.subMap(afterName, false, next.get(0).name(), false))
              .clear();
          next.forEach(this::count);
        });
    long pauseMillis =
        TimeUnit.NANOSECONDS.toMillis(PAUSE_FACTOR * (threads.nanoTime() - beginNanos));
    schedule(
        next.isEmpty() ? "" : next.get(0).name(), next.isEmpty() ? PERIOD_MILLIS : pauseMillis);
  }

  private void attempt(Runnable count) {
    try {
      count.run();
    } catch (StoreException | BrokerException | CompletionException e) {
      log.atDebug()
          .setCause(e)
          .addKeyValue("shard", shard.number())
          .log("cannot count a group; the last count applies");
    } catch (RuntimeException e) {
      log.atError()
          .setCause(e)
          .addKeyValue("shard", shard.number())
          .log("counting a group failed unexpectedly");
    }
  }

  private void count(Group group) {
    long beginNanos = threads.nanoTime();
    long nowMillis = clock.millis();
    GroupCount.Builder count = GroupCount.newBuilder().setCountedAtMillis(nowMillis);
    for (String prefix : group.prefixes()) {
      for (String afterName = ""; afterName != null; ) {
        Unsettled.Page page =
            Unsettled.page(shard.reader(), group, prefix, afterName, PAGE, Unsettled.PAGE_BYTES);
        page.subjects().forEach(found -> add(count, group, found));
        afterName = page.lastName();
      }
    }
    long tookNanos = threads.nanoTime() - beginNanos;
    if (tookNanos > EXPENSIVE_NANOS) {
      restNanos.put(group.epoch(), threads.nanoTime() + tookNanos * PAUSE_FACTOR / 4);
    }
    counted.merge(
        group.name(),
        GroupState.newBuilder().setGroup(group.toProto()).setCount(count).build(),
        (other, own) ->
            other.getCount().getCountedAtMillis() > nowMillis
                    && other.getCount().getCountedAtMillis() <= clock.millis()
                ? other
                : own);
  }

  private void add(GroupCount.Builder count, Group group, Unsettled found) {
    Subject subject = found.subject();
    long firstId =
        found.cursor().isStarted()
            ? found.cursor().firstId()
            : shard.firstIdHere(subject, group.startMillis()).join();
    count.setBacklog(count.getBacklog() + found.from(firstId));
    count.setStoppedSubjects(count.getStoppedSubjects() + (found.cursor().isStopped() ? 1 : 0));
    StoredMessage stored = shard.reader().message(subject, firstId);
    for (StoredMessage oldest :
        stored != null ? List.of(stored) : shard.readHere(subject, firstId, 1).join().messages()) {
      long dueMillis =
          Math.max(
              MessageFrame.publishedAtMillis(oldest.frame()),
              MessageFrame.deliverAtMillis(oldest.frame()));
      long ageMillis = count.getCountedAtMillis() - dueMillis;
      if (ageMillis > count.getOldestAgeMillis() && found.cursor().unsettled(oldest.id()) != null) {
        count.setOldestAgeMillis(ageMillis).setOldestSubject(subject.name());
      }
    }
  }
}

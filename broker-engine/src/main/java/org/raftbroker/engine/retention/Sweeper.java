package org.raftbroker.engine.retention;

import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.message.Tenants;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.legacy.LegacyRule;
import org.raftbroker.retention.Retention;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.GroupChanges.CursorKey;
import org.raftbroker.storage.GroupReader;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.RetentionPlan;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.Scheduler;

/**
 * Proposes retention sweeps for the subjects of a shard that this node leads. Subjects with
 * settlements are collected for a few seconds, so that one removal covers many messages of a busy
 * subject. A scan of all subjects covered by policies finds the remaining subjects. The scan runs
 * after an election, after a change, and periodically if a policy is time-based.
 *
 * <p>The sweeper's tasks run sequentially. {@link #onChanged} is called on the apply thread.
 */
final class Sweeper {

  private static final Duration PERIOD = Duration.ofSeconds(1);
  private static final long COLLECT_NANOS = TimeUnit.SECONDS.toNanos(5);

  /**
   * Maximum number of subjects collected between sweeps (about two megabytes). A scan finds the
   * subjects that do not fit.
   */
  private static final int MAX_COLLECTED = 32_768;

  /** The pause after scanning a page, as a multiple of the time that the page took. */
  private static final int PAUSE_FACTOR = 3;

  /**
   * The number of scans per retention period. Removal may be delayed by one scan interval: the
   * period divided by this value, but at most an hour.
   */
  private static final int WALKS_PER_LIMIT = 4;

  private static final long MAX_WALK_PAUSE_SECONDS = 3_600;

  private final ReplicatedShard shard;
  private final GroupReader reader;
  private final InstantSource clock;
  private final Scheduler thread;
  private final Set<Subject> settled = ConcurrentHashMap.newKeySet();
  private volatile boolean isCollecting;
  private volatile boolean mustWalk = true;
  private volatile long version;
  private volatile boolean isPaused;

  private final Queue<Subject> due = new ArrayDeque<>();
  private long collectedNanos;
  private @Nullable SubjectWalk walk;
  private long walkedNanos;

  Sweeper(ReplicatedShard shard, InstantSource clock, Scheduler thread) {
    this.shard = shard;
    this.reader = shard.reader();
    this.clock = clock;
    this.thread = thread;
  }

  void start() {
    collectedNanos = thread.nanoTime();
    later(thread.tasks().register("retention", shard.number()), PERIOD);
  }

  boolean isPaused() {
    return isPaused;
  }

  void onChanged(Changes changes) {
    Retention policies = changes.kept().policies();
    // Request a full scan after a group deletion or seek. Either may release retained messages, and
    // leaves no cursors that identify the affected subjects.
    if (!changes.groups().endedEpochs().isEmpty()
        || (policies != null && policies.version() != version)) {
      mustWalk = true;
    }
    if (isCollecting) {
      for (Map.Entry<CursorKey, Cursor> moved : changes.groups().cursors().entrySet()) {
        if (settled.size() >= MAX_COLLECTED) {
          mustWalk = true;
        } else if (moved.getValue().isStarted()) {
          settled.add(moved.getKey().subject());
        }
      }
    }
  }

  private void later(BackgroundTask task, Duration delay) {
    thread.schedule(
        delay,
        () -> {
          var _ =
              task.track(this::step)
                  .whenComplete((pause, failure) -> {
                    if (failure != null) {
                      mustWalk = true;
                    }
                    later(task, failure == null ? pause : PERIOD);
                  });
        });
  }

  /** Proposes a sweep of one page of subjects, and returns the delay before the next page. */
  private CompletableFuture<Duration> step() {
    Retention retention = shard.status().leads() ? reader.retention() : Retention.NONE;
    isPaused = retention.isPaused();
    isCollecting = retention.policies().stream().anyMatch(RetentionPolicy::removeSettled);
    if (retention.policies().isEmpty() || retention.isPaused()) {
      mustWalk = true;
      walk = null;
      settled.clear();
      due.clear();
      return CompletableFuture.completedFuture(PERIOD);
    }
    long beginNanos = thread.nanoTime();
    collect(retention, beginNanos);
    if (walk == null && (mustWalk || isWalkDue(retention, beginNanos))) {
      mustWalk = false;
      version = retention.version();
      walk = new SubjectWalk(reader, retention.policies());
    }
    // Take a page of both collected and scanned subjects, so that neither source starves the other.
    List<Subject> subjects = new ArrayList<>();
    while (!due.isEmpty() && subjects.size() < SubjectWalk.PAGE) {
      subjects.add(due.remove());
    }
    if (walk != null) {
      walk.next().stream()
          .filter(known -> isDue(known, retention))
          .forEach(known -> subjects.add(known.subject()));
      walk = walk.hasNext() ? walk : null;
      walkedNanos = thread.nanoTime();
    }
    Duration pause =
        !due.isEmpty()
            ? Duration.ZERO
            : walk == null ? PERIOD : Duration.ofNanos(PAUSE_FACTOR * (walkedNanos - beginNanos));
    return subjects.isEmpty()
        ? CompletableFuture.completedFuture(pause)
        : propose(subjects).thenApply(outcome -> pause);
  }

  /**
   * Proposes sweeps of the subjects in consecutive log entries. The number of matching groups
   * limits how many subjects fit in an entry.
   */
  private CompletableFuture<Outcome> propose(List<Subject> subjects) {
    List<Subject> first = subjects.subList(0, shard.writer().subjectsPerEntry(subjects));
    Tenants tenants =
        shard.writer().mayFollow(LegacyRule.SHARED_ID_FLOORS) ? Tenants.NONE : shard.tenants();
    List<String> prefixes =
        first.stream()
            .map(tenants::prefixOf)
            .filter(prefix -> !prefix.isEmpty())
            .distinct()
            .toList();
    return shard
        .writer()
        .propose(Command.applyRetention(first, prefixes))
        .thenComposeAsync(
            outcome -> {
              // Retry the same subjects if the command was rejected. Groups created in the meantime
              // may have raised its apply cost above the limit.
              int done = outcome.isApplied() ? first.size() : 0;
              return done == subjects.size()
                  ? CompletableFuture.completedFuture(outcome)
                  : propose(subjects.subList(done, subjects.size()));
            },
            thread);
  }

  private void collect(Retention retention, long nowNanos) {
    boolean isTime =
        nowNanos - collectedNanos >= COLLECT_NANOS || settled.size() >= MAX_COLLECTED / 2;
    if (isTime && due.isEmpty()) {
      collectedNanos = nowNanos;
      for (Subject subject : new TreeSet<>(settled)) {
        settled.remove(subject);
        RetentionPolicy policy = retention.policy(subject);
        if (policy != null && policy.removeSettled()) {
          due.add(subject);
        }
      }
    }
  }

  private boolean isWalkDue(Retention retention, long nowNanos) {
    long restedSeconds = TimeUnit.NANOSECONDS.toSeconds(nowNanos - walkedNanos);
    return retention.policies().stream()
        .flatMapToInt(
            policy -> IntStream.of(policy.forgetAfterSeconds(), policy.limits().maxAgeSeconds()))
        .anyMatch(seconds ->
            seconds > 0
                && restedSeconds >= Math.min(seconds / WALKS_PER_LIMIT, MAX_WALK_PAUSE_SECONDS));
  }

  private boolean isDue(KnownSubject known, Retention retention) {
    RetentionPolicy policy = retention.policy(known.subject());
    if (policy == null) {
      return false;
    }
    SubjectState state = known.state();
    SubjectSettings limits = known.settings().orElse(policy.limits());
    RetentionPlan plan =
        RetentionPlan.of(known, policy, reader, reader.archive(), retention, clock.millis());
    if (plan.forgets()
        && retention.risksGlobalFloor(policy.subjects())
        && shard.writer().mayFollow(LegacyRule.SHARED_ID_FLOORS)) {
      return false; // the empty subject keeps its row until the upgrade is finalized
    }
    return plan.forgets()
        || plan.upToId() >= state.firstId()
        || (limits.maxMessages() > 0 && state.kept().messages() > limits.maxMessages())
        || (limits.maxBytes() > 0
            && state.unarchivedBytes() + state.archived().bytes() > limits.maxBytes())
        || RetentionPlan.mayOutliveMaxAge(state, policy, retention);
  }
}

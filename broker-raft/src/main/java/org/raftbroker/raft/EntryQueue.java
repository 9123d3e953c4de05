package org.raftbroker.raft;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Outcome;

/**
 * The leader's half of group commit: submissions of this and other nodes wait here to share a log
 * entry. An entry's cost is thread hand-offs, not bytes. So the next entry fills while one is in
 * flight, and only a full entry is proposed earlier.
 *
 * <p>Every entry passes here, so this class guarantees that a committed entry can be applied. It
 * fills entries up to the {@link ApplyCost} budget, using the groups that the leader has applied.
 * An entry creates at most one group, so the entries in flight add at most three. A submission that
 * is too costly by itself never reaches the log. It gets {@link Outcome#OUT_OF_ORDER}, which every
 * version takes for "this attempt changed nothing", and its sender splits it.
 *
 * <p>Any thread. The submissions of each origin are proposed in the order in which they arrived.
 * Cheap submissions overtake the costly ones of other origins.
 */
final class EntryQueue {
  /** Most full entries in flight, enough to keep disk and network busy; more would only wait. */
  private static final int MAX_FULL_IN_FLIGHT = 3;

  /**
   * After a full entry with more than this cost per message, similar submissions pause for as long
   * as it took. Commits do not wait for followers to apply, so these would otherwise fall behind,
   * and with them the reads of all tenants.
   */
  private static final long HIGH_FAN_OUT = 16;

  private static final long MAX_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

  private final int shard;
  private final ReplicatedLog log;
  private final ReplicatedShard.Shared shared;
  private final int maxEntryBytes;
  private final ApplyCost cost;

  // All guarded by "this".
  private final Deque<Waiting> waiting = new ArrayDeque<>();
  private long waitingBytes;
  private int inFlight;
  private boolean pausesHighFanOut;

  EntryQueue(int shard, ReplicatedLog log, ReplicatedShard.Shared shared, ApplyCost cost) {
    this.cost = cost;
    this.shard = shard;
    this.log = log;
    this.shared = shared;
    this.maxEntryBytes = shared.groupCommit().maxBatchBytes();
  }

  /**
   * Adds a submission. Fails at once if this node does not lead. Never completes the future of an
   * earlier call on the calling thread, because the caller holds a lock.
   */
  CompletableFuture<Outcome> add(Submission submission) {
    if (!log.leads()) {
      return CompletableFuture.failedFuture(
          new IllegalStateException("shard " + shard + " is not led by this node"));
    }
    Waiting added =
        new Waiting(submission, submission.command().weight(), new CompletableFuture<>());
    List<Proposed> proposed;
    synchronized (this) {
      waiting.add(added);
      waitingBytes += added.bytes;
      proposed = proposeWhatMayGo();
    }
    proposed.forEach(this::followElsewhere);
    return added.outcome;
  }

  /** Follows an entry; if that has its outcomes before this method returns, on another thread. */
  private void followElsewhere(Proposed proposed) {
    AtomicBoolean hasReturned = new AtomicBoolean();
    var unused =
        proposed.outcomes.whenComplete(
            (outcomes, failure) -> {
              if (hasReturned.get()) {
                finish(proposed, outcomes, failure);
              } else {
                shared.timer().execute(() -> finish(proposed, outcomes, failure));
              }
            });
    hasReturned.set(true);
  }

  /**
   * Proposes entries under the lock, so that they reach the log in order. The caller follows their
   * futures after it has released the lock, because completions call back.
   */
  private List<Proposed> proposeWhatMayGo() {
    List<Proposed> proposed = new ArrayList<>(1);
    while (!waiting.isEmpty()
        && (inFlight == 0 || (waitingBytes >= maxEntryBytes && inFlight < MAX_FULL_IN_FLIGHT))) {
      boolean wasPaused = pausesHighFanOut;
      List<Waiting> entry = takeEntry();
      if (entry.isEmpty()) {
        break; // all were rejected or postponed
      }
      inFlight++;
      proposed.add(
          new Proposed(
              entry,
              pausesHighFanOut && !wasPaused,
              shared.timer().nanoTime(),
              log.append(entry.stream().map(Waiting::submission).toList())));
    }
    return proposed;
  }

  private void proposeWaiting() {
    List<Proposed> proposed;
    synchronized (this) {
      proposed = proposeWhatMayGo();
    }
    proposed.forEach(this::follow);
  }

  private void follow(Proposed proposed) {
    var unused =
        proposed.outcomes.whenComplete((outcomes, failure) -> finish(proposed, outcomes, failure));
  }

  private List<Waiting> takeEntry() {
    List<Waiting> entry = new ArrayList<>();
    long bytes = 0;
    long entryCost = 0;
    boolean changesGroup = false;
    Set<Long> postponedOrigins = new HashSet<>();
    for (Iterator<Waiting> each = waiting.iterator(); each.hasNext(); ) {
      Waiting next = each.next();
      Command command = next.submission.command();
      if (postponedOrigins.contains(next.submission.origin())) {
        continue;
      }
      if ((!entry.isEmpty() && bytes + next.bytes > maxEntryBytes)
          || (changesGroup && command instanceof ReplaceGroup)) {
        break;
      }
      List<Subject> subjects = ApplyCost.subjects(command);
      ApplyCost.Meter meter = cost.meter();
      if (meter.add(subjects, cost.budget()) < subjects.size() && cost.exceedsLimit(subjects)) {
        each.remove();
        reject(next);
        continue;
      }
      boolean hasHighFanOut = meter.total() > HIGH_FAN_OUT * subjects.size();
      if ((hasHighFanOut && pausesHighFanOut)
          || (entryCost > 0 && meter.total() > 0 && entryCost + meter.total() > cost.budget())) {
        if (next.submission.origin() != Submission.NO_ORIGIN) { // settlements may overtake a sweep
          postponedOrigins.add(next.submission.origin());
        }
        continue;
      }
      entryCost += meter.total();
      pausesHighFanOut |= hasHighFanOut && entryCost > cost.budget() / 2;
      changesGroup |= command instanceof ReplaceGroup;
      each.remove();
      entry.add(next);
      bytes += next.bytes;
    }
    waitingBytes -= bytes;
    return entry;
  }

  private void reject(Waiting rejected) {
    waitingBytes -= rejected.bytes;
    shared.timer().execute(() -> rejected.outcome.complete(Outcome.OUT_OF_ORDER));
  }

  private void finish(
      Proposed done, @Nullable List<Outcome> outcomes, @Nullable Throwable failure) {
    synchronized (this) {
      inFlight--;
    }
    if (done.startsPause) {
      long nanos = Math.min(shared.timer().nanoTime() - done.startNanos, MAX_PAUSE_NANOS);
      shared.timer().schedule(Duration.ofNanos(nanos), this::endPause);
    }
    if (outcomes != null) {
      observe(done);
      for (int i = 0; i < outcomes.size(); i++) {
        done.entry.get(i).outcome.complete(outcomes.get(i));
      }
    } else {
      Throwable cause = failure == null ? new IllegalStateException("no outcomes") : failure;
      done.entry.forEach(one -> one.outcome.completeExceptionally(cause));
    }
    // Last, because this node's group commit adds its next submission when it gets the outcome.
    // That submission would otherwise miss the next entry by microseconds.
    proposeWaiting();
  }

  private void endPause() {
    synchronized (this) {
      pausesHighFanOut = false;
    }
    proposeWaiting();
  }

  private void observe(Proposed done) {
    int messages = 0;
    int bytes = 0;
    for (Waiting one : done.entry) {
      messages += one.submission.command().messageCount();
      bytes += one.bytes;
    }
    long nanos = shared.timer().nanoTime() - done.startNanos;
    shared.observer().onCommitted(shard, messages, bytes, nanos);
  }

  private record Waiting(Submission submission, int bytes, CompletableFuture<Outcome> outcome) {}

  private record Proposed(
      List<Waiting> entry,
      boolean startsPause,
      long startNanos,
      CompletableFuture<List<Outcome>> outcomes) {}
}

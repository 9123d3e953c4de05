package org.raftbroker.raft.write;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.consensus.ReplicatedLog;
import org.raftbroker.storage.Outcome;
import org.raftbroker.time.Linger;

/**
 * The leader side of group commit, which combines local and forwarded submissions into log entries.
 * The cost of an entry is dominated by thread hand-offs rather than bytes. The next entry therefore
 * accumulates while the previous entry is in flight, and is proposed earlier only if it is full. If
 * synchronous publishers use several nodes, the entry {@linkplain Linger lingers} until they are
 * back.
 *
 * <p>Every entry passes through this class, which guarantees that a committed entry can be applied.
 * It fills entries up to the {@link ApplyCost} budget, based on the groups that the leader has
 * applied. An entry creates at most one group, so the in-flight entries add at most three groups. A
 * submission that is too costly by itself never reaches the log. It is rejected with {@link
 * Outcome#OUT_OF_ORDER}, which every version interprets as "this attempt changed nothing". The
 * sender then splits the submission.
 *
 * <p>Thread-safe. The submissions of each origin (producer session) are proposed in arrival order.
 * Cheap submissions overtake costly submissions from other origins.
 */
final class EntryQueue {
  /**
   * Maximum number of full entries in flight. This keeps the disk and network busy; more entries
   * would only queue up.
   */
  private static final int MAX_FULL_IN_FLIGHT = 3;

  /**
   * The per-message apply cost above which submissions are throttled. After a full entry exceeds
   * this cost, similar submissions are delayed for as long as that entry took. Commits do not wait
   * for followers to apply entries, so followers would otherwise fall behind and delay reads for
   * all tenants.
   */
  private static final long HIGH_FAN_OUT = 16;

  private static final long MAX_PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

  private final int shard;
  private final ReplicatedLog log;
  private final WriteContext context;
  private final int maxEntryBytes;
  private final ApplyCost cost;
  private final Supplier<OptionalInt> missingLevel;
  private final Supplier<@Nullable BrokerException> fenceError;

  // All guarded by "this".
  private final Deque<Waiting> waiting = new ArrayDeque<>();
  private final Linger linger;
  private long waitingBytes;
  private int inFlight;
  private boolean pausesHighFanOut;

  /** Creates the queue. {@code missingLevel} implements {@link Admission#missingLevel}. */
  EntryQueue(
      int shard,
      ReplicatedLog log,
      WriteContext context,
      ApplyCost cost,
      Supplier<OptionalInt> missingLevel,
      Supplier<@Nullable BrokerException> fenceError) {
    this.cost = cost;
    this.missingLevel = missingLevel;
    this.fenceError = fenceError;
    this.linger = new Linger(context.timer(), this::proposeWaiting);
    this.shard = shard;
    this.log = log;
    this.context = context;
    this.maxEntryBytes = context.groupCommit().maxBatchBytes();
  }

  /**
   * Adds a submission. Fails immediately if this node is not the leader, or if it is fenced and the
   * command assigns IDs. Never completes the future of an earlier call on the calling thread,
   * because the caller holds a lock.
   */
  CompletableFuture<Outcome> add(Submission submission) {
    if (!log.leads()) {
      return CompletableFuture.failedFuture(
          new IllegalStateException("this node is not the leader of shard " + shard));
    }
    // Proposals bypass admission, and a retry may have been admitted before the fence was set.
    BrokerException fenced = fenceError.get();
    if (fenced != null && submission.command().assignsIds()) {
      return CompletableFuture.failedFuture(fenced);
    }
    Waiting added =
        new Waiting(submission, submission.command().estimatedBytes(), new CompletableFuture<>());
    List<Proposed> proposed;
    synchronized (this) {
      waiting.add(added);
      waitingBytes += added.bytes;
      proposed = proposeReady();
    }
    proposed.forEach(this::followAsync);
    return added.outcome;
  }

  /**
   * Registers an entry's completion handler. If the entry completes before this method returns, the
   * handler runs on another thread.
   */
  private void followAsync(Proposed proposed) {
    AtomicBoolean hasReturned = new AtomicBoolean();
    var _ =
        proposed.outcomes.whenComplete((outcomes, failure) -> {
          if (hasReturned.get()) {
            finish(proposed, outcomes, failure);
          } else {
            context.timer().execute(() -> finish(proposed, outcomes, failure));
          }
        });
    hasReturned.set(true);
  }

  /**
   * Proposes entries under the lock, so that they reach the log in order. The caller attaches
   * completion handlers after releasing the lock, because the handlers run callbacks.
   */
  private List<Proposed> proposeReady() {
    List<Proposed> proposed = new ArrayList<>(1);
    while (!waiting.isEmpty()
        && ((inFlight == 0 && !linger.shouldLinger(messages(waiting), waitingBytes))
            || (waitingBytes >= maxEntryBytes && inFlight < MAX_FULL_IN_FLIGHT))) {
      boolean wasPaused = pausesHighFanOut;
      OptionalInt level = missingLevel.get();
      List<Waiting> entry = level.isPresent() ? levelEntry(level.getAsInt()) : takeEntry();
      if (entry.isEmpty()) {
        break; // all submissions were rejected or postponed
      }
      inFlight++;
      proposed.add(
          new Proposed(
              entry,
              pausesHighFanOut && !wasPaused,
              context.timer().nanoTime(),
              log.append(entry.stream().map(Waiting::submission).toList())));
    }
    return proposed;
  }

  /**
   * Returns the entry that starts a new log at the cluster's feature level, or nothing while an
   * entry is in flight. All submissions wait until it is applied, and fail if it fails.
   */
  private List<Waiting> levelEntry(int level) {
    if (inFlight > 0) {
      return List.of();
    }
    CompletableFuture<Outcome> outcome = new CompletableFuture<>();
    var _ = outcome.exceptionally(this::failWaiting);
    return List.of(
        new Waiting(
            new Submission(Submission.NO_ORIGIN, 0, Command.raiseLevel(level)), 0, outcome));
  }

  private Outcome failWaiting(Throwable failure) {
    List<Waiting> failed;
    synchronized (this) {
      failed = List.copyOf(waiting);
      waiting.clear();
      waitingBytes = 0;
    }
    failed.forEach(one -> one.outcome.completeExceptionally(failure));
    return Outcome.NO_IDS;
  }

  private void proposeWaiting() {
    List<Proposed> proposed;
    synchronized (this) {
      proposed = proposeReady();
    }
    proposed.forEach(this::follow);
  }

  private void follow(Proposed proposed) {
    var _ =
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
      if (meter.add(subjects, cost.budget()) < subjects.size() && cost.exceedsLimit(command)) {
        each.remove();
        reject(next);
        continue;
      }
      boolean hasHighFanOut = meter.total() > HIGH_FAN_OUT * subjects.size();
      if ((hasHighFanOut && pausesHighFanOut)
          || (entryCost > 0 && meter.total() > 0 && entryCost + meter.total() > cost.budget())) {
        // Only submissions with a session must stay in order, so settlements may overtake a
        // retention sweep.
        if (next.submission.origin() != Submission.NO_ORIGIN) {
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
    context.timer().execute(() -> rejected.outcome.complete(Outcome.OUT_OF_ORDER));
  }

  private void finish(
      Proposed done, @Nullable List<Outcome> outcomes, @Nullable Throwable failure) {
    synchronized (this) {
      inFlight--;
      // A single node's publishers have already lingered on that node.
      boolean spansNodes =
          Stream.concat(done.entry.stream(), waiting.stream())
                  .filter(one -> one.messages() > 0)
                  .mapToLong(one -> one.submission.origin())
                  .distinct()
                  .count()
              > 1;
      linger.responded(spansNodes ? messages(done.entry) : 0, messages(waiting), done.startNanos);
    }
    if (done.startsPause) {
      long nanos = Math.min(context.timer().nanoTime() - done.startNanos, MAX_PAUSE_NANOS);
      context.timer().schedule(Duration.ofNanos(nanos), this::endPause);
    }
    if (outcomes != null) {
      observe(done);
      for (int i = 0; i < outcomes.size(); i++) {
        done.entry.get(i).outcome.complete(outcomes.get(i));
      }
    } else {
      Throwable cause =
          failure == null
              ? new IllegalStateException("the append completed without a result")
              : failure;
      done.entry.forEach(one -> one.outcome.completeExceptionally(cause));
    }
    // Propose the next entry only after delivering the outcomes. The local group commit adds its
    // next submission when it receives an outcome, and that submission would otherwise just miss
    // the entry.
    proposeWaiting();
  }

  private static int messages(Collection<Waiting> submissions) {
    int messages = 0;
    for (Waiting one : submissions) {
      messages += one.messages();
    }
    return messages;
  }

  private void endPause() {
    synchronized (this) {
      pausesHighFanOut = false;
    }
    proposeWaiting();
  }

  private void observe(Proposed done) {
    int bytes = done.entry.stream().mapToInt(Waiting::bytes).sum();
    long nanos = context.timer().nanoTime() - done.startNanos;
    context.observer().onCommitted(shard, messages(done.entry), bytes, nanos);
  }

  private record Waiting(Submission submission, int bytes, CompletableFuture<Outcome> outcome) {
    int messages() {
      return submission.command().messageCount();
    }
  }

  private record Proposed(
      List<Waiting> entry,
      boolean startsPause,
      long startNanos,
      CompletableFuture<List<Outcome>> outcomes) {}
}

package org.raftbroker.raft.archive;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.archive.Proposals.NotProposedException;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.LostRange;
import org.raftbroker.storage.StoreException;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.BackgroundTasks;

/**
 * Runs the archive tasks of one shard in turn, while this node leads it: copying, resynchronization
 * and eviction. Each has its own backoff, so a failing database delays only the tasks that need it.
 * One thread calls {@link #step}; any thread may read the status.
 */
public final class ShardTier {
  /** The polling interval for new work and leadership changes. */
  private static final long POLL_MILLIS = 200;

  private static final long MAX_RETRY_MILLIS = 10_000;

  /**
   * The timeout is long, because the first archiving step after a recovery reads the whole catalog.
   */
  private static final Duration STEP_TIMEOUT = Duration.ofMinutes(30);

  /**
   * How long a message loss stays reported after a read detects it. A group that is blocked on the
   * lost message keeps retrying, which renews the report.
   */
  private static final long READ_LOSS_NANOS = TimeUnit.SECONDS.toNanos(10);

  /** How long a task with pending work may achieve nothing, in addition to two intervals. */
  private static final Duration DEADLINE = Duration.ofMinutes(15);

  private final ReplicatedShard shard;
  private final ArchiveContext context;
  private final List<Task> tasks;
  private final BackgroundTask archiving;
  private final BackgroundTask removal;
  private final BackgroundTask eviction;
  private long archivedIndex;

  private @Nullable Term term;
  private @Nullable LostRange readLoss;
  private long readLossNanos;
  private long nextRequestNanos;
  private volatile ArchiveStatus status;

  /** The leader's in-memory state for one term. It is discarded after an election or a split. */
  private record Term(
      long number,
      HashRange range,
      ShardArchiver archiver,
      Resynchronizer resynchronizer,
      Evictor evictor) {}

  private interface Step {
    StepResult run() throws InterruptedException;
  }

  public ShardTier(ReplicatedShard shard, ArchiveContext context, BackgroundTasks registry) {
    this.shard = shard;
    this.context = context;
    this.nextRequestNanos = context.nanoTime();
    this.status = new ArchiveStatus(shard.number(), null, List.of(), 0);
    Task copy = new Task(registry, "archive", "is not archived", this::archive);
    Task evict = new Task(registry, "eviction", "cannot evict local copies", this::evict);
    this.tasks =
        List.of(
            copy,
            new Task(
                registry,
                "archive-resync",
                "cannot be compared with the archive",
                this::resynchronize),
            evict);
    Duration deadline = DEADLINE.plus(context.config().interval().multipliedBy(2));
    this.archiving = copy.monitor.withDeadline(deadline);
    this.eviction = evict.monitor.withDeadline(deadline);
    // Its steps are part of archiving.
    this.removal =
        registry
            .register("archive-removal", shard.number())
            .withTimeout(ChronoUnit.FOREVER.getDuration())
            .withDeadline(deadline);
  }

  /** Runs the tasks that are due, and returns the nanoseconds until the next task is due. */
  public long step() {
    long waitNanos = Long.MAX_VALUE;
    for (Task task : tasks) {
      if (context.nanoTime() - task.dueNanos >= 0 && !Thread.currentThread().isInterrupted()) {
        task.monitor.run(task::run);
      }
      waitNanos = Math.min(waitNanos, task.dueNanos - context.nanoTime());
    }
    updateStatus();
    return waitNanos;
  }

  private StepResult archive() throws InterruptedException {
    Term leading = currentTerm();
    if (leading == null) {
      archiving.onOutcome();
      removal.onOutcome();
      return StepResult.IDLE;
    }
    StepResult result = leading.archiver.step();
    ArchiveState state = shard.reader().archive();
    if (!state.open()) {
      removal.onOutcome();
    }
    if (state.backlogIds() == 0 || state.archivedIndex() != archivedIndex) {
      archiving.onOutcome();
    }
    archivedIndex = state.archivedIndex();
    return result;
  }

  private StepResult resynchronize() throws InterruptedException {
    LostRange found = shard.local().takeLoss();
    if (found != null) {
      readLoss = found;
      readLossNanos = context.nanoTime();
      requestResynchronization();
    }
    Term leading = currentTerm();
    return leading == null || !isTiered()
        ? StepResult.IDLE
        : leading.resynchronizer.step(leading.archiver.isOwner());
  }

  /**
   * Requests a resynchronization. Works on any node, because the leader monitors the checkpoint.
   */
  private void requestResynchronization() {
    if (context.nanoTime() - nextRequestNanos >= 0 && !isDrill()) {
      ArchiveException.join(
          context
              .archive()
              .setCheckpoint(
                  shard.number(), shard.reader().archive().incarnation(), OptionalLong.empty()));
      nextRequestNanos = context.nanoTime() + READ_LOSS_NANOS;
    }
  }

  private StepResult evict() throws InterruptedException {
    Term leading = currentTerm();
    if (leading == null || !isTiered()) {
      eviction.onOutcome();
      return StepResult.IDLE;
    }
    return leading.evictor.step();
  }

  /**
   * Returns whether this is a recovery drill, which only reads the databases because they still
   * belong to the original cluster.
   */
  private boolean isDrill() {
    return shard.reader().retention().isDrill();
  }

  private boolean isTiered() {
    return shard.reader().archive().isTiered(shard.reader().level());
  }

  private @Nullable Term currentTerm() {
    OptionalLong number = shard.status().leadingTerm();
    if (number.isEmpty()
        || isDrill()
        || (shard.reader().archive().open() && !context.mayWrite().test(shard.number()))) {
      term = null;
      return null;
    }
    HashRange range = shard.reader().split().range();
    if (term == null || term.number != number.getAsLong() || !term.range.equals(range)) {
      Resynchronizer resynchronizer = new Resynchronizer(shard, context);
      Evictor evictor = new Evictor(shard, context, resynchronizer, eviction::onOutcome);
      term =
          new Term(
              number.getAsLong(),
              range,
              new ShardArchiver(shard, context, resynchronizer, evictor, removal::onOutcome),
              resynchronizer,
              evictor);
    }
    return term;
  }

  private void updateStatus() {
    ArchiveStatus walked =
        term == null
            ? new ArchiveStatus(shard.number(), null, List.of(), 0)
            : term.resynchronizer.status();
    if (context.nanoTime() - readLossNanos > READ_LOSS_NANOS) {
      readLoss = null;
    }
    status = readLoss == null ? walked : walked.with(readLoss);
  }

  public ArchiveStatus status() {
    return status;
  }

  /** Returns the shard's operator-facing problems, or an empty list if it is healthy. */
  public List<String> problems() {
    List<String> problems = new ArrayList<>();
    tasks.stream()
        .map(task -> task.problem)
        .filter(Objects::nonNull)
        .findFirst()
        .ifPresent(problems::add);
    long lost = status.lostMessages();
    if (lost > 0) {
      problems.add(
          "shard %s has %s archived messages that Cassandra does not return; see \"brokerctl storage check\""
              .formatted(shard.number(), lost));
    }
    return problems;
  }

  private final class Task {
    final BackgroundTask monitor;
    private final String failure;
    private final Step step;
    private long retryMillis = POLL_MILLIS;
    long dueNanos = context.nanoTime();
    volatile @Nullable String problem;

    Task(BackgroundTasks registry, String name, String failure, Step step) {
      this.monitor = registry.register(name, shard.number()).withTimeout(STEP_TIMEOUT);
      this.failure = failure;
      this.step = step;
    }

    void run() throws InterruptedException {
      long intervalMillis = context.config().interval().toMillis();
      long waitMillis = POLL_MILLIS;
      try {
        waitMillis =
            switch (step.run()) {
              case MORE -> 0;
              case CAUGHT_UP -> intervalMillis;
              case IDLE -> Math.min(POLL_MILLIS, intervalMillis);
            };
        retryMillis = POLL_MILLIS;
        problem = null; // resolved, or now another leader's responsibility
      } catch (NotProposedException | StoreException | BrokerException e) {
        throw e; // no backoff: leadership is moving, or the replica is out of service
      } catch (RuntimeException e) {
        context.observer().onArchiveFailure(shard.number());
        String cause =
            e instanceof ArchiveException
                ? e.getMessage()
                : "internal error; see this node's log for the cause";
        problem = "shard " + shard.number() + " " + failure + ": " + cause;
        retryMillis = Math.min(MAX_RETRY_MILLIS, 2 * retryMillis);
        waitMillis = retryMillis;
        throw e;
      } finally {
        dueNanos = context.nanoTime() + TimeUnit.MILLISECONDS.toNanos(waitMillis);
      }
    }
  }
}

package org.raftbroker.engine.queue.dispatch;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchRequest;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.GroupAnswer;
import org.raftbroker.proto.peer.GroupQuestion;
import org.raftbroker.proto.peer.GroupState;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.Standing;
import org.raftbroker.raft.command.Command;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.StoreException;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves the groups of one shard while this node leads it. One thread owns all its state, and reads
 * the store. Public methods are for any thread and never block.
 */
public final class Dispatcher {
  private static final Logger log = LoggerFactory.getLogger(Dispatcher.class);

  /** The accuracy of leases and delays, and the longest wait of a step for others. */
  static final long TICK_MILLIS = 50;

  /** Without groups to serve, it only has to notice when it begins to lead. */
  private static final long IDLE_TICK_MILLIS = 500;

  /** A tick that is later than this shows that the process or this thread stood still. */
  private static final long PAUSE_NANOS = TimeUnit.SECONDS.toNanos(1);

  final ReplicatedShard shard;
  final InstantSource clock;
  final Census census;
  final int maxLanes;

  final Scheduler thread;
  private final AtomicBoolean readsJournal = new AtomicBoolean();
  private volatile boolean follows;
  private volatile Map<String, GroupState> states = Map.of();

  // Only touched on the thread.
  private @Nullable Reign reign;
  private CompletableFuture<?> lastProposal = completedFuture(null);
  private long tickNanos;
  private long ticks;

  /**
   * Starts nothing yet.
   *
   * @param clock the time of the cluster, for delays
   * @param maxLanes about how many subjects, and how many leases, all groups together keep in
   *     memory
   */
  public Dispatcher(
      ReplicatedShard shard,
      InstantSource clock,
      Scheduler scheduler,
      int maxLanes,
      Scheduler censusThreads) {
    this.shard = shard;
    this.clock = clock;
    this.maxLanes = maxLanes;
    this.census = new Census(shard, clock, censusThreads);
    this.thread = scheduler.fork("dispatch-" + shard.number(), 1);
  }

  public void start() {
    execute(this::startTicking);
    census.start();
  }

  /** Ends all links, and then the thread. */
  public void close() {
    execute(
        () -> {
          resign("this node is stopping");
          thread.close();
        });
  }

  /** Reports that the store has new messages. */
  public void onApplied() {
    if (follows && readsJournal.compareAndSet(false, true)) {
      execute(
          () -> {
            readsJournal.set(false);
            if (reign != null) {
              reign.readJournal();
            }
          });
    }
  }

  /**
   * Connects a worker. Its link ends with a refusal if this node does not lead, or stops leading.
   */
  public Link attach(Attach attach, Consumer<DispatchResponse> frames) {
    return new WorkerLink(attach, new AttachedWorker(attach, frames));
  }

  /**
   * Answers with everything that was acknowledged before the call; a refusal is a normal answer.
   */
  public CompletableFuture<GroupAnswer> ask(GroupQuestion question) {
    CompletableFuture<GroupAnswer> answer = new CompletableFuture<>();
    execute(
        () -> {
          Reign current = currentReign();
          if (current == null) {
            answer.completeExceptionally(notLeading());
            return;
          }
          current.answersFor(answer);
          new GroupAnswers(current, question, answer).begin();
        });
    return answer.exceptionally(
        failure ->
            GroupAnswer.newBuilder()
                .setRefusal(BrokerException.of(failure, Reason.REPLICA_UNAVAILABLE).toProto())
                .build());
  }

  /** Returns the groups as last counted; none unless this node leads. */
  public List<GroupState> states() {
    Map<String, GroupState> served = states;
    return shard.leads()
        ? census.states().stream()
            .map(
                counted ->
                    counted.toBuilder()
                        .mergeFrom(
                            served.getOrDefault(
                                counted.getGroup().getName(), GroupState.getDefaultInstance()))
                        .build())
            .toList()
        : List.of();
  }

  // -- on the thread

  /**
   * Returns the reign of the current term, and begins it if necessary; null unless this node leads.
   */
  @Nullable Reign currentReign() {
    Standing standing =
        shard.leads() ? shard.local().standing().exceptionally(stopped -> null).join() : null;
    long term = standing != null && standing.leads() ? standing.term() : -1;
    if (reign != null && reign.term != term) {
      resign("its leader has changed");
    }
    // Steps of the previous reign would change cursors that the new one has already read.
    if (reign == null && term >= 0 && lastProposal.isDone()) {
      reign = new Reign(this, term);
    }
    return reign;
  }

  void resign(String why) {
    if (reign != null) {
      reign.end(Refusals.noLeader(shard.number(), why));
      reign = null;
      follows = false;
      states = Map.of();
    }
  }

  /** Begins or ends to follow the journal, and to tick often. */
  void follow(boolean wanted) {
    boolean begins = wanted && !follows;
    follows = wanted;
    if (begins) {
      execute(this::startTicking);
    }
  }

  CompletableFuture<Outcome> propose(Command command) {
    CompletableFuture<Outcome> outcome = shard.propose(command);
    lastProposal = outcome;
    return outcome;
  }

  private void startTicking() {
    tickNanos = thread.nanoTime();
    tick(++ticks);
  }

  private void tick(long series) {
    if (series != ticks) {
      return; // a faster series has replaced it
    }
    schedule(follows ? TICK_MILLIS : IDLE_TICK_MILLIS, () -> tick(series));
    long sinceNanos = thread.nanoTime() - tickNanos;
    tickNanos += sinceNanos;
    Reign current = currentReign();
    if (current != null) {
      current.tick(sinceNanos > PAUSE_NANOS ? sinceNanos : 0);
      states = current.states();
    }
  }

  void execute(Runnable task) {
    thread.execute(guarded(task));
  }

  void schedule(long millis, Runnable task) {
    thread.schedule(Duration.ofMillis(millis), guarded(task));
  }

  private Runnable guarded(Runnable task) {
    return () -> {
      try {
        task.run();
      } catch (StoreException | BrokerException e) {
        log.atWarn()
            .addKeyValue("shard", shard.number())
            .addKeyValue("why", e.getMessage())
            .log("groups cannot be served; starting over");
        resign(String.valueOf(e.getMessage()));
      } catch (RuntimeException e) {
        resign("it failed unexpectedly");
        throw e;
      }
    };
  }

  private BrokerException notLeading() {
    return Refusals.noLeader(shard.number(), "the node that was asked does not lead it");
  }

  private final class WorkerLink implements Link {
    private final AttachedWorker worker;

    // Only touched on the thread. Null if the worker was refused.
    private @Nullable GroupQueue queue;

    WorkerLink(Attach attach, AttachedWorker worker) {
      this.worker = worker;
      execute(() -> attach(attach));
    }

    private void attach(Attach attach) {
      Reign current = currentReign();
      if (current == null) {
        worker.close(notLeading());
        return;
      }
      try {
        queue = current.queue(current.group(attach.getWorker().getGroup(), attach.getGroupId()));
        queue.attach(worker, attach.getWorker().getHeldList());
      } catch (BrokerException refusal) {
        worker.close(refusal);
      }
    }

    @Override
    public void send(DispatchRequest request) {
      execute(
          () -> {
            if (queue != null) {
              queue.receive(worker, request);
            }
          });
    }

    @Override
    public void close() {
      execute(() -> worker.close(null));
    }
  }
}

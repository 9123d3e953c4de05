package org.raftbroker.engine.queue.dispatch;

import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Group;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchRequest;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.proto.peer.GroupState;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.storage.GroupChanges.Wakeup;
import org.raftbroker.storage.StoreException;
import org.raftbroker.time.BackgroundTask;
import org.raftbroker.time.Scheduler;

/**
 * Serves the groups of one shard while this node leads it. One thread owns all its state, and reads
 * the store. Public methods are for any thread and never block.
 */
public final class Dispatcher {
  /** A term should begin soon after the election, because its wait for workers starts then. */
  private static final Duration LEADERSHIP_PERIOD = Duration.ofMillis(500);

  private final ReplicatedShard shard;
  private final InstantSource clock;
  private final long heapBytes;
  private final NodeResources resources;
  private final BacklogAges ages;
  private final Scheduler reads;
  private final Scheduler thread;

  // Those of the current or last term. Only written on the thread.
  private volatile @Nullable GroupQueues queues;

  /**
   * Starts nothing yet.
   *
   * @param clock the time of the cluster, for delays
   * @param scheduler for long reads, and the parent of its own thread
   * @param heapBytes about how much the subjects and leases of all groups take in all shards
   */
  Dispatcher(
      ReplicatedShard shard,
      InstantSource clock,
      Scheduler scheduler,
      long heapBytes,
      NodeResources resources) {
    this.resources = resources;
    this.shard = shard;
    this.clock = clock;
    this.heapBytes = heapBytes;
    this.ages = new BacklogAges(shard, clock, scheduler);
    this.reads = scheduler;
    this.thread = scheduler.fork("dispatch-" + shard.number(), 1);
  }

  void start() {
    BackgroundTask task = thread.tasks().register("dispatch", shard.number());
    thread.every(Duration.ZERO, LEADERSHIP_PERIOD, () -> task.run(this::current));
    ages.start();
  }

  /** Ends all links, and then the thread. */
  void close() {
    thread.execute(
        () -> {
          if (queues != null) {
            queues.term.end("this node is stopping");
          }
          thread.close();
        });
  }

  /** Ends the term now if the shard was split, so that its workers find the new one. */
  void checkTerm() {
    thread.execute(this::current);
  }

  /** Reports what a log entry has published or removed. */
  void onApplied(List<Wakeup> wakeups) {
    GroupQueues served = queues;
    if (served != null) {
      served.onApplied(wakeups);
    }
  }

  /**
   * Connects a worker. Its link ends with a refusal if this node does not lead, or stops leading.
   */
  public Link attach(Attach attach, Consumer<DispatchResponse> frames) {
    WorkerLink link = new WorkerLink(new AttachedWorker(attach, frames, thread.nanoTime()));
    whileLeading(attach.getModulus(), served -> link.attach(served, attach), link.worker::close);
    return link;
  }

  /**
   * Responds with everything that was acknowledged before the call; a refusal is a normal response.
   */
  public CompletableFuture<GroupResponse> ask(GroupRequest request) {
    CompletableFuture<GroupResponse> response = new CompletableFuture<>();
    whileLeading(
        request.getModulus(),
        served -> new GroupRequests(served, ages, reads).handle(request, response),
        response::completeExceptionally);
    return response.exceptionally(
        failure ->
            GroupResponse.newBuilder()
                .setRefusal(BrokerException.of(failure, Reason.REPLICA_UNAVAILABLE).toProto())
                .build());
  }

  /** Returns the groups as of the last tick; none unless this node leads. */
  public List<GroupState> states() {
    GroupQueues served = queues;
    Map<String, GroupState> inMemory = served == null ? Map.of() : served.states();
    try {
      return (shard.leads() ? shard.reader().groups("", Integer.MAX_VALUE) : List.<Group>of())
          .stream()
              .map(
                  group ->
                      inMemory
                          .getOrDefault(group.name(), GroupState.getDefaultInstance())
                          .toBuilder()
                          .setGroup(group.toProto())
                          .setOldest(ages.last(group))
                          .build())
              .toList();
    } catch (StoreException e) {
      return List.of(); // the replica has just stopped, and has reported why
    }
  }

  /**
   * @param modulus of the subjects that the caller expects here; 0 if any will do
   */
  private void whileLeading(
      int modulus, Consumer<GroupQueues> task, Consumer<BrokerException> refuse) {
    thread.execute(
        () -> {
          GroupQueues served = current();
          if (served == null) {
            refuse.accept(
                Refusals.noLeader(shard.number(), "the node that was asked does not lead it"));
          } else if (modulus != 0 && modulus != served.term.range.modulus()) {
            refuse.accept(Refusals.noLeader(shard.number(), "it has just been split"));
          } else {
            served.term.run(() -> task.accept(served));
          }
        });
  }

  /**
   * Returns the queues of the current term, and begins it if necessary; null unless this node
   * leads.
   */
  private @Nullable GroupQueues current() {
    GroupQueues last = queues;
    if (last != null && last.term.continues()) {
      return last;
    }
    if (last != null && last.term.isProposing()) {
      return null;
    }
    LeaderTerm term = LeaderTerm.begin(shard, clock, thread);
    GroupQueues next = null;
    if (term != null) {
      next = new GroupQueues(term, ages, heapBytes / term.range.modulus(), resources, reads);
      term.onEnd(next::close);
    }
    queues = next;
    return next;
  }

  private final class WorkerLink implements Link {
    final AttachedWorker worker;

    // Only touched on the thread. Drops the requests of a worker that was refused.
    private Consumer<DispatchRequest> receiver = request -> {};

    WorkerLink(AttachedWorker worker) {
      this.worker = worker;
    }

    void attach(GroupQueues served, Attach attach) {
      try {
        GroupQueue queue =
            served.queue(served.group(attach.getWorker().getGroup(), attach.getGroupId()));
        receiver = request -> served.term.run(() -> queue.receive(worker, request));
        queue.attach(worker, attach.getWorker().getHeldList());
      } catch (BrokerException refusal) {
        worker.close(refusal);
      }
    }

    @Override
    public void send(DispatchRequest request) {
      thread.execute(() -> receiver.accept(request));
    }

    @Override
    public void close() {
      thread.execute(() -> worker.close(null));
    }
  }
}

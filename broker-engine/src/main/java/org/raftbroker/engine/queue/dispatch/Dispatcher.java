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
 * the store. Public methods are thread-safe and never block.
 */
public final class Dispatcher {
  /**
   * The interval between leadership checks. It is short, because the workers' reconnect timeout
   * starts only when the new term is detected.
   */
  private static final Duration LEADERSHIP_PERIOD = Duration.ofMillis(500);

  private final ReplicatedShard shard;
  private final InstantSource clock;
  private final long heapBytes;
  private final NodeResources resources;
  private final BacklogAges ages;
  private final Scheduler reads;
  private final Scheduler thread;

  // The queues of the current or last term. Written only on the dispatcher's thread.
  private volatile @Nullable GroupQueues queues;

  /**
   * Creates the dispatcher without starting it.
   *
   * @param clock the cluster clock, used for delays
   * @param scheduler the scheduler that runs long reads and creates the dispatcher's thread
   * @param heapBytes the approximate heap budget for the subjects and leases of all groups in all
   *     shards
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

  /** Closes all links, and then stops the thread. */
  void close() {
    thread.execute(() -> {
      if (queues != null) {
        queues.term.end("this node is stopping");
      }
      thread.close();
    });
  }

  /** Ends the term now if the shard was split, so that its workers find the new shard. */
  void checkTerm() {
    thread.execute(this::current);
  }

  /** Notifies the dispatcher that a log entry has published or removed messages. */
  void onApplied(List<Wakeup> wakeups) {
    GroupQueues served = queues;
    if (served != null) {
      served.onApplied(wakeups);
    }
  }

  /**
   * Connects a worker. Its link ends with an error if this node is not the leader, or loses
   * leadership.
   */
  public Link attach(Attach attach, Consumer<DispatchResponse> frames) {
    WorkerLink link = new WorkerLink(new AttachedWorker(attach, frames, thread.nanoTime()));
    whileLeading(attach.getModulus(), served -> link.attach(served, attach), link.worker::close);
    return link;
  }

  /**
   * Handles a request. The response reflects everything acknowledged before the call. Errors are
   * returned in the response.
   */
  public CompletableFuture<GroupResponse> ask(GroupRequest request) {
    CompletableFuture<GroupResponse> response = new CompletableFuture<>();
    whileLeading(
        request.getModulus(),
        served -> new GroupRequests(served, ages, reads).handle(request, response),
        response::completeExceptionally);
    return response.exceptionally(failure ->
        GroupResponse.newBuilder()
            .setRefusal(BrokerException.of(failure, Reason.REPLICA_UNAVAILABLE).toProto())
            .build());
  }

  /**
   * Returns the group states as of the last tick, or an empty list if this node is not the leader.
   */
  public List<GroupState> states() {
    GroupQueues served = queues;
    Map<String, GroupState> inMemory = served == null ? Map.of() : served.states();
    try {
      return (shard.status().leads()
              ? shard.reader().groups("", Integer.MAX_VALUE)
              : List.<Group>of())
          .stream()
              .map(group ->
                  inMemory.getOrDefault(group.name(), GroupState.getDefaultInstance()).toBuilder()
                      .setGroup(group.toProto())
                      .setOldest(ages.last(group))
                      .setCounts(ages.counts(group))
                      .build())
              .toList();
    } catch (StoreException e) {
      return List.of(); // the replica just stopped, and has reported the reason
    }
  }

  /**
   * @param modulus the hash range modulus that the caller expects, or 0 to accept any
   */
  private void whileLeading(
      int modulus, Consumer<GroupQueues> task, Consumer<BrokerException> reject) {
    thread.execute(() -> {
      GroupQueues served = current();
      if (served == null) {
        reject.accept(GroupErrors.noLeader(shard.number(), "the contacted node is not the leader"));
      } else if (modulus != 0 && modulus != served.term.range.modulus()) {
        reject.accept(GroupErrors.noLeader(shard.number(), "it has just been split"));
      } else {
        served.term.run(() -> task.accept(served));
      }
    });
  }

  /**
   * Returns the queues of the current term, starting the term if necessary, or null if this node is
   * not the leader.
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

    // Handles the worker's requests, or discards them if the worker was rejected. Confined to the
    // dispatcher's thread.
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
      } catch (BrokerException rejection) {
        worker.close(rejection);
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

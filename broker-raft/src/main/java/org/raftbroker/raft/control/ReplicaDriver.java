package org.raftbroker.raft.control;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.replica.ObservedReplica;
import org.raftbroker.cluster.replica.RaftMembership;
import org.raftbroker.cluster.replica.ReplicaAction;
import org.raftbroker.cluster.replica.ReplicaAction.Blocked;
import org.raftbroker.cluster.replica.ReplicaAction.CatchUp;
import org.raftbroker.cluster.replica.ReplicaAction.Join;
import org.raftbroker.cluster.replica.ReplicaAction.Local;
import org.raftbroker.cluster.replica.ReplicaAction.RetainVoters;
import org.raftbroker.cluster.replica.ReplicaAction.TransferLeadership;
import org.raftbroker.cluster.replica.ReplicaController;
import org.raftbroker.cluster.replica.ReplicaController.Observation;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.time.BackgroundTask;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Executes the decisions of a {@link ReplicaController}. One thread calls {@link #reconcile}, which
 * does not block; the actions run on an executor, one at a time.
 */
public final class ReplicaDriver {
  private static final Logger log = LoggerFactory.getLogger(ReplicaDriver.class);

  /** How long each attempt waits for a learner to apply the remaining committed entries. */
  private static final Duration CATCH_UP_TIMEOUT = Duration.ofSeconds(2);

  /** Enough to add a replica in one round. */
  private static final int MAX_ACTIONS_PER_ROUND = 8;

  private final String selfId;
  private final ControlledReplica replica;
  private final Voters voters;
  private final ReplicaController controller;
  private final Supplier<@Nullable ClusterMap> map;
  private final BackgroundTask task;
  private final AtomicBoolean isRunning = new AtomicBoolean();

  /** Creates the driver. {@code map} supplies null while the cluster map is unknown. */
  public ReplicaDriver(
      String selfId,
      ControlledReplica replica,
      Voters voters,
      Supplier<@Nullable ClusterMap> map,
      BackgroundTask task,
      LongSupplier nanoClock) {
    this.selfId = selfId;
    this.replica = replica;
    this.controller = new ReplicaController(selfId, nanoClock);
    this.voters = voters;
    this.map = map;
    this.task = task;
  }

  /** Starts a reconciliation round, unless a round is in progress. */
  public void reconcile(Executor executor) {
    if (isRunning.compareAndSet(false, true)) {
      executor.execute(() -> {
        task.run(this::runRound);
        isRunning.set(false);
      });
    }
  }

  private void runRound() throws IOException, TimeoutException {
    String lastError = "";
    try {
      boolean continues = true;
      for (int done = 0; continues && done < MAX_ACTIONS_PER_ROUND; done++) {
        continues =
            execute(controller.decide(observe())) && !Thread.currentThread().isInterrupted();
      }
    } catch (IOException e) {
      if (!replica.state().isRebuilding()) {
        throw e;
      }
      // A join request times out repeatedly while a large replica is being copied.
      lastError = " (" + e.getMessage() + ")";
    }
    try {
      ObservedReplica after = replica.observe();
      controller.checkProgress(after, placement(after));
    } catch (TimeoutException e) {
      throw new TimeoutException(e.getMessage() + lastError);
    }
  }

  private Observation observe() {
    ObservedReplica local = replica.observe();
    List<String> placement = placement(local);
    RaftMembership group = controller.needsGroup(local, placement) ? voters.describeStable() : null;
    OptionalLong copyBytes =
        group != null && ReplicaController.needsCopySize(local)
            ? voters.replicaBytes(group.leaderId())
            : OptionalLong.empty();
    return new Observation(local, placement, group, copyBytes);
  }

  /** Executes an action, and returns whether the next action can follow immediately. */
  private boolean execute(ReplicaAction action) throws IOException {
    switch (action) {
      case Local local -> {
        ReplicaState before = replica.state();
        replica.execute(local);
        return local == Local.START_LEARNER || replica.state() != before;
      }
      case Join join -> {
        voters.add(join.group(), selfId);
        return true;
      }
      case RetainVoters retain -> {
        voters.retain(retain.group(), retain.voters());
        log.atInfo()
            .addKeyValue("shard", replica.number())
            .addKeyValue("before", retain.group().voters())
            .addKeyValue("voters", retain.voters())
            .log("replicas removed");
        return true;
      }
      case CatchUp catchUp -> replica.promoteAt(catchUp.index(), CATCH_UP_TIMEOUT);
      case TransferLeadership transfer -> replica.transferLeadership(transfer.memberId()).join();
      case Blocked _ -> {}
    }
    return false;
  }

  private List<String> placement(ObservedReplica observed) {
    ClusterMap known = map.get();
    return known == null ? List.of() : known.safePlacement(replica.number(), observed.voterIds());
  }
}

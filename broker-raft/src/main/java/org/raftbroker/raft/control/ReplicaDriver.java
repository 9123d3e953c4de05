package org.raftbroker.raft.control;

import java.io.IOException;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.raftbroker.cluster.replica.ReplicaAction;
import org.raftbroker.cluster.replica.ReplicaAction.CatchUp;
import org.raftbroker.cluster.replica.ReplicaAction.Join;
import org.raftbroker.cluster.replica.ReplicaAction.Local;
import org.raftbroker.cluster.replica.ReplicaAction.RetainVoters;
import org.raftbroker.cluster.replica.ReplicaAction.TransferLeadership;
import org.raftbroker.cluster.replica.ReplicaController;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.raft.replica.Quarantine.Step;
import org.raftbroker.time.BackgroundTask;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Executes the decisions of a {@link ReplicaController}. One thread calls {@link #reconcile}, which
 * does not block; the actions run on an executor, one at a time.
 */
final class ReplicaDriver {
  private static final Logger log = LoggerFactory.getLogger(ReplicaDriver.class);

  /** How long each attempt waits for a learner to apply the remaining committed entries. */
  private static final long CATCH_UP_MILLIS = 2_000;

  /** Enough to add a replica in one round. */
  private static final int MAX_ACTIONS_PER_ROUND = 8;

  private final String selfId;
  private final ManagedReplica replica;
  private final ReplicaController controller;
  private final Supplier<List<String>> placement;
  private final BackgroundTask task;
  private final AtomicBoolean isRunning = new AtomicBoolean();

  ReplicaDriver(
      String selfId,
      ManagedReplica replica,
      Supplier<List<String>> placement,
      BackgroundTask task) {
    this.selfId = selfId;
    this.replica = replica;
    this.controller = new ReplicaController(selfId, replica, System::nanoTime);
    this.placement = placement;
    this.task = task;
  }

  /** Starts a reconciliation round, unless a round is in progress. */
  void reconcile(Executor executor) {
    if (isRunning.compareAndSet(false, true)) {
      executor.execute(
          () -> {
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
            execute(controller.decide(placement.get())) && !Thread.currentThread().isInterrupted();
      }
    } catch (IOException e) {
      if (!replica.isLearner()) {
        throw e;
      }
      // A join request times out repeatedly while a large replica is being copied.
      lastError = " (" + e.getMessage() + ")";
    }
    try {
      controller.checkProgress(placement.get());
    } catch (TimeoutException e) {
      throw new TimeoutException(e.getMessage() + lastError);
    }
  }

  /** Executes an action, and returns whether the next action can follow immediately. */
  private boolean execute(ReplicaAction action) throws IOException {
    if (action instanceof Local local) {
      ReplicaState before = replica.state();
      executeLocal(local);
      return local == Local.START_LEARNER || replica.state() != before;
    } else if (action instanceof Join join) {
      replica.voters.add(join.group(), selfId);
      return true;
    } else if (action instanceof RetainVoters retain) {
      replica.voters.retain(retain.group(), retain.voters());
      log.atInfo()
          .addKeyValue("shard", replica.number)
          .addKeyValue("before", retain.group().voters())
          .addKeyValue("voters", retain.voters())
          .log("replicas removed");
      return true;
    } else if (action instanceof CatchUp catchUp
        && replica.awaitApplied(catchUp.index(), CATCH_UP_MILLIS)) {
      replica.promote();
    } else if (action instanceof TransferLeadership transfer) {
      replica.transferLeadership(transfer.memberId()).join();
    }
    return false;
  }

  private void executeLocal(Local action) throws IOException {
    switch (action) {
      case WAIT -> {}
      case CREATE -> replica.create();
      case START_OVER -> replica.advanceTo(Step.FOUND);
      case DEMOTE -> replica.advanceTo(Step.LEFT);
      case DISCARD_FILES -> replica.discardFiles();
      case START_LEARNER -> replica.startLearner();
      case RESTART -> replica.restart();
      case DELETE -> replica.delete();
      case STEP_DOWN -> replica.raft.stepDown();
    }
  }
}

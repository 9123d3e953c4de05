package org.raftbroker.raft.control;

import java.io.IOException;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.replica.ReplicaState;
import org.raftbroker.message.Failures;
import org.raftbroker.raft.replica.Quarantine;
import org.raftbroker.raft.replica.Quarantine.Mark;
import org.raftbroker.raft.replica.Quarantine.Step;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * A replica's {@link ReplicaState} and its transitions. The states of a rebuild are written to the
 * {@link Quarantine} marker before they take effect, so they survive a crash.
 *
 * <p>Thread-safe. Only the methods that throw {@link IOException} may block.
 */
final class ReplicaLifecycle {
  private static final Logger log = LoggerFactory.getLogger(ReplicaLifecycle.class);

  private final int shard;
  private final Quarantine quarantine;
  private final AtomicReference<Status> status = new AtomicReference<>(Status.ABSENT);

  // The marker's content, or null if there is no marker. Written under the lock.
  private volatile @Nullable Mark mark;

  /**
   * @param awaitsCopy whether the replica needs a full copy before it can serve. A corrupt replica
   *     does not, as long as it runs on its old log
   * @param problem why the replica is out of service, or null
   */
  record Status(ReplicaState state, boolean awaitsCopy, @Nullable String problem) {
    static final Status ABSENT = new Status(ReplicaState.ABSENT, false, null);

    /** Keeps only the first problem, because later problems are its consequences. */
    Status failed(String why) {
      return new Status(
          state.isRebuilding() ? state : ReplicaState.FAILED,
          awaitsCopy,
          problem == null ? why : problem);
    }

    Status voting() {
      return new Status(problem == null ? ReplicaState.VOTER : ReplicaState.FAILED, false, problem);
    }
  }

  ReplicaLifecycle(int shard, Quarantine quarantine) {
    this.shard = shard;
    this.quarantine = quarantine;
  }

  Status status() {
    return Objects.requireNonNull(status.get());
  }

  /** Resumes the rebuild that the marker records. Returns false if there is no marker. */
  synchronized boolean resumeRebuild() throws IOException {
    Mark found = quarantine.mark();
    if (found != null) {
      enter(found, true);
      Optional.ofNullable(rebuildReason()).ifPresent(why -> fail(why, null));
    }
    return found != null;
  }

  /** Records that the replica starts from its own files. */
  void startVoter() {
    status.updateAndGet(was -> was.state.isRebuilding() ? was : was.voting());
  }

  /** Clears the problem, before an empty or partly copied replica starts. */
  void startLearner() {
    status.updateAndGet(was -> new Status(was.state, true, null));
  }

  /** Clears the problem of a stopped replica, before it restarts. */
  void reset() {
    status.updateAndGet(was -> was.state.isRebuilding() ? was : Status.ABSENT);
  }

  /** Takes the replica out of service, and logs the first problem. */
  void fail(String what, @Nullable Throwable cause) {
    String problem = what + (cause == null ? "" : ": " + Failures.rootMessage(cause));
    if (status.getAndUpdate(was -> was.failed(problem)).problem == null) {
      // A stopping node interrupts the threads that are starting its replicas.
      log.atLevel(Thread.currentThread().isInterrupted() ? Level.INFO : Level.ERROR)
          .setCause(cause)
          .addKeyValue("shard", shard)
          .addKeyValue("problem", problem)
          .log("replica taken out of service; its files are preserved");
    }
  }

  /** Starts the rebuild of a replica that has failed because its files are corrupt. */
  synchronized void quarantine() throws IOException {
    Mark before = mark;
    // The data sent to a learner can also be corrupt, in which case the catch-up starts over.
    if (before == null || before.step() == Step.REJOINING) {
      write(
          new Mark(Step.FOUND, String.valueOf(status().problem), before != null && before.isNew()),
          false);
    }
  }

  /** Starts adding a new, empty replica. */
  synchronized void create() throws IOException {
    write(new Mark(Step.FOUND, "it is new here", true), true);
    log.atInfo().addKeyValue("shard", shard).log("adding a new replica on this node");
  }

  /** Records the progress of a rebuild. */
  synchronized void advanceTo(Step step) throws IOException {
    Mark before = Objects.requireNonNull(mark, "the replica is not being rebuilt");
    write(new Mark(step, before.why(), before.isNew()), false);
    log.atInfo()
        .addKeyValue("shard", shard)
        .addKeyValue("step", step)
        .log("replica is joining its group");
  }

  /** Ends a rebuild. Returns false if corruption was found during the catch-up. */
  synchronized boolean promote() throws IOException {
    if (status().state != ReplicaState.LEARNER) {
      return false;
    }
    lift();
    status.updateAndGet(Status::voting);
    log.atInfo().addKeyValue("shard", shard).log("replica has caught up and is a voter");
    return true;
  }

  /** Writes a marker, so that files left by a crash are not mistaken for a corrupt replica. */
  synchronized void beginDeletion() throws IOException {
    write(new Mark(Step.REJOINING, "it is not wanted here", true), true);
  }

  synchronized void endDeletion() throws IOException {
    lift();
    status.set(Status.ABSENT);
    log.atInfo().addKeyValue("shard", shard).log("replica deleted; other nodes host the shard");
  }

  /** Returns why a corrupt replica is being rebuilt, or null if it is intact or new. */
  @Nullable String rebuildReason() {
    Mark current = mark;
    return current == null || current.isNew()
        ? null
        : String.format(
            "shard %s is being rebuilt from other nodes because it was corrupt: %s",
            shard, current.why());
  }

  private void write(Mark next, boolean awaitsCopy) throws IOException {
    quarantine.set(next);
    enter(next, awaitsCopy);
  }

  private void enter(Mark next, boolean awaitsCopy) {
    ReplicaState state =
        switch (next.step()) {
          case FOUND -> ReplicaState.QUARANTINED;
          case LEFT -> ReplicaState.DEMOTED;
          case REJOINING -> ReplicaState.LEARNER;
        };
    mark = next;
    status.updateAndGet(was -> new Status(state, awaitsCopy || was.awaitsCopy, was.problem));
  }

  private void lift() throws IOException {
    quarantine.lift();
    mark = null;
  }
}

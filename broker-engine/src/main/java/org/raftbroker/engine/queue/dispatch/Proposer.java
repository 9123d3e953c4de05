package org.raftbroker.engine.queue.dispatch;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.group.StepResult;
import org.raftbroker.raft.command.Command.AdvanceGroup;

/**
 * Collects the cursor updates (steps) of one group, and proposes them to the log together and in
 * order. Confined to the dispatcher's thread.
 */
final class Proposer {
  /**
   * Maximum command size, which is half the default log entry size. A dead letter with a larger
   * body is proposed alone.
   */
  private static final int MAX_COMMAND_BYTES = 512 * 1024;

  /**
   * Maximum size of uncommitted cursor updates. Dispatch pauses above this limit, because skips and
   * fast workers could otherwise produce updates faster than the log commits them.
   */
  private static final long MAX_UNCOMMITTED_BYTES = 4 << 20;

  /**
   * The number of in-flight messages at which a group counts as busy. Below it, waiting to batch
   * settlements costs more time than it saves.
   */
  private static final int BUSY_MESSAGES = 100;

  private static final Duration LINGER = Duration.ofMillis(5);

  /** Heap usage of a cursor update and its callbacks, excluding its content. */
  private static final long STEP_BYTES = 256;

  private final LeaderTerm term;
  private final MemoryBudget.Account payloads;
  private final Group group;

  private List<Step> steps = new ArrayList<>();
  private List<Consumer<StepResult>> callbacks = new ArrayList<>();
  // The actions that wait for the command with the newest update.
  private List<Runnable> afterNewest = new ArrayList<>();
  private int bytes;
  private long uncommittedBytes;
  private boolean isUrgent;
  private boolean hasTimer;

  Proposer(LeaderTerm term, Group group, MemoryBudget.Account payloads) {
    this.payloads = payloads;
    this.term = term;
    this.group = group;
  }

  /** Queues a cursor update. {@code committed} receives its result, unless the term ends first. */
  void add(Step step, Consumer<StepResult> committed) {
    int estimatedBytes = step.estimatedBytes();
    if (bytes + estimatedBytes > MAX_COMMAND_BYTES) {
      flush();
    }
    if (steps.isEmpty()) {
      afterNewest = new ArrayList<>();
    }
    steps.add(step);
    callbacks.add(committed);
    bytes += estimatedBytes;
    uncommittedBytes += estimatedBytes;
    payloads.add(estimatedBytes + STEP_BYTES);
  }

  /** Runs an action once all earlier updates are committed, unless the term ends first. */
  void afterCommit(Runnable action) {
    if (isIdle()) {
      action.run();
    } else {
      afterNewest.add(action);
    }
  }

  /** Makes the next {@link #flushIfDue} propose the pending cursor updates. */
  void expedite() {
    isUrgent = true;
  }

  /**
   * Proposes the pending cursor updates if they are due. Updates are batched, because a log entry
   * costs far more than an update. Updates are deferred as long as the ready subjects outnumber the
   * subjects that a commit would unblock. In a busy group, updates are also deferred briefly to
   * collect more settlements.
   *
   * @param ready the number of subjects waiting for a worker
   * @param inFlight the number of messages held by workers
   */
  @SuppressWarnings("ReferenceEquality") // a later list can equal this one
  void flushIfDue(int ready, int inFlight) {
    int count = steps.size();
    if (isUrgent || count >= ready + (inFlight >= BUSY_MESSAGES ? inFlight : 0)) {
      flush();
    } else if (count > 0 && count >= ready && !hasTimer) {
      hasTimer = true;
      List<Step> waiting = steps;
      term.later(
          LINGER,
          () -> {
            if (steps == waiting) {
              flush();
            }
          });
    }
  }

  void flush() {
    isUrgent = false;
    hasTimer = false;
    if (steps.isEmpty()) {
      return;
    }
    List<Consumer<StepResult>> waiting = callbacks;
    List<Step> proposed = steps;
    List<Runnable> after = afterNewest;
    int proposedBytes = bytes;
    term.propose(
        new AdvanceGroup(group.name(), group.epoch(), steps),
        outcome -> {
          uncommittedBytes -= proposedBytes;
          payloads.add(-proposedBytes - STEP_BYTES * proposed.size());
          for (int i = 0; i < waiting.size(); i++) {
            waiting.get(i).accept(StepResult.decode(proposed.get(i), outcome.id(i)));
          }
          after.forEach(Runnable::run);
          after.clear();
        });
    steps = new ArrayList<>();
    callbacks = new ArrayList<>();
    bytes = 0;
  }

  boolean isFull() {
    return uncommittedBytes >= MAX_UNCOMMITTED_BYTES;
  }

  boolean isIdle() {
    return uncommittedBytes == 0;
  }
}

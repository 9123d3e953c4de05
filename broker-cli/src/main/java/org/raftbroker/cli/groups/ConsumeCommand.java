package org.raftbroker.cli.groups;

import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.CommandContext;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.Delivery;
import org.raftbroker.client.Worker;
import org.raftbroker.client.WorkerListener;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.LeasedMessage;
import org.raftbroker.proto.Settlement;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ParentCommand;

/** Consumes from a group, one message at a time. Output is printed on the worker's threads. */
@Command(
    name = "consume",
    description = {
      "Consumes messages from a group, and acknowledges each message after printing it.",
      "In text output, each line contains the subject, a tab and the body. Runs until"
          + " --count or Ctrl-C; unprinted messages are released to the group."
    })
public final class ConsumeCommand implements Callable<Integer>, WorkerListener {
  /** How long the worker must be idle before the command prints why it is idle. */
  private static final Duration IDLE_AFTER = Duration.ofSeconds(1);

  @ParentCommand CommandContext parent;

  @Parameters(paramLabel = "GROUP", description = "The group's name; see 'groups create'.")
  String group;

  @Option(
      names = "--count",
      paramLabel = "N",
      description = "Exit after N messages. Default: no limit.")
  long count = Long.MAX_VALUE;

  @Option(
      names = "--with-ids",
      description = "In text output, print the ID and a tab before each body.")
  boolean withIds;

  @Option(names = "--raw", description = "In text output, write only the raw message bodies.")
  boolean raw;

  @Option(
      names = {"-q", "--quiet"},
      description = "Do not report on standard error why no messages are arriving.")
  boolean quiet;

  // Completes with the worker. A future is needed because the first message may arrive before the
  // client returns the worker.
  private final CompletableFuture<Worker> started = new CompletableFuture<>();
  private final AtomicLong printed = new AtomicLong();
  private volatile long busyAtNanos;
  private volatile String lastNote = "";
  private volatile boolean rejected;

  @Override
  public Integer call() throws InterruptedException {
    if (count < 1) {
      throw Failure.usage("--count is " + count + "; the minimum is 1");
    }
    // After Ctrl-C, the worker's shutdown hook keeps the process alive until the worker has
    // drained.
    WorkerOptions options =
        WorkerOptions.of(group).withDrainTimeout(parent.timeout).listenedToBy(this);
    try (Worker worker = parent.servers().client().consume(options, this::print)) {
      busyAtNanos = System.nanoTime();
      started.complete(worker);
      worker.await();
    }
    return rejected ? ExitCode.REJECTED : ExitCode.OK;
  }

  private void print(Delivery delivery) throws Exception {
    Worker worker = started.get();
    if (parent.json()) {
      parent.terminal.line(
          Json.line(
              LeasedMessage.newBuilder()
                  .setLease(delivery.lease())
                  .setMessage(delivery.message())
                  .setLastFailure(delivery.lastFailure())
                  .build()));
    } else {
      parent.print(delivery.message(), raw, !raw, withIds);
    }
    if (!parent.terminal.flush()) {
      delivery.release(Duration.ZERO);
      worker.drain();
    } else if (printed.incrementAndGet() == count) {
      worker.drain();
    }
    busyAtNanos = System.nanoTime();
  }

  @Override
  public void settled(
      Settlement settlement, @Nullable BrokerClientException rejection, boolean repeated) {
    if (rejection == null || settlement.getAction() != Settlement.Action.ACK) {
      return;
    }
    String message =
        "message %s of %s was printed, and may be delivered again"
            .formatted(settlement.getLease().getId(), settlement.getLease().getSubject());
    if (repeated) {
      // Print a note instead of failing, because the first acknowledgement may have taken effect.
      parent.terminal.note("the connection was lost; " + message);
    } else {
      rejected = true;
      parent.terminal.note(Failure.of(rejection).line() + "; " + message);
    }
  }

  @Override
  public void warned(String warning) {
    parent.terminal.note(warning);
  }

  /** Reports why the worker is idle, and repeats the report only if the reason changes. */
  @Override
  public void status(GroupStatus status) {
    String why = why(status.getIdleBecause());
    boolean idle = started.isDone() && System.nanoTime() - busyAtNanos >= IDLE_AFTER.toNanos();
    if (idle && !quiet && why != null && !why.equals(lastNote)) {
      lastNote = why;
      parent.terminal.note("waiting: " + why);
    }
  }

  private @Nullable String why(GroupStatus.Idle idle) {
    return switch (idle) {
      case NOTHING_NEW -> "every message of " + group + " is settled";
      case SUBJECTS_STOPPED ->
          "dead letters have stopped subjects; see 'brokerctl dead-letters list " + group + "'";
      case WAITING -> "messages are waiting for a retry or a delayed delivery";
      case SUBJECTS_BUSY -> "other workers hold all subjects that have messages";
      case SEARCHING -> "a leader is still scanning the subjects for messages";
      case NEW_LEADER -> "a new leader waits up to 10 s for the other workers";
      case PAUSED -> group + " is paused; see 'brokerctl groups resume " + group + "'";
      case NO_QUORUM -> "a shard has no leader; see 'brokerctl cluster'";
      case WORKER_BUSY, IDLE_UNSPECIFIED, UNRECOGNIZED -> null;
    };
  }
}

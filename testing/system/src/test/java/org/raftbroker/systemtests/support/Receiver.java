package org.raftbroker.systemtests.support;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.Status;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.function.Predicate;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.LeasedMessage;
import org.raftbroker.proto.SettleRequest;
import org.raftbroker.proto.SettleResult;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.admin.CreateGroupRequest;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.cluster.NodeClient;

/** A worker that uses only {@code Receive} and {@code Settle}, as curl would. */
public final class Receiver implements AutoCloseable {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  private final String group;
  private final Inbox<ConsumeResponse> frames;
  private final Queue<LeasedMessage> arrived = new ArrayDeque<>();

  public Receiver(NodeClient node, String group, int concurrency) {
    this.group = group;
    this.frames =
        Inbox.open(
            node,
            BrokerGrpc.getReceiveMethod(),
            Worker.newBuilder()
                .setGroup(group)
                .setName("taker")
                .setConcurrency(concurrency)
                .build());
  }

  public static GroupDescription create(
      NodeClient node, String group, GroupSettings.Builder settings) {
    return node.admin(TIMEOUT)
        .createGroup(CreateGroupRequest.newBuilder().setName(group).setSettings(settings).build());
  }

  public LeasedMessage next() throws InterruptedException {
    if (arrived.isEmpty()) {
      readUntil(frame -> frame.getBatchesCount() > 0);
    }
    return arrived.remove();
  }

  /** Waits for a status with this reason, and requires that no message arrives before it. */
  public void awaitIdle(GroupStatus.Idle reason) throws InterruptedException {
    readUntil(frame -> frame.getStatus().getIdleBecause() == reason);
    assertThat(arrived).isEmpty();
  }

  private void readUntil(Predicate<ConsumeResponse> wanted) throws InterruptedException {
    long deadlineNanos = System.nanoTime() + TIMEOUT.toNanos();
    ConsumeResponse frame;
    do {
      frame = frames.take();
      frame.getBatchesList().forEach(batch -> arrived.addAll(batch.getMessagesList()));
      assertThat(deadlineNanos - System.nanoTime())
          .as("time left; the last frame is %s", frame)
          .isPositive();
    } while (!wanted.test(frame));
  }

  /** Returns the error reason; empty if the settlement took effect. */
  public String settle(NodeClient node, LeasedMessage message, Settlement.Action action) {
    SettleResult result =
        node.broker(TIMEOUT)
            .settle(
                SettleRequest.newBuilder()
                    .setGroup(group)
                    .addSettlements(
                        Settlement.newBuilder()
                            .setLease(message.getLease())
                            .setAction(action)
                            .setReason("because"))
                    .build())
            .getResults(0);
    return Rejection.of(result.getError(), Status.OK).reason();
  }

  @Override
  public void close() {
    frames.close();
  }
}

package org.raftbroker.client;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.ConnectivityState;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(30)
class NodesTest {
  private static final String GONE = "127.0.0.1:1";

  private static Nodes nodes(String... addresses) {
    return new Nodes(
        List.of(addresses),
        address ->
            new Connection(
                () -> Grpc.newChannelBuilder(address, InsecureChannelCredentials.create()).build(),
                false),
        event -> {});
  }

  @Test
  void onlyPublishesGoToTheLeader() throws IOException, InterruptedException {
    try (FailingNode leader = FailingNode.serving();
        Nodes nodes = nodes(GONE, leader.address())) {
      await(nodes, leader.address(), ConnectivityState.READY);

      assertThat(nodes.follow(leader.address())).isTrue();
      assertThat(nodes.toPublishAt()).isEqualTo(leader.address());
      assertThat(nodes.current()).isEqualTo(GONE);

      nodes.failed(leader.address());

      assertThat(nodes.toPublishAt()).isEqualTo(GONE);
    }
  }

  /** Regression test: a failed leader was retried before the last node had been tried. */
  @Test
  void triesEveryNodeOncePerRetryRound() throws IOException, InterruptedException {
    try (FailingNode leader = FailingNode.serving();
        Nodes nodes = nodes("n1:1", leader.address(), "n3:1")) {
      await(nodes, leader.address(), ConnectivityState.READY);
      nodes.follow(leader.address());
      List<String> tried = new ArrayList<>();

      for (int i = 0; i < nodes.count(); i++) {
        tried.add(nodes.toPublishAt());
        nodes.failed(nodes.toPublishAt());
      }

      assertThat(tried).containsExactly(leader.address(), "n1:1", "n3:1");
    }
  }

  @Test
  void doesNotUseAnUnreachableLeader() throws IOException, InterruptedException {
    try (FailingNode node = FailingNode.serving();
        Nodes nodes = nodes(node.address(), GONE)) {
      await(nodes, GONE, ConnectivityState.TRANSIENT_FAILURE);

      assertThat(nodes.follow(GONE)).isFalse();
      assertThat(nodes.follow("elsewhere:1")).as("not one of the client's nodes").isFalse();
      assertThat(nodes.toPublishAt()).isEqualTo(node.address());
    }
  }

  /** Connects to a node and waits until the channel reaches the given state. */
  private static void await(Nodes nodes, String address, ConnectivityState wanted)
      throws InterruptedException {
    ManagedChannel channel = nodes.channel(address).current();
    for (ConnectivityState now = channel.getState(true);
        now != wanted;
        now = channel.getState(true)) {
      CountDownLatch changed = new CountDownLatch(1);
      channel.notifyWhenStateChanged(now, changed::countDown);
      changed.await();
    }
  }
}

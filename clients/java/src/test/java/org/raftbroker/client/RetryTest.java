package org.raftbroker.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.raftbroker.client.FailingNode.NO_QUORUM;
import static org.raftbroker.client.FailingNode.TOO_MANY_PENDING;

import com.google.protobuf.ByteString;
import com.google.rpc.Code;
import io.grpc.InsecureChannelCredentials;
import io.grpc.TlsChannelCredentials;
import java.io.IOException;
import java.time.Duration;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests failover order and retry duration; see {@link BrokerClient.Builder#retryFor}. */
class RetryTest {
  private static final ByteString BODY = ByteString.copyFromUtf8("hello");

  /**
   * A call timeout far above {@link #WAIT_LIMIT}, so that a test fails if a call waits for the
   * timeout.
   */
  private static final Duration TIMEOUT = Duration.ofMinutes(5);

  private static final Duration WAIT_LIMIT = Duration.ofSeconds(30);

  @Test
  void triesEachNodeOnceWithoutRetries() throws Exception {
    try (FailingNode one = FailingNode.failing(Integer.MAX_VALUE, NO_QUORUM);
        FailingNode two = FailingNode.failing(Integer.MAX_VALUE, NO_QUORUM);
        BrokerClient client = withoutRetries(one.address(), two.address())) {
      assertThat(failure(client.fetch("orders", 1)).reason()).isEqualTo("NO_QUORUM");

      assertThat(one.calls()).isEqualTo(1);
      assertThat(two.calls()).isEqualTo(1);
    }
  }

  @Test
  void failsFastWithoutRetriesWhenNoNodeIsListening() throws Exception {
    try (BrokerClient client = withoutRetries(gone(), gone());
        Publisher publisher = client.publisher()) {
      assertThat(failure(client.fetch("orders", 1)).neverSent()).isTrue();
      assertThat(failure(client.publish("orders", BODY)).neverSent()).isTrue();
      assertThat(failure(publisher.publish("orders", BODY)).neverSent()).isTrue();
      assertThatThrownBy(() -> client.subscribe("orders", StartAt.earliest()))
          .isInstanceOfSatisfying(
              BrokerClientException.class, e -> assertThat(e.neverSent()).isTrue());
    }
  }

  @Test
  void failsOverEvenWithoutRetries() throws Exception {
    try (FailingNode node = FailingNode.serving()) {
      String gone = gone();
      try (BrokerClient client = withoutRetries(gone, node.address())) {
        assertThat(get(client.fetch("orders", 1)).getBody()).isEqualTo(BODY);
      }
      try (BrokerClient client = withoutRetries(gone, node.address());
          Publisher publisher = client.publisher()) {
        assertThat(get(publisher.publish("orders", BODY))).isEqualTo(1);
      }
      try (BrokerClient client = withoutRetries(gone, node.address());
          Subscription orders = client.subscribe("orders", StartAt.earliest())) {
        assertThat(orders.next().getId()).isEqualTo(1);
      }
    }
  }

  @Test
  void retriesUntilANodeSucceeds() throws Exception {
    try (FailingNode node = FailingNode.failing(3, NO_QUORUM);
        BrokerClient client = withoutRetries(node.address()).withRetryFor(TIMEOUT)) {
      assertThat(get(client.publish("orders", BODY))).isEqualTo(1);

      assertThat(node.keys()).hasSize(4).doesNotContain("").containsOnly(node.keys().get(0));
    }
  }

  @Test
  void progressAndBroadcastsDoNotMoveTheResumePositionBack() throws Exception {
    try (FailingNode node = FailingNode.failing(1, NO_QUORUM);
        BrokerClient client = withoutRetries(node.address());
        Subscription orders = client.subscribe("orders", StartAt.id(100))) {
      long id;
      do {
        id = orders.next().getId();
      } while (id == 0);
      assertThat(id).isEqualTo(100);
    }
  }

  /** Regression test for a node that was killed between two calls. */
  @Test
  void treatsAClosedConnectionAsAnOutage() throws Exception {
    com.google.rpc.Status closed =
        com.google.rpc.Status.newBuilder()
            .setCode(Code.UNKNOWN_VALUE)
            .setMessage("channel closed")
            .build();
    try (FailingNode node = FailingNode.failing(1, closed);
        FailingNode other = FailingNode.serving();
        BrokerClient client = withoutRetries(node.address(), other.address())) {
      assertThat(get(client.fetch("orders", 1)).getBody()).isEqualTo(BODY);
      assertThat(get(client.fetch("orders", 1)).getBody()).isEqualTo(BODY);
    }
  }

  @Test
  void publisherRetriesWithTheSameGeneratedKeys() throws Exception {
    try (FailingNode one = FailingNode.failing(Integer.MAX_VALUE, NO_QUORUM);
        FailingNode two = FailingNode.failing(1, NO_QUORUM);
        BrokerClient client =
            BrokerClient.builder(one.address(), two.address()).timeout(TIMEOUT).build();
        Publisher publisher = client.publisher()) {
      assertThat(get(publisher.publish("orders", BODY))).isEqualTo(1);

      List<String> keys = Stream.concat(one.keys().stream(), two.keys().stream()).toList();
      assertThat(keys).hasSizeGreaterThan(2).doesNotContain("").containsOnly(keys.get(0));
    }
  }

  @Test
  void publisherWithoutRetriesTriesEachNodeOnce() throws Exception {
    try (FailingNode one = FailingNode.failing(Integer.MAX_VALUE, NO_QUORUM);
        FailingNode two = FailingNode.failing(Integer.MAX_VALUE, NO_QUORUM);
        BrokerClient client = withoutRetries(one.address(), two.address());
        Publisher publisher = client.publisher()) {
      assertThat(failure(publisher.publish("orders", BODY)).reason()).isEqualTo("NO_QUORUM");

      assertThat(one.calls()).isEqualTo(1);
      assertThat(two.calls()).isEqualTo(1);
    }
  }

  /** Regression test: in brokerctl, later lines overtook the lines that had timed out. */
  @Test
  void stoppedPublisherDoesNotOvertakeAMessageThatTimedOut() throws Exception {
    try (FailingNode node = FailingNode.failing(1, NO_QUORUM);
        BrokerClient client = withoutRetries(node.address());
        Publisher publisher = client.publisher().stopOnTimeout()) {
      assertThat(failure(publisher.publish("orders", BODY)).reason()).isEqualTo("NO_QUORUM");

      assertThat(failure(publisher.publish("orders", BODY)).reason()).isEqualTo("NO_QUORUM");
      assertThat(node.calls()).isOne();
    }
  }

  @Test
  void publisherRetriesRejectedMessagesEvenIfTheNodeDoesNotEndTheStream() throws Exception {
    try (FailingNode node = FailingNode.failing(2, TOO_MANY_PENDING);
        BrokerClient client = withoutRetries(node.address()).withRetryFor(TIMEOUT);
        Publisher publisher = client.publisher()) {
      assertThat(get(publisher.publish("orders", BODY))).isOne();

      assertThat(node.keys()).hasSize(3).containsOnly(node.keys().get(0));
    }
  }

  @Test
  void prefersAServerErrorToAConnectionError() throws Exception {
    try (FailingNode node = FailingNode.failing(Integer.MAX_VALUE, NO_QUORUM);
        BrokerClient client = withoutRetries(node.address(), gone())) {
      assertThat(failure(client.fetch("orders", 1)).reason()).isEqualTo("NO_QUORUM");
    }
  }

  @Test
  void retriesTheSameNodeAfterTheRequestedDelay() throws Exception {
    try (FailingNode one = FailingNode.failing(2, TOO_MANY_PENDING);
        FailingNode two = FailingNode.serving();
        BrokerClient client = withoutRetries(one.address(), two.address())) {
      assertThat(failure(client.publish("orders", BODY)).retryAfter())
          .contains(Duration.ofMillis(FailingNode.PAUSE_MILLIS));

      long before = System.nanoTime();
      assertThat(get(client.withRetryFor(TIMEOUT).publish("orders", BODY))).isEqualTo(1);
      assertThat(Duration.ofNanos(System.nanoTime() - before))
          .isGreaterThanOrEqualTo(Duration.ofMillis(FailingNode.PAUSE_MILLIS));

      assertThat(one.calls()).isEqualTo(3);
      assertThat(two.calls()).isZero();
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"NO_QUORUM", "TIMED_OUT", "CONFLICT", "REPLICA_UNAVAILABLE"})
  void publishWithUnknownOutcomeIsRetriedOnTheNextNode(String reason) throws Exception {
    try (FailingNode one = FailingNode.failing(1, FailingNode.unavailable(reason));
        FailingNode two = FailingNode.serving();
        BrokerClient client = withoutRetries(one.address(), two.address())) {
      assertThat(get(client.publish("orders", BODY))).isEqualTo(1);

      assertThat(two.calls()).isOne();
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"NO_QUORUM", "TIMED_OUT", "CONFLICT", "REPLICA_UNAVAILABLE"})
  void reservationWithUnknownOutcomeIsNotRetried(String reason) throws Exception {
    try (FailingNode one = FailingNode.failing(1, FailingNode.unavailable(reason));
        FailingNode two = FailingNode.serving();
        BrokerClient client =
            BrokerClient.builder(one.address(), two.address()).timeout(TIMEOUT).build()) {
      assertThat(failure(client.reserve("orders", 10)).reason()).isEqualTo(reason);

      assertThat(two.calls()).isZero();
    }
  }

  /** Regression test: the first connection to an address used the credentials from startup. */
  @Test
  void firstConnectionUsesTheCurrentCredentials() throws Exception {
    var credentials =
        List.of(TlsChannelCredentials.create(), InsecureChannelCredentials.create()).iterator();
    try (FailingNode node = FailingNode.serving();
        BrokerClient client =
            BrokerClient.builder(node.address()).reloadingCredentials(credentials::next).build()) {
      assertThat(get(client.reserve("orders", 1))).isOne();
    }
  }

  @Test
  void rejectedCredentialIsRetriedOnce() throws Exception {
    var denial = com.google.rpc.Status.newBuilder().setCode(Code.UNAUTHENTICATED_VALUE).build();
    try (FailingNode node = FailingNode.failing(3, denial);
        BrokerClient client = withoutRetries(node.address())) {
      assertThat(failure(client.reserve("orders", 1)).isOutage()).isFalse();

      assertThat(get(client.reserve("orders", 1))).isOne();
    }
  }

  @Test
  void failureOfTheTokenProviderIsRetriedBeforeTheFirstResponse() throws Exception {
    Iterator<Optional<String>> tokens =
        List.of(Optional.<String>empty(), Optional.of("key")).iterator();
    try (FailingNode node = FailingNode.serving();
        BrokerClient client =
            BrokerClient.builder(node.address()).token(() -> tokens.next().orElseThrow()).build()) {
      assertThat(get(client.reserve("orders", 1))).isOne();
    }
  }

  @Test
  void failsOverToNodesAddedLater() throws Exception {
    try (FailingNode node = FailingNode.serving();
        BrokerClient client = withoutRetries(gone())) {
      client.addServers(List.of(node.address()));

      assertThat(get(client.fetch("orders", 1)).getId()).isEqualTo(1);
    }
  }

  @Test
  void timeoutLimitsRetries() throws Exception {
    try (FailingNode node = FailingNode.failing(Integer.MAX_VALUE, NO_QUORUM);
        BrokerClient client =
            BrokerClient.builder(node.address())
                .timeout(Duration.ofSeconds(2)) // includes connecting from a cold JVM
                .retryFor(TIMEOUT)
                .build()) {
      assertThat(failure(client.fetch("orders", 1)).reason()).isEqualTo("NO_QUORUM");

      assertThat(node.calls()).isGreaterThan(1);
    }
  }

  private static BrokerClient withoutRetries(String... addresses) {
    return BrokerClient.builder(addresses).timeout(TIMEOUT).retryFor(Duration.ZERO).build();
  }

  /** Returns the address of a stopped node. */
  private static String gone() throws IOException {
    try (FailingNode node = FailingNode.serving()) {
      return node.address();
    }
  }

  private static BrokerClientException failure(CompletableFuture<?> call) throws Exception {
    try {
      throw new AssertionError("answered with " + get(call));
    } catch (ExecutionException e) {
      if (e.getCause() instanceof BrokerClientException failure) {
        return failure;
      }
      throw e;
    }
  }

  private static <T> T get(CompletableFuture<T> call)
      throws InterruptedException, ExecutionException, TimeoutException {
    return call.get(WAIT_LIMIT.toSeconds(), TimeUnit.SECONDS);
  }
}

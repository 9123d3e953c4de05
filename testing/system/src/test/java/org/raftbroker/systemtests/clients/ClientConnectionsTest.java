package org.raftbroker.systemtests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.systemtests.support.ClientDriver.TIMEOUT;

import com.google.protobuf.ByteString;
import io.grpc.Grpc;
import io.grpc.InsecureServerCredentials;
import io.grpc.Server;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.ClientDriver;
import org.raftbroker.systemtests.support.Envoy;
import org.raftbroker.systemtests.support.LossyProxy;
import org.raftbroker.systemtests.support.SharedCluster;
import org.raftbroker.systemtests.support.TestLogs;

/**
 * Tests node and link failures for clients configured with only one address. All languages run
 * concurrently, because the tests mostly wait for timers.
 */
@Tag("system")
@SharedCluster.Shape(nodes = 3, shards = 1)
@Isolated // timing-sensitive
@Tag("slow")
class ClientConnectionsTest {
  private static final List<String> LANGUAGES = List.of("java", "go", "python", "node");

  /**
   * The failover time guaranteed in docs/operations/envoy.md. It is also shorter than the keepalive
   * detection time.
   */
  private static final Duration FAILOVER = Duration.ofSeconds(10);

  private static final int FOUR_MBITS = 500_000;

  private final List<ClientDriver> clients = new ArrayList<>();
  private final Map<ClientDriver, LossyProxy> wires = new HashMap<>();
  private LocalCluster cluster;

  @BeforeEach
  void start(LocalCluster shared) throws InterruptedException {
    cluster = shared;
    for (String language : LANGUAGES) {
      clients.add(ClientDriver.start(language));
    }
  }

  @AfterEach
  void stop() {
    clients.forEach(ClientDriver::close);
    wires.values().forEach(LossyProxy::close);
  }

  /**
   * Regression test: clients stayed connected to the Envoy of a dead node, and its stream resets
   * ended their subscriptions.
   */
  @ParameterizedTest
  @ValueSource(strings = {"killed", "frozen"})
  void clientsFailOverThroughEnvoyWhenTheLeaderFails(String fault, @TempDir Path directory)
      throws IOException, InterruptedException {
    int leader = cluster.leaderOf(0);
    int other = leader % 3 + 1;
    List<ClientDriver> workers = new ArrayList<>();
    try (Envoy envoy =
            Envoy.start(
                Envoy.programOrSkip(),
                Envoy.Place.beside(leader),
                cluster,
                Map.of(),
                directory,
                TestLogs.directory("ClientConnectionsTest.envoy-" + fault + ".log"));
        NodeClient plain = envoy.clientAt("127.0.0.1");
        BrokerClient admin = BrokerClient.connect(address(other))) {
      Path secrets = Files.createDirectory(directory.resolve("client"));
      Files.writeString(secrets.resolve("token"), "unused");
      envoy.certificates().writeClients(secrets, "shop");
      String address = envoy.uri("").getAuthority();
      for (ClientDriver client : clients) {
        ClientDriver worker = ClientDriver.start(client.toString());
        workers.add(worker);
        String name = fault + "-" + client;
        createGroup(admin, name);
        worker.connect(address, TIMEOUT, secrets.toString());
        worker.subscribe(name, 0);
        worker.consume(name, 1);
        client.connect(address, FAILOVER, secrets.toString());
        assertThat(client.publish(name, "before")).isEqualTo("1");
        awaitSettled(admin, name);
      }
      plain.publish(fault, "before");

      if (fault.equals("killed")) {
        cluster.node(leader).kill();
      } else {
        cluster.node(leader).pause();
      }

      clients.forEach(client -> client.send("publish", fault + "-" + client, "during", "", 0));
      Awaitility.await("a client without a library publishes")
          .atMost(FAILOVER)
          .ignoreExceptionsInstanceOf(StatusRuntimeException.class)
          .until(() -> plain.broker(Duration.ofSeconds(2)).publish(keyed(fault)).getId() == 2);
      clients.forEach(client -> assertThat(client.response()).as("%s", client).isEqualTo("2"));
      askAll(client -> client.send("pipe", fault + "-" + client, "after"), "3");
      for (ClientDriver worker : workers) {
        String name = fault + "-" + worker;
        assertThat(worker.await("received", 3)).containsExactly("1 before", "2 during", "3 after");
        awaitSettled(admin, name);
        assertThat(worker.await("handling " + name, 3))
            .map(line -> line.split(" ", 2)[0])
            .containsSubsequence("1", "2", "3");
      }
    } finally {
      workers.forEach(ClientDriver::close);
    }
  }

  @Test
  void clientsReplaceASilentConnection() {
    connectByWire(port(1), FAILOVER);
    clients.forEach(client -> client.subscribe("silent-" + client, 0));

    wires.values().forEach(LossyProxy::silence);

    askAll(client -> client.send("publish", "silent-" + client, "a", "", 0), "1");
    // Expect keepalive to detect the failure before the stream's 25 s idle timeout.
    Awaitility.await("the subscriptions have resumed")
        .atMost(Duration.ofSeconds(17))
        .until(() -> clients.stream().noneMatch(client -> client.printed("received").isEmpty()));
  }

  @Test
  void clientsReplaceAConnectionToAnUnavailableNode() throws IOException {
    var rejecting =
        new BrokerGrpc.BrokerImplBase() {
          @Override
          public StreamObserver<PublishStreamRequest> publishStream(
              StreamObserver<PublishStreamResponse> response) {
            return new StreamObserver<>() {
              @Override
              public void onNext(PublishStreamRequest frame) {
                if (frame.getMessages(0).getBody().isEmpty()) {
                  var result = PublishResult.newBuilder().setId(7);
                  response.onNext(PublishStreamResponse.newBuilder().addResults(result).build());
                } else {
                  response.onError(Status.UNAVAILABLE.asRuntimeException());
                }
              }

              @Override
              public void onError(Throwable cause) {}

              @Override
              public void onCompleted() {
                response.onCompleted();
              }
            };
          }
        };
    Server sick =
        Grpc.newServerBuilderForPort(0, InsecureServerCredentials.create())
            .addService(rejecting)
            .build()
            .start();
    try {
      connectByWire(sick.getPort(), TIMEOUT.dividedBy(2));
      askAll(client -> client.send("publish", "sick-" + client, "", "", 0), "7");

      wires.values().forEach(wire -> wire.routeTo(port(1)));

      askAll(client -> client.send("publish", "sick-" + client, "a", "", 0), "1");
    } finally {
      sick.shutdownNow();
    }
  }

  /**
   * Regression test: fixed timeouts of 3 s and 6 s aborted every attempt, because the transfer
   * takes 6.3 s.
   */
  @Test
  void clientsTransferLargeMessagesOverASlowLink() {
    String body = "x".repeat(3 << 20);
    connectByWire(port(1), TIMEOUT);
    wires.values().forEach(wire -> wire.limitTo(FOUR_MBITS));

    askAll(client -> client.send("publish", "slow." + client, body, "", 0), "1");
    askAll(client -> client.send("pipe", "slow." + client, body), "2");
    clients.forEach(client -> client.send("fetch", "slow." + client, 1));
    clients.forEach(client -> assertThat(client.response().length()).isEqualTo(2 + body.length()));

    try (BrokerClient admin = BrokerClient.connect(address(1))) {
      for (ClientDriver client : clients) {
        createGroup(admin, "slow-" + client);
        admin.publish("slow-" + client, ByteString.copyFromUtf8(body)).join();
        client.consume("slow-" + client, 1);
      }
      for (ClientDriver client : clients) {
        assertThat(client.await("handling", 1)).containsExactly("slow-" + client + " 1 1 ");
      }
    }
  }

  private void connectByWire(int port, Duration timeout) {
    for (ClientDriver client : clients) {
      LossyProxy wire = new LossyProxy(port);
      wires.put(client, wire);
      client.connect("127.0.0.1:" + wire.port(), timeout, "");
    }
  }

  private void askAll(Consumer<ClientDriver> command, String expected) {
    clients.forEach(command);
    clients.forEach(client -> assertThat(client.response()).as("%s", client).isEqualTo(expected));
  }

  private static PublishRequest keyed(String subject) {
    return PublishRequest.newBuilder().setSubject(subject).setIdempotencyKey("during").build();
  }

  private static void createGroup(BrokerClient admin, String name) {
    admin.groups().create(name, GroupSettings.newBuilder().addSubjects(name).build()).join();
  }

  private static void awaitSettled(BrokerClient admin, String group) {
    Awaitility.await(group + " is settled")
        .atMost(TIMEOUT)
        .until(() -> admin.groups().describe(group).join().getBacklog() == 0);
  }

  private int port(int node) {
    return cluster.node(node).place().grpcPort();
  }

  private String address(int node) {
    return "127.0.0.1:" + port(node);
  }
}

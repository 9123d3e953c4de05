package org.raftbroker.systemtests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.systemtests.support.ClientDriver.TIMEOUT;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.ClientDriver;
import org.raftbroker.systemtests.support.Inbox;
import org.raftbroker.systemtests.support.LossyProxy;
import org.raftbroker.systemtests.support.SharedCluster;

/** Kills a leader while the clients of all languages are connected to it. */
@Tag("system")
@Tag("slow")
@SharedCluster.Shape(nodes = 3, shards = 1, settings = "groupCommit: {maxPendingBytes: 1MiB}")
@Isolated // ten clients need both CPUs
class ClientFailoverTest {
  private static final List<String> LANGUAGES =
      List.of("java", "go", "python", "python-blocking", "node");

  private final List<ClientDriver> drivers = new ArrayList<>();
  private LocalCluster cluster;
  private int leader;
  private int follower;
  private LossyProxy wire;
  private String throttledLeader;
  private BrokerClient admin;

  @BeforeEach
  void connect(LocalCluster shared) {
    cluster = shared;
    cluster.awaitSpreadOver(3); // so that leadership does not move before the kill
    leader = cluster.leaderOf(0);
    follower = leader % 3 + 1;
    admin = BrokerClient.connect(address(follower));
    wire = new LossyProxy(cluster.node(leader).place().grpcPort());
    wire.limitTo(50_000); // so that the leader dies before it has all messages of any client
    throttledLeader = "127.0.0.1:" + wire.port();
  }

  @AfterEach
  void disconnect() {
    drivers.forEach(ClientDriver::close);
    wire.close();
    admin.close();
  }

  @Test
  void streamsAndLeasesSurviveLeaderFailure() throws InterruptedException {
    int count = 15_000; // exceeds every client's in-flight limit
    List<ClientDriver> publishers = connectAll(throttledLeader);
    List<ClientDriver> workers = connectAll(address(leader));
    for (ClientDriver worker : workers) {
      worker.subscribe(worker + ".*", 0);
      holdAJob(worker);
    }
    publishers.forEach(publisher -> publisher.subscribe(publisher + ".a", 0));
    publishers.forEach(publisher -> publisher.send("stream", publisher + ".a", count));
    publishers.forEach(publisher -> publisher.await("event PublishStream", 1));

    killLeader();

    assertThat(publishers)
        .allSatisfy(publisher -> {
          assertThat(publisher.response()).isEqualTo(String.join(",", numbered("%d", count)));
          assertThat(publisher.printed("event PublishStream"))
              .contains(throttledLeader + " 0 false false");
          assertThat(publisher.await("received", count)).isEqualTo(numbered("%1$d %1$d", count));
          assertThat(publisher.ask("unsubscribe", "-")).isEqualTo("ok");
        });
    assertThat(workers)
        .allSatisfy(worker -> {
          assertThat(worker.await("received", count))
              .as("of the pattern")
              .isEqualTo(numbered("%1$d %1$d", count));
          assertThat(finishJobs(worker)).containsExactly("1 1", "2 1");
          assertThat(worker.printed("event Consume")).contains(address(leader) + " 0 false false");
        });
  }

  /** Regression test: unawaited publishes were reordered, and closing the client dropped them. */
  @Test
  void closeStoresUnawaitedPublishesInOrder() throws InterruptedException {
    int count = 10_000;
    List<ClientDriver> clients = connectAll(throttledLeader);
    for (ClientDriver client : clients) {
      client.send("fire", "closed." + client, count);
      client.send("close", "-");
    }
    for (ClientDriver client : clients) {
      assertStoredInOrder("closed." + client, 1);
    }

    killLeader();

    assertThat(clients)
        .allSatisfy(client -> {
          assertThat(client.response()).isEqualTo("ok");
          assertThat(client.printed("event PublishStream " + address(follower))).isNotEmpty();
          assertThat(admin.subjects().describe("closed." + client).join().getLastId())
              .isEqualTo(count);
          assertStoredInOrder("closed." + client, count);
        });
  }

  private List<ClientDriver> connectAll(String firstAddress) throws InterruptedException {
    List<ClientDriver> clients = new ArrayList<>();
    for (String language : LANGUAGES) {
      ClientDriver client = ClientDriver.start(language);
      drivers.add(client);
      clients.add(client);
    }
    clients.forEach(client -> client.connect(firstAddress + "," + address(follower), TIMEOUT, ""));
    return clients;
  }

  private void killLeader() {
    cluster.node(leader).kill();
    wire.cut();
  }

  /** Gives the worker two jobs, and waits until it blocks in the first job. */
  private void holdAJob(ClientDriver worker) {
    String group = "jobs-" + worker;
    var settings =
        GroupSettings.newBuilder()
            .addSubjects(group + ".a")
            .setMaxBatchSize(10)
            .setLeaseMillis(Duration.ofMinutes(5).toMillis());
    admin.groups().create(group, settings.build()).join();
    List.of("hold", "next").forEach(body -> cluster.client(follower).publish(group + ".a", body));
    worker.consume(group, 2);
    worker.await("handling", 1);
  }

  /** Unblocks the worker, and returns the ID and attempt of each of its deliveries. */
  private List<String> finishJobs(ClientDriver worker) {
    String group = "jobs-" + worker;
    admin.publish(group, ByteString.EMPTY).join();
    Awaitility.await()
        .atMost(TIMEOUT)
        .until(() -> admin.groups().describe(group).join().getBacklog() == 0);
    return worker.printed("handling " + group + ".a").stream().map(String::strip).toList();
  }

  private void assertStoredInOrder(String subject, int count) throws InterruptedException {
    var all = SubscribeRequest.newBuilder().setSubject(subject).setFromId(1).build();
    try (var stored = Inbox.open(cluster.client(follower), BrokerGrpc.getSubscribeMethod(), all)) {
      for (String body : numbered("%d", count)) {
        assertThat(stored.take().getBody().toStringUtf8()).isEqualTo(body);
      }
    }
  }

  private static List<String> numbered(String format, int count) {
    return IntStream.rangeClosed(1, count).mapToObj(format::formatted).toList();
  }

  private String address(int node) {
    return "127.0.0.1:" + cluster.node(node).place().grpcPort();
  }
}

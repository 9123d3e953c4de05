package org.raftbroker.systemtests.clients;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.systemtests.Command;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.ClientDriver;
import org.raftbroker.systemtests.support.OwnCluster;

/**
 * Tests the rollback notifications of all client libraries, using one shared restore to a point
 * before a split.
 */
@Tag("system")
@Tag("slow")
@Timeout(value = 15, unit = TimeUnit.MINUTES) // may have to build the clients
class ClientRollbackTest {
  private static final List<String> LANGUAGES =
      List.of("java", "go", "python", "python-blocking", "node");
  private static final List<String> SUBJECTS =
      List.of("handled.lost.a", "logged", "handled.kept.a");
  private static final List<String> SUBSCRIPTIONS =
      List.of("handled.lost.a", "handled.lost.*", "logged", "handled.kept.a", "handled.kept.*");
  private static final String WARNING = "history was rolled back";

  @RegisterExtension final OwnCluster clusters = new OwnCluster();
  private final List<ClientDriver> clients = new ArrayList<>();

  @AfterEach
  void stopClients() {
    clients.forEach(ClientDriver::close);
  }

  @Test
  void notifiesOnlySubscribersThatReceivedLostMessages(@TempDir Path directory)
      throws InterruptedException {
    for (String language : LANGUAGES) {
      clients.add(ClientDriver.start(language));
    }
    LocalCluster cluster = clusters.start(new ClusterSpec(1, 1, ""), directory.resolve("cluster"));
    String address = "127.0.0.1:" + cluster.node(1).place().grpcPort();
    String backups = directory.resolve("backups").toString();
    for (ClientDriver client : clients) {
      client.connect(address, LocalCluster.START_TIMEOUT, "");
      SUBSCRIPTIONS.forEach(subject -> client.subscribe(subject, 0));
    }
    for (String subject : SUBJECTS) {
      awaitSubscribers(cluster, subject);
    }
    long beforeBackup = System.currentTimeMillis();
    SUBJECTS.forEach(subject -> cluster.client(1).publish(subject, "kept"));
    ctl(address, "backup", "create", backups);
    long afterBackup = System.currentTimeMillis();
    ctl(address, "cluster", "split");
    List.of("handled.lost.a", "logged", "handled.stored")
        .forEach(subject -> cluster.client(1).publish(subject, "lost"));
    // No subscriber receives these messages. Their count identifies this subject's progress.
    IntStream.range(0, 3).forEach(i -> cluster.client(1).publish("handled.idle", "lost"));
    for (ClientDriver client : clients) {
      client.await("received 1", SUBSCRIPTIONS.size());
      client.await("received 2", 3);
      client.subscribe("handled.idle", 0);
      Awaitility.await()
          .atMost(ClientDriver.TIMEOUT)
          .until(() -> client.printed("progress").contains("3"));
    }

    cluster.configure(1, "restore: {from: " + backups + "}\n");
    cluster.replaceDisk(1);
    cluster.awaitAllReplicas();
    for (ClientDriver client : clients) {
      client.subscribe("handled.stored", 2);
      client.await("rollback", 3); // without any new message
    }
    cluster.killAll(); // reconnecting must not repeat the notices
    cluster.restoreAllNodes();
    try (BrokerClient publisher = BrokerClient.connect(address)) {
      Stream.concat(SUBJECTS.stream(), Stream.of("handled.stored", "handled.idle"))
          .forEach(subject ->
              publisher
                  .publish(
                      PublishRequest.newBuilder()
                          .setSubject(subject)
                          .setBody(ByteString.copyFromUtf8("new"))
                          .build())
                  .join());
    }

    for (ClientDriver client : clients) {
      client.await("received 100000002", SUBSCRIPTIONS.size());
      client.await("received 100000001", 2);
      assertThat(client.printed("rollback"))
          .as("%s", client)
          .map(line -> line.split(" ", -1))
          .allSatisfy(words ->
              assertThat(Long.parseLong(words[1])).isBetween(beforeBackup - 1_000, afterBackup))
          .map(words -> words[0])
          .containsExactlyInAnyOrder("handled.lost.a", "handled.lost.*", "handled.stored");
      assertThat(client.warnings(WARNING))
          .as("%s", client)
          .singleElement()
          .asString()
          .contains("subject=logged");
    }
    assertThat(ctl(address, "subscribe", "logged", "--from=3", "--count=1", "-q"))
        .contains(WARNING, "new");
  }

  private static void awaitSubscribers(LocalCluster cluster, String subject) {
    int expected = LANGUAGES.size() * (subject.equals("logged") ? 1 : 2);
    PublishRequest probe = PublishRequest.newBuilder().setSubject(subject).build();
    Awaitility.await()
        .atMost(ClientDriver.TIMEOUT)
        .until(() ->
            cluster.client(1).broker(ClientDriver.TIMEOUT).broadcast(probe).getReached()
                == expected);
  }

  private static String ctl(String address, String... words) {
    return Command.run(
        Stream.concat(
                Stream.of("../../bin/brokerctl", "--timeout=1m", "--server=" + address),
                Stream.of(words))
            .toList());
  }
}

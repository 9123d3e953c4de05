package org.raftbroker.systemtests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.raftbroker.systemtests.security.SecuredCluster.TIMEOUT;

import com.google.protobuf.ByteString;
import io.netty.pkitesting.CertificateBuilder;
import io.netty.pkitesting.X509Bundle;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.SubscriptionOptions;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.SubjectSettings;
import org.raftbroker.systemtests.clients.SpringBootTest;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.support.ClientDriver;
import org.raftbroker.systemtests.support.ClientProgram;
import org.raftbroker.systemtests.support.LossyProxy;
import org.raftbroker.systemtests.support.Shell;

/**
 * Tests the failure rules in {@code clients/README.md} with all libraries at once. Each of two
 * secured nodes has the only replica of one shard.
 */
@Tag("system")
@Tag("slow")
@Isolated // timing-sensitive
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class ClientResilienceTest {
  private static final List<String> LANGUAGES = List.of("java", "go", "python", "node");
  private static final int HEALTHY_SHARD = 0; // also stores the keys
  private static final int FAILING_SHARD = 1;

  private final List<ClientDriver> drivers = new ArrayList<>();
  private SecuredCluster cluster;
  private int healthy;
  private int failing;
  private BrokerClient admin;
  private Path secrets;
  private LossyProxy proxy;
  private int names;

  @BeforeAll
  void start(@TempDir Path directory) throws Exception {
    cluster =
        new SecuredCluster(
            directory, "ClientResilienceTest", place -> place, new ClusterSpec(2, 1, 2, ""));
    healthy = cluster.nodes.leaderOf(HEALTHY_SHARD);
    failing = cluster.nodes.leaderOf(FAILING_SHARD);
    assertThat(failing).isNotEqualTo(healthy);
    cluster.grant(
        "cert:spiffe://app",
        ">",
        Action.ADMINISTER,
        Action.PUBLISH,
        Action.SUBSCRIBE,
        Action.CONSUME);
    admin =
        BrokerClient.builder(cluster.address(healthy))
            .credentials(cluster.tls(certificate(Duration.ofDays(1))))
            .build();
  }

  @BeforeEach
  void prepare(@TempDir Path directory) throws Exception {
    secrets = directory;
    Files.copy(cluster.certs.resolve("ca.crt"), secrets.resolve("ca.crt"));
    install(certificate(Duration.ofDays(1)));
    proxy = new LossyProxy(cluster.nodes.node(healthy).place().grpcPort());
  }

  @AfterEach
  void restore() {
    drivers.forEach(ClientDriver::close);
    drivers.clear();
    proxy.close();
    cluster.nodes.restoreAllNodes();
  }

  @AfterAll
  void stop() {
    admin.close();
    cluster.close();
  }

  @Test
  void healthyShardIsServedThroughCutsAndKeyRotations() throws Exception {
    long seed = Long.getLong("seed", System.nanoTime());
    System.out.println("seed " + seed);
    Random random = new Random(seed);
    int bursts = 4;
    int burstSize = 150;
    List<String> keys = new ArrayList<>();
    for (int i = 0; i <= bursts; i++) {
      keys.add(key("rotated" + i));
    }
    install("token", keys.get(0));
    List<ClientDriver> publishers = connect(startAll(), viaProxy());
    List<ClientDriver> workers = connect(startAll(), viaProxy());
    Function<ClientDriver, String> served = subjectsOn(HEALTHY_SHARD);
    Function<ClientDriver, String> unserved = subjectsOn(FAILING_SHARD);
    String jobs = subjectOn(HEALTHY_SHARD);
    workers.forEach(worker -> follow(worker, jobs));
    publishers.forEach(publisher -> assertThat(publisher.publish("warm", "")).containsOnlyDigits());
    proxy.cutAtRandom(seed);
    proxy.disconnect();

    for (int burst = 0; burst < bursts; burst++) {
      for (int tag = burst * burstSize; tag < (burst + 1) * burstSize; tag++) {
        for (ClientDriver publisher : publishers) {
          publisher.send("track", served.apply(publisher), tag, random.nextInt(30_000));
          publisher.send("track", unserved.apply(publisher), tag, random.nextInt(5_000));
        }
      }
      if (burst == 0) {
        cluster.nodes.node(failing).kill();
      }
      install("token", keys.get(burst + 1));
      var revocation = ChangeAccessRequest.newBuilder().setRevokeKey("rotated" + burst).build();
      var _ = cluster.nodes.client(healthy).admin(TIMEOUT).changeAccess(revocation);
      assertFollowed(workers, jobs);
      for (ClientDriver publisher : publishers) {
        assertThat(publisher.await("tracked " + served.apply(publisher), (burst + 1) * burstSize))
            .as("%s", publisher)
            .filteredOn(result -> !result.endsWith(" stored"))
            .isEmpty();
      }
    }

    // An invalid token ends the remaining publishes, some of which were in flight at the kill.
    install("token", "rbk_unknown");
    publishers.forEach(publisher -> publisher.await("tracked", 2 * bursts * burstSize));
    cluster.nodes.restoreAllNodes();
    for (ClientDriver publisher : publishers) {
      assertThat(storedTags(served.apply(publisher)))
          .isEqualTo(IntStream.range(0, bursts * burstSize).boxed().toList());
      List<Integer> stored = storedTags(unserved.apply(publisher));
      assertThat(stored).isSorted().doesNotHaveDuplicates();
      for (String result : publisher.printed("tracked " + unserved.apply(publisher))) {
        String[] words = result.split(" ", 3);
        assertThat(words[1])
            .as("%s: %s", publisher, result)
            .isIn("unknown", stored.contains(Integer.valueOf(words[0])) ? "stored" : "rejected");
      }
    }
  }

  /** Regression test: each rejection of the frozen node's shard sent the clients to that node. */
  @Test
  void clientsDoNotLeaveAStoringNodeForAFrozenNode() throws Exception {
    List<ClientDriver> clients = connect(startAll(), viaProxy());
    // A cold process can be so slow to connect that it rightly moves on to the second address.
    assertOutcome(clients, subjectOn(HEALTHY_SHARD), 0, "stored");
    connect(clients, viaProxy() + "," + cluster.address(failing));
    String served = subjectOn(HEALTHY_SHARD);
    String unserved = subjectOn(FAILING_SHARD);
    AtomicInteger sent = new AtomicInteger();
    Runnable publish =
        () -> {
          sent.incrementAndGet();
          clients.forEach(client -> client.send("track", served, sent, 0));
          clients.forEach(client ->
              assertThat(client.await("tracked " + served, sent.get()))
                  .allMatch(result -> result.endsWith(" stored")));
        };
    publish.run();
    cluster.nodes.node(failing).pause();

    clients.forEach(client -> client.send("track", unserved, 0, 0));
    await("the rejection, and the time in which a switch would fail")
        .during(Duration.ofSeconds(6))
        .atMost(TIMEOUT)
        .until(() -> {
          publish.run();
          return clients.stream()
              .allMatch(client ->
                  client.printed("event PublishStream " + viaProxy()).contains("0 false false"));
        });

    assertThat(clients)
        .allSatisfy(client ->
            assertThat(client.printed("event PublishStream " + cluster.address(failing)))
                .isEmpty());
  }

  /**
   * Regression test: the last attempt's UNAUTHENTICATED said that a stored message was not stored.
   */
  @Test
  void errorDescribesAllAttempts() throws Exception {
    install("token", key("doubtful"));
    List<ClientDriver> clients = connect(startAll(), viaProxy());
    String subject = subjectOn(HEALTHY_SHARD);
    assertOutcome(clients, subject, 1, "stored");
    proxy.loseResponses();
    clients.forEach(client -> client.send("track", subject, 2, 0));
    await().atMost(TIMEOUT).until(() -> storedTags(subject).size() == 2 * clients.size());

    install("token", "rbk_unknown");
    proxy.disconnect();

    awaitOutcome(clients, subject, 2, "unknown");
    for (int tag = 100; tag < 200; tag++) { // the rejection races with the first write
      assertOutcome(clients, subject, tag, "rejected");
    }
  }

  @Test
  void failureOfTheTokenProviderIsTemporary() throws Exception {
    String key = key("provided");
    install("token", key);
    List<ClientDriver> clients = connect(startAll(), viaProxy());
    String subject = subjectOn(HEALTHY_SHARD);
    Files.delete(secrets.resolve("token"));

    clients.forEach(client -> client.send("track", subject, 1, 0));
    clients.forEach(client -> client.send("reserve", subject, 1));
    clients.forEach(client -> client.await("event IncIdx", 3));
    install("token", "");
    clients.forEach(
        client -> client.await("event IncIdx", client.printed("event IncIdx").size() + 3));
    install("token", key);

    awaitOutcome(clients, subject, 1, "stored");
    assertThat(clients).allSatisfy(client -> assertThat(client.response()).containsOnlyDigits());
  }

  @Test
  void applicationsReconnectAfterTheirFirstCertificateHasExpired() throws Exception {
    ClientProgram.build("spring");
    List<ClientDriver> workers = startAll();
    String jobs = subjectOn(HEALTHY_SHARD);
    X509Bundle first = certificate(Duration.ofSeconds(30));
    install(first);
    String bundle = "--spring.ssl.bundle.pem.broker.";
    try (var spring =
            ClientProgram.start(
                "spring",
                "--group=renewing",
                "--raftbroker.addresses=" + viaProxy(),
                "--raftbroker.ssl-bundle=broker",
                "--spring.ssl.bundle.watch.file.quiet-period=1s",
                bundle + "reload-on-update=true",
                bundle + "truststore.certificate=" + secrets.resolve("ca.crt"),
                bundle + "keystore.certificate=" + secrets.resolve("tls.crt"),
                bundle + "keystore.private-key=" + secrets.resolve("tls.key"));
        Shell brokerctl =
            Shell.start(
                "bin/brokerctl --server %1$s --tls-ca %2$s/ca.crt --tls-cert %2$s/tls.crt --tls-key %2$s/tls.key subscribe renewing.1 --from 1"
                    .formatted(viaProxy(), secrets))) {
      connect(workers, viaProxy()).forEach(worker -> follow(worker, jobs));
      SpringBootTest.awaitState(spring, "UP 0");

      install(certificate(Duration.ofDays(1)));
      Instant streamsEnded = first.getCertificate().getNotAfter().toInstant().plusSeconds(2);
      await().atMost(TIMEOUT).until(() -> Instant.now().isAfter(streamsEnded));

      assertFollowed(workers, jobs);
      admin.publish("renewing.1", ByteString.copyFromUtf8("{\"millis\": 0}")).join();
      SpringBootTest.awaitState(spring, "UP 1");
      await()
          .atMost(TIMEOUT)
          .untilAsserted(() -> assertThat(brokerctl.printed()).contains("millis"));
    }
  }

  private List<ClientDriver> startAll() throws InterruptedException {
    for (String language : LANGUAGES) {
      drivers.add(ClientDriver.start(language));
    }
    return List.copyOf(drivers.subList(drivers.size() - LANGUAGES.size(), drivers.size()));
  }

  private List<ClientDriver> connect(List<ClientDriver> clients, String addresses) {
    clients.forEach(client -> client.connect(addresses, TIMEOUT, secrets.toString()));
    return clients;
  }

  /** Starts a subscription and a worker. */
  private void follow(ClientDriver client, String subject) {
    admin
        .groups()
        .create(subject + client, GroupSettings.newBuilder().addSubjects(subject).build())
        .join();
    client.subscribe(subject, 0);
    client.consume(subject + client, 1);
    client.await("idle", 1);
  }

  private void assertFollowed(List<ClientDriver> clients, String subject) {
    int id = admin.publish(subject, ByteString.copyFromUtf8("job")).join().intValue();
    for (ClientDriver client : clients) {
      assertThat(client.await("received", id)).hasSize(id).endsWith(id + " job");
      client.await("handling " + subject + " " + id, 1);
    }
  }

  private static void assertOutcome(
      List<ClientDriver> clients, String subject, int tag, String outcome) {
    clients.forEach(client -> client.send("track", subject, tag, 0));
    awaitOutcome(clients, subject, tag, outcome);
  }

  private static void awaitOutcome(
      List<ClientDriver> clients, String subject, int tag, String outcome) {
    assertThat(clients)
        .allSatisfy(client ->
            assertThat(client.await("tracked " + subject + " " + tag, 1).get(0))
                .startsWith(outcome));
  }

  private List<Integer> storedTags(String subject) throws InterruptedException {
    List<Integer> tags = new ArrayList<>();
    try (var messages =
        admin.subscribe(SubscriptionOptions.of(subject).startingAt(StartAt.earliest()))) {
      for (long left = admin.subjects().describe(subject).join().getLastId(); left > 0; left--) {
        tags.add(Integer.valueOf(messages.next().getBody().toStringUtf8().strip()));
      }
    }
    return tags;
  }

  /** Creates one subject per language. */
  private Function<ClientDriver, String> subjectsOn(int shard) {
    List<String> subjects = LANGUAGES.stream().map(language -> subjectOn(shard)).toList();
    return client -> subjects.get(LANGUAGES.indexOf(client.toString()));
  }

  private String subjectOn(int shard) {
    while (true) {
      String name = "s" + names++;
      if (admin.subjects().create(name, SubjectSettings.getDefaultInstance()).join().getShard()
          == shard) {
        return name;
      }
    }
  }

  private String key(String name) {
    String key = cluster.key(name, Action.PUBLISH);
    cluster.grant(
        "key:" + name, ">", Action.PUBLISH, Action.RESERVE, Action.SUBSCRIBE, Action.CONSUME);
    return key;
  }

  private X509Bundle certificate(Duration validity) throws Exception {
    return new CertificateBuilder()
        .subject("CN=app")
        .addSanUriName("spiffe://app")
        .notAfter(Instant.now().plus(validity))
        .buildIssuedBy(cluster.authority("clients"));
  }

  private void install(X509Bundle certificate) throws IOException {
    install("tls.crt", certificate.getCertificatePEM());
    install("tls.key", certificate.getPrivateKeyPEM());
  }

  private void install(String file, String content) throws IOException {
    Files.move(
        Files.writeString(secrets.resolve("next"), content),
        secrets.resolve(file),
        StandardCopyOption.ATOMIC_MOVE);
  }

  private String viaProxy() {
    return "127.0.0.1:" + proxy.port();
  }
}

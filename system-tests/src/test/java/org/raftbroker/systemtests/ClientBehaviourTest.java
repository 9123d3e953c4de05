package org.raftbroker.systemtests;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.systemtests.ClientDriver.BOUND;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.jupiter.params.AfterParameterizedClassInvocation;
import org.junit.jupiter.params.BeforeParameterizedClassInvocation;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.admin.ListSubscriptionsRequest;
import org.raftbroker.systemtests.cluster.LocalCluster;

/** The table of features in {@code clients/README.md}: each row, for each installed package. */
@Tag("system")
@SharedCluster.Shape(nodes = 3, shards = 1)
@Isolated // measures times
@ParameterizedClass
@ValueSource(strings = {"java", "go", "python", "python-blocking", "node"})
class ClientBehaviourTest {
  private static final String NOBODY = "127.0.0.1:1";
  private static final Duration AT_ONCE = Duration.ofSeconds(2);
  private static final Duration SHORT_TIMEOUT = Duration.ofMillis(300);
  private static final String TRACE = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

  @SuppressWarnings("NullAway.Init")
  private static ClientDriver client;

  private final String language;
  private LocalCluster cluster;
  private String subject;

  ClientBehaviourTest(String language) {
    this.language = language;
  }

  @BeforeParameterizedClassInvocation
  static void start(String language) throws InterruptedException {
    client = ClientDriver.start(language);
  }

  @AfterParameterizedClassInvocation
  static void stop() {
    if (client != null) {
      client.close();
    }
  }

  @BeforeEach
  void connect(LocalCluster shared, TestInfo test) {
    cluster = shared;
    subject = language + "." + test.getTestMethod().orElseThrow().getName();
    client.connect(address(1));
  }

  @Test
  void publishesOncePerKeyAndFetches() {
    assertThat(client.publish(subject, "a")).isEqualTo("1");
    assertThat(client.ask("publish", subject, "b", "key", 0)).isEqualTo("2");
    assertThat(client.ask("publish", subject, "b", "key", 0)).isEqualTo("2");
    assertThat(client.ask("publish", subject, "c", "key", 0)).startsWith("error KEY_REUSED");
    assertThat(client.ask("fetch", subject, 2)).isEqualTo("2 b");
    assertThat(client.ask("fetch", subject, 3)).startsWith("error ID_NOT_PUBLISHED");
  }

  @Test
  void roundsAnExpirationUp() {
    // Java's requests have whole seconds.
    int millis = language.equals("java") ? 601_000 : 600_001;
    assertThat(client.ask("publish", subject, "a", "", millis)).isEqualTo("1");

    FetchRequest first = FetchRequest.newBuilder().setSubject(subject).setId(1).build();
    MessageResponse message = cluster.client(1).broker(BOUND).fetch(first);
    assertThat(message.getExpiresAtMillis() - message.getPublishedAtMillis()).isEqualTo(601_000);
  }

  @Test
  void streamsAndResumesWhileItsNodeTheLeaderIsKilled() {
    int count = 15_000; // more than any publisher's window
    int leader = cluster.leaderOf(0);
    client.connect(address(leader), address(leader % 3 + 1), address((leader + 1) % 3 + 1));
    client.subscribe(subject, 0);

    client.send("stream", subject, count);
    client.await("event PublishStream", 1);
    cluster.node(leader).kill();

    assertThat(client.answer()).isEqualTo(String.join(",", numbered("%d", count)));
    assertThat(client.printed("event PublishStream")).contains(address(leader) + " 0 false false");
    assertThat(client.await("received", count)).isEqualTo(numbered("%1$d %1$d", count));
    assertThat(client.ask("unsubscribe", "-")).isEqualTo("ok");
  }

  @Test
  void subscribesFromAnIdAndReportsProgress() {
    assertThat(client.ask("stream", subject, 3)).isEqualTo("1,2,3");

    client.subscribe(subject, 2);

    assertThat(client.await("received", 2)).containsExactly("2 2", "3 3");
    assertThat(client.printed("progress")).contains("3");
    assertThat(client.ask("unsubscribe", "-")).isEqualTo("ok");
  }

  @Test
  void broadcastsAndReservesAtTheFirstNodeThatItReaches() {
    client.connect(NOBODY, address(1));
    assertThat(client.ask("reserve", subject, 10)).isEqualTo("10");
    client.subscribe(subject, 0);

    assertThat(client.ask("broadcast", subject, "a")).isEqualTo("1");
    assertThat(client.await("received", 1)).containsExactly("0 a");
    assertThat(client.publish(subject, "b")).isEqualTo("11");
    assertThat(client.ask("unsubscribe", "-")).isEqualTo("ok");
  }

  @Test
  void administersSubjects() {
    assertThat(client.ask("create", subject, 5)).isEqualTo("0 5");
    assertThat(client.ask("create", subject, 5)).startsWith("error SUBJECT_EXISTS");
    assertThat(client.ask("stream", subject, 3)).isEqualTo("1,2,3");
    assertThat(client.ask("update", subject, 7)).isEqualTo("3 7");
    assertThat(client.ask("describe", subject)).isEqualTo("3 7");
    assertThat(client.ask("purge", subject, 2)).isEqualTo("3");
    assertThat(client.ask("delete", subject)).isEqualTo("4");
    assertThat(client.ask("describe", subject)).startsWith("error SUBJECT_NOT_FOUND");
  }

  @Test
  void listsMoreSubjectsThanAPageHas() {
    List<String> names = numbered(subject + ".%03d", 150);
    PublishBatchRequest.Builder batch = PublishBatchRequest.newBuilder();
    names.forEach(name -> batch.addMessagesBuilder().setSubject(name));
    var unused = cluster.client(1).broker(BOUND).publishBatch(batch.build());

    assertThat(client.ask("list", subject)).isEqualTo(String.join(",", names));
  }

  @Test
  void presentsItsCertificateAndItsCurrentToken(@TempDir Path directory) throws IOException {
    Path secrets = directory.resolve("client");
    try (Envoy envoy =
        Envoy.start(
            Envoy.programOrSkip(),
            Envoy.Place.IN_FRONT_OF_ALL,
            cluster,
            Map.of("%DOWNSTREAM_PEER_SUBJECT%", "%DOWNSTREAM_PEER_SUBJECT% %REQ(authorization)%"),
            directory,
            TestLogs.directory("ClientBehaviourTest.envoy-" + language + ".log"))) {
      String address = envoy.uri("").getAuthority();
      Files.writeString(Files.createDirectory(secrets).resolve("token"), "first");
      new Certificates().writeClients(secrets, "stranger");
      client.connect(address, BOUND, secrets.toString());
      assertThat(client.publish(subject, "untrusted")).startsWith("error").contains(address);

      envoy.certificates().writeClients(secrets, "shop");
      client.connect(address, BOUND, secrets.toString());
      assertThat(client.publish(subject, "a")).isEqualTo("1");
      Files.writeString(secrets.resolve("token"), "second");
      assertThat(client.ask("stream", subject, 1)).isEqualTo("2");

      Awaitility.await()
          .atMost(BOUND)
          .untilAsserted(
              () ->
                  assertThat(envoy.calls())
                      .map(Envoy.Call::certificate)
                      .containsOnly("CN=shop Bearer first", "CN=shop Bearer second"));
    }
  }

  @Test
  void timesOutAndCancelsAtASilentNode() throws IOException {
    try (ServerSocket silent = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
      String address = "127.0.0.1:" + silent.getLocalPort();
      client.connect(address, SHORT_TIMEOUT.multipliedBy(3), "");

      assertThat(client.ask("cancel", subject)).isEqualTo("true");
      assertThat(atOnce(() -> client.ask("fetch", subject, 1)))
          .contains(address)
          .containsIgnoringCase("deadline");
      assertThat(client.printed("event Publish")).as("attempts after the cancellation").isEmpty();

      client.connect(address, SHORT_TIMEOUT, "");
      assertThat(atOnce(() -> client.ask("stream", subject, 1))).contains("error", address);
    }
  }

  @Test
  void endsAQuietSubscription() {
    client.subscribe(subject, 0);

    assertThat(atOnce(() -> client.ask("unsubscribe", "-"))).isEqualTo("ok");

    var all = ListSubscriptionsRequest.getDefaultInstance();
    Awaitility.await()
        .atMost(BOUND)
        .until(() -> cluster.client(1).admin(BOUND).listSubscriptions(all).getTotal() == 0);
  }

  @Test
  void closingEndsSubscriptionsAndRefusesCalls() {
    client.subscribe(subject, 0);

    assertThat(client.ask("close", "-")).isEqualTo("ok");

    assertThat(atOnce(() -> client.await("ended", 1)))
        .singleElement()
        .asString()
        .startsWith("error");
    assertThat(atOnce(() -> client.publish(subject, "a"))).startsWith("error");
  }

  @Test
  void sendsTheCallersTraceContext() {
    assertThat(client.ask("trace", TRACE)).isEqualTo("ok");
    assertThat(client.ask("publish", subject, "a", "key", 0)).isEqualTo("1");
    assertThat(client.ask("stream", subject, 1)).isEqualTo("2");

    assertThat(client.ask("fetch", subject, 1)).isEqualTo("1 a " + TRACE);
    assertThat(client.ask("fetch", subject, 2)).isEqualTo("2 1 " + TRACE);
    assertThat(client.ask("trace", TRACE.replace('4', '5'))).isEqualTo("ok");
    assertThat(client.ask("publish", subject, "a", "key", 0)).as("in another trace").isEqualTo("1");
  }

  @Test
  void reportsAttemptsAndFramesToItsObserver() {
    client.connect(NOBODY, address(1));

    assertThat(client.publish(subject, "a")).isEqualTo("1");
    assertThat(client.ask("stream", subject, 1)).isEqualTo("2");
    client.subscribe(subject, 2);
    client.await("received", 1);

    assertThat(client.printed("event"))
        .containsSubsequence(
            "Publish " + NOBODY + " 0 true false",
            "Publish " + address(1) + " 1 true true",
            "PublishStream " + address(1) + " 1 false true",
            "SubscribeBatches " + address(1) + " 1 false true");
    assertThat(client.ask("unsubscribe", "-")).isEqualTo("ok");
  }

  @Test
  void reportsMistakesAtOnceWithTheAddress() {
    assertThat(client.publish(subject, "a")).isEqualTo("1");
    assertEverythingFails("a..b", "SUBJECT_INVALID", address(1));
    var place = cluster.node(1).place();
    for (int port : List.of(1, place.httpPort(), place.raftPort())) {
      client.connect("127.0.0.1:" + port);
      assertEverythingFails(subject, "error", "127.0.0.1:" + port);
    }
    // Drivers pass this as one string instead of a list.
    assertThat(client.ask("connect", "a:1;b:2", 1000, ""))
        .contains("error", "a:1;b:2", "HOST:PORT");
  }

  private static void assertEverythingFails(String subject, String... words) {
    assertThat(atOnce(() -> client.publish(subject, "a"))).contains(words);
    assertThat(atOnce(() -> client.ask("reserve", subject, 1))).contains(words);
    assertThat(atOnce(() -> client.ask("stream", subject, 1))).contains(words);
    assertThat(client.ask("subscribe", subject, 0)).isEqualTo("ok");
    assertThat(atOnce(() -> client.await("ended", 1)).get(0)).contains(words);
  }

  private static <T> T atOnce(Supplier<T> action) {
    long began = System.nanoTime();
    T result = action.get();
    assertThat(Duration.ofNanos(System.nanoTime() - began)).as("%s", result).isLessThan(AT_ONCE);
    return result;
  }

  private static List<String> numbered(String format, int count) {
    return IntStream.rangeClosed(1, count).mapToObj(format::formatted).toList();
  }

  private String address(int node) {
    return "127.0.0.1:" + cluster.node(node).place().grpcPort();
  }
}

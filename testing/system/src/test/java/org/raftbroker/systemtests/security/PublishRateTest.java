package org.raftbroker.systemtests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.systemtests.security.SecuredCluster.TIMEOUT;

import java.io.IOException;
import java.net.Socket;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.IntToLongFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.IncIdxRequest;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.ListSubscriptionsRequest;
import org.raftbroker.proto.admin.Tenant;
import org.raftbroker.systemtests.cluster.EnvoyProcess;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.ClientDriver;
import org.raftbroker.systemtests.support.Envoy;
import org.raftbroker.systemtests.support.Inbox;
import org.raftbroker.systemtests.support.Rejection;
import org.raftbroker.systemtests.support.TestLogs;

/** Publishes greedily in every way at once, through the sidecars of three secured nodes. */
@Tag("system")
@Tag("slow")
@Isolated // measures rates
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class PublishRateTest {
  private static final int LIMIT = 20;
  private static final int MESSAGES = 20 * LIMIT;

  /** The messages before the measurement, which include the burst. */
  private static final int UNMEASURED = 5 * LIMIT;

  /** The messages of one of the five measurements. */
  private static final int WINDOW = 3 * LIMIT;

  /** Half of the time for which a library's last message waits. */
  private static final Duration LIBRARY_TIMEOUT = Duration.ofSeconds(10);

  private static final String MESSAGES_HEADER = "raftbroker-messages-per-second";
  private static final List<String> LIBRARIES =
      List.of("java", "go", "python", "python-blocking", "node");
  private static final List<String> METHODS =
      List.of("publish", "batch", "stream", "json", "broadcast", "incidx");

  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final Map<String, ClientDriver> drivers = new HashMap<>();
  private final List<Envoy> sidecars = new ArrayList<>();
  private SecuredCluster cluster;
  private String quietKey;
  private int envoyLimit = 10_000;

  /**
   * An application with its own API key, which publishes to its own subject through one sidecar.
   */
  private record App(String subject, String key, Envoy sidecar) {
    String address() {
      return sidecar.uri("").getAuthority();
    }
  }

  @BeforeAll
  void start(@TempDir Path directory) throws Exception {
    Path program = Envoy.programOrSkip();
    for (String library : LIBRARIES) {
      drivers.put(library, ClientDriver.start(library));
    }
    cluster = new SecuredCluster(directory, "PublishRateTest");
    for (int n = 1; n <= 3; n++) {
      sidecars.add(
          Envoy.start(
              program,
              Envoy.Place.beside(n),
              cluster.nodes,
              EnvoyProcess.securedBy(cluster.certs.resolve("proxies/envoy")),
              directory.resolve("envoy" + n),
              TestLogs.directory("PublishRateTest.envoy" + n + ".log")));
    }
    quietKey = cluster.key("quiet", Action.SUBSCRIBE);
    cluster.grant("key:quiet", ">", Action.PUBLISH);
  }

  @AfterAll
  void stop() {
    threads.shutdownNow();
    drivers.values().forEach(ClientDriver::close);
    sidecars.forEach(Envoy::close);
    if (cluster != null) {
      cluster.close();
    }
  }

  /** Regression test: only unary calls had a limit, and a quota rejected quiet clients. */
  @ParameterizedTest
  @ValueSource(strings = {"client", "tenant"})
  void everyWayToPublishGetsTheLimitBesideAQuietClient(String owner) throws Exception {
    setEnvoyLimit(owner.equals("client") ? LIMIT : 10_000);
    Map<String, Callable<Double>> publishers = new TreeMap<>();
    List<Runnable> quietCalls = new ArrayList<>();
    for (String way : Stream.concat(LIBRARIES.stream(), METHODS.stream()).toList()) {
      String name = owner + "-" + way;
      App app =
          new App(
              name + ".greedy",
              cluster.key(name, Action.PUBLISH, Action.BROADCAST, Action.RESERVE),
              sidecars.get(publishers.size() % 3));
      cluster.tenant(
          name, Tenant.newBuilder().setMessagesPerSecond(owner.equals("tenant") ? LIMIT : 0));
      publishers.put(way, LIBRARIES.contains(way) ? library(way, app) : stub(way, app));
      quietCalls.add(originalPublish(connect(app.address(), quietKey), name + ".quiet"));
    }
    quietCalls.forEach(Runnable::run); // warms up the nodes

    Map<String, Future<Double>> running = new TreeMap<>();
    publishers.forEach((way, publisher) -> running.put(way, threads.submit(publisher)));
    Awaitility.await()
        .pollInterval(Duration.ofSeconds(2))
        .atMost(TIMEOUT)
        .until(() -> {
          quietCalls.forEach(Runnable::run);
          return running.values().stream().allMatch(Future::isDone);
        });

    Map<String, Double> rates = new TreeMap<>();
    running.forEach(
        (way, rate) -> rates.put(way, assertThat(rate).as(way).succeedsWithin(TIMEOUT).actual()));
    System.out.println("messages per second with a " + owner + " limit of " + LIMIT + ": " + rates);
    assertThat(rates)
        .allSatisfy((way, rate) -> assertThat(rate).as(way).isBetween(0.85 * LIMIT, 1.15 * LIMIT));
  }

  @Test
  void callerWithoutPermissionUsesNoQuota() throws Exception {
    cluster.tenant("private", Tenant.newBuilder().setBytesPerSecond(1));
    NodeClient outsider = connect(cluster.address(1), cluster.key("outsider", Action.PUBLISH));

    assertThat(Rejection.of(() -> outsider.publish("private.a", "x".repeat(100))).reason())
        .isEqualTo("NOT_PERMITTED");
  }

  @Test
  void onlyAProxyCanStateALimit() throws Exception {
    NodeClient direct =
        cluster.client(
            cluster.address(1),
            null,
            Map.of("authorization", "Bearer " + quietKey, "raftbroker-bytes-per-second", "1"));

    assertThat(direct.publish("direct", "x".repeat(100))).isOne();
  }

  /** Regression test: all subscribers were listed with Envoy's socket. */
  @Test
  void listingsNameTheClient() throws Exception {
    NodeClient client = connect(sidecars.get(0).uri("").getAuthority(), quietKey);
    var inbox =
        Inbox.open(
            client,
            BrokerGrpc.getSubscribeMethod(),
            SubscribeRequest.newBuilder().setSubject("quiet.a").build());
    try (inbox) {
      assertThat(cluster.nodes.clients())
          .flatMap(node ->
              node.admin(TIMEOUT)
                  .listSubscriptions(ListSubscriptionsRequest.getDefaultInstance())
                  .getSubscriptionsList())
          .map(subscription -> subscription.getClient())
          .singleElement()
          .asString()
          .startsWith("key:quiet@");
    }
  }

  /** Regression test: Envoy buffered and scanned the whole request first. */
  @Test
  void unauthenticatedJsonIsRejectedBeforeItIsUploaded() throws Exception {
    try (Socket socket =
        cluster
            .context(null)
            .getSocketFactory()
            .createSocket("127.0.0.1", sidecars.get(0).uri("").getPort())) {
      socket.setSoTimeout(20_000);
      String start =
          "POST /broker.Broker/Publish HTTP/1.1\r\nhost: a\r\ncontent-type: application/json\r\ncontent-length: 12000000\r\n\r\n{";

      socket.getOutputStream().write(start.getBytes(StandardCharsets.US_ASCII));

      assertThat(socket.getInputStream().readNBytes(12)).asString().isEqualTo("HTTP/1.1 401");
    }
  }

  private void setEnvoyLimit(int limit) {
    var change = Map.of("\"" + envoyLimit + "\"", "\"" + limit + "\"");
    sidecars.forEach(sidecar -> sidecar.change("publish-rate.yaml", change));
    envoyLimit = limit;
  }

  /**
   * Returns a task that streams all messages at once, and returns the rate at which they were
   * stored.
   */
  private Callable<Double> library(String language, App app) throws IOException {
    Path secrets = Files.createDirectories(cluster.certs.resolve(app.subject));
    for (String file : List.of("ca.crt", "tls.crt", "tls.key")) {
      Files.copy(cluster.certs.resolve("clients/shop").resolve(file), secrets.resolve(file));
    }
    Files.writeString(secrets.resolve("token"), app.key);
    ClientDriver driver = Objects.requireNonNull(drivers.get(language));
    driver.connect(app.address(), LIBRARY_TIMEOUT, secrets.toString());
    assertThat(driver.publish("forbidden", "a")).startsWith("error NOT_PERMITTED");
    driver.connect(app.address(), LIBRARY_TIMEOUT, secrets.toString());
    return () -> {
      assertThat(driver.ask("stream", app.subject, MESSAGES))
          .as(language)
          .isEqualTo(
              IntStream.rangeClosed(1, MESSAGES)
                  .mapToObj(Integer::toString)
                  .collect(Collectors.joining(",")));
      assertThat(driver.printed("event"))
          .as("failed attempts of " + language)
          .noneMatch(event -> event.endsWith("false"));
      return medianRate(id -> publishedAtMillis(app, id));
    };
  }

  /**
   * Returns a task that sends all messages on four connections, and returns the rate of the
   * responses.
   */
  private Callable<Double> stub(String method, App app) throws Exception {
    List<Long> millis = Collections.synchronizedList(new ArrayList<>());
    List<Callable<Boolean>> connections = new ArrayList<>();
    for (int i = 0; i < 4; i++) {
      Callable<Integer> call = method.equals("json") ? jsonCall(app) : grpcCall(method, app);
      connections.add(() -> {
        while (millis.size() < MESSAGES) {
          millis.addAll(Collections.nCopies(call.call(), System.currentTimeMillis()));
        }
        return true;
      });
    }
    return () -> {
      for (Future<Boolean> connection : threads.invokeAll(connections)) {
        connection.get();
      }
      return medianRate(number -> millis.get(number - 1));
    };
  }

  /** Returns a call, which returns how many messages it has published. */
  private Callable<Integer> grpcCall(String method, App app) throws Exception {
    var broker = BrokerGrpc.newBlockingV2Stub(connect(app.address(), app.key).channel());
    var message = PublishRequest.newBuilder().setSubject(app.subject).build();
    var five = Collections.nCopies(5, message);
    return switch (method) {
      case "publish" -> () -> Long.signum(broker.publish(message).getId());
      case "broadcast" -> () -> broker.broadcast(message).getAck() ? 1 : 0;
      case "incidx" ->
          () ->
              Long.signum(
                  broker
                      .incIdx(IncIdxRequest.newBuilder().setSubject(app.subject).build())
                      .getNewIdx());
      case "batch" ->
          () ->
              stored(
                  broker
                      .publishBatch(PublishBatchRequest.newBuilder().addAllMessages(five).build())
                      .getResultsList());
      default ->
          () -> {
            var stream = broker.publishStream();
            stream.write(PublishStreamRequest.newBuilder().addAllMessages(five).build());
            stream.halfClose();
            int count = 0;
            while (stream.hasNext()) {
              count += stored(stream.read().getResultsList());
            }
            return count;
          };
    };
  }

  private Callable<Integer> jsonCall(App app) throws Exception {
    HttpClient http = HttpClient.newBuilder().sslContext(cluster.context(null)).build();
    HttpRequest request =
        HttpRequest.newBuilder(app.sidecar.uri("/broker.Broker/Publish"))
            .headers(
                "content-type",
                "application/json",
                "authorization",
                "Bearer " + app.key,
                MESSAGES_HEADER,
                "0")
            .POST(BodyPublishers.ofString("{\"subject\": \"" + app.subject + "\"}"))
            .build();
    return () -> {
      assertThat(http.send(request, BodyHandlers.ofString()).body()).startsWith("{\"id\"");
      return 1;
    };
  }

  private static Runnable originalPublish(NodeClient client, String subject) {
    var broker = org.raftbroker.systemtests.original.BrokerGrpc.newBlockingStub(client.channel());
    var message =
        org.raftbroker.systemtests.original.PublishRequest.newBuilder().setSubject(subject).build();
    return () ->
        assertThat(broker.withDeadlineAfter(LIBRARY_TIMEOUT).publish(message).getId()).isPositive();
  }

  /** Connects a client that claims to have no limit. */
  private NodeClient connect(String address, String key) throws Exception {
    return cluster.client(
        address, null, Map.of("authorization", "Bearer " + key, MESSAGES_HEADER, "0"));
  }

  private static int stored(List<PublishResult> results) {
    assertThat(results).noneMatch(PublishResult::hasError);
    return results.size();
  }

  private long publishedAtMillis(App app, long id) {
    return cluster
        .nodes
        .client(1)
        .broker(TIMEOUT)
        .fetch(FetchRequest.newBuilder().setSubject(app.subject).setId(id).build())
        .getPublishedAtMillis();
  }

  /**
   * Returns the median rate of consecutive windows, given the time of the n-th message.
   *
   * <p>The mean would depend on the host. If it stalls for over a second, waiting publishers lose
   * tokens, and a sidecar turns to another node, whose bucket allows another burst.
   */
  private static double medianRate(IntToLongFunction millisOf) {
    double[] rates =
        IntStream.iterate(UNMEASURED, start -> start < MESSAGES, start -> start + WINDOW)
            .mapToLong(start -> millisOf.applyAsLong(start + WINDOW) - millisOf.applyAsLong(start))
            .mapToDouble(millis -> WINDOW * 1000.0 / millis)
            .sorted()
            .toArray();
    return rates[rates.length / 2];
  }
}

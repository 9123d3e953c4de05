package org.raftbroker.server.http;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.io.OutputStream;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.health.Condition;
import org.raftbroker.cluster.health.NodeHealth;
import org.raftbroker.config.Address;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.server.metrics.BrokerMetrics;

class HttpFrontTest {
  private static final HttpLimits LIMITS =
      new HttpLimits(4, Duration.ofSeconds(1), Duration.ofSeconds(30));

  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  private final BrokerMetrics metrics = new BrokerMetrics();
  private final HttpClient client =
      HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).connectTimeout(TIMEOUT).build();

  private volatile NodeHealth readiness = new NodeHealth(List.of());
  private Address address;
  private HttpFront front;

  @BeforeEach
  void start() throws IOException {
    address = freeAddress();
    front = new HttpFront(address, LIMITS, metrics, () -> readiness, Pages.NONE, null);
    front.start();
  }

  @AfterEach
  void stop() {
    front.close();
    metrics.close();
  }

  @Test
  void runningProcessIsHealthy() throws Exception {
    HttpResponse<String> response = get("/healthz");

    assertThat(response.statusCode()).isEqualTo(200);
    assertThat(response.body()).isEqualTo("ok\n");
  }

  @Test
  void readinessIsEvaluatedPerRequestAndListsReasons() throws Exception {
    HttpResponse<String> before = get("/readyz");
    readiness =
        new NodeHealth(
            List.of(
                new Condition(Condition.Type.SHARD_UNAVAILABLE, "shard 0 has no leader"),
                new Condition(Condition.Type.UPGRADE, "a \"quoted\" one")));
    HttpResponse<String> after = get("/readyz");

    assertThat(before.statusCode()).isEqualTo(200);
    assertThat(before.body()).isEqualTo("{\"ready\":true,\"reasons\":[]}\n");
    assertThat(after.statusCode()).isEqualTo(503);
    assertThat(after.body())
        .isEqualTo(
            "{\"ready\":false,\"reasons\":[\"shard 0 has no leader\",\"a \\\"quoted\\\" one\"]}\n");
    assertThat(after.headers().firstValue("Content-Type")).contains("application/json");
  }

  @Test
  void servesMetricsInPrometheusTextFormat() throws Exception {
    metrics.onPublished(3, 300, 1_000_000);

    HttpResponse<String> response = get("/metrics");

    assertThat(response.statusCode()).isEqualTo(200);
    assertThat(response.headers().firstValue("Content-Type"))
        .contains("text/plain; version=0.0.4; charset=utf-8");
    assertThat(response.body()).contains("\nbroker_messages_published_total 3.0\n");
  }

  @Test
  void indexLinksToEveryPage() throws Exception {
    String index = get("/").body();

    for (String path : List.of("/metrics", "/healthz", "/readyz")) {
      assertThat(index).contains("<a href=\"" + path + "\">");
      assertThat(get(path).statusCode()).isEqualTo(200);
    }
  }

  @Test
  void unknownPathIsNotFound() throws Exception {
    assertThat(get("/metrics/").statusCode()).isEqualTo(404);
    assertThat(get("/%2e%2e/etc/passwd").statusCode()).isEqualTo(404);
    assertThat(get("/healthz?verbose").statusCode()).isEqualTo(200);
  }

  @Test
  void allowsOnlyGetAndHead() throws Exception {
    HttpResponse<String> response =
        client.send(
            request("/healthz")
                .POST(HttpRequest.BodyPublishers.ofString("x".repeat(200_000)))
                .build(),
            HttpResponse.BodyHandlers.ofString());

    assertThat(response.statusCode()).isEqualTo(405);
    assertThat(response.headers().firstValue("Allow")).contains("GET, HEAD");
  }

  @Test
  void headReturnsContentLengthWithoutBody() throws Exception {
    HttpResponse<String> response =
        client.send(
            request("/healthz").method("HEAD", HttpRequest.BodyPublishers.noBody()).build(),
            HttpResponse.BodyHandlers.ofString());

    assertThat(response.statusCode()).isEqualTo(200);
    assertThat(response.headers().firstValue("Content-Length")).contains("3");
    assertThat(response.body()).isEmpty();
  }

  @Test
  void handlerFailureReturnsAnErrorResponse() throws Exception {
    Address other = freeAddress();
    HttpFront broken =
        new HttpFront(
            other,
            LIMITS,
            metrics,
            () -> {
              throw new IllegalStateException("expected by the test: readiness is broken");
            },
            Pages.NONE,
            null);
    broken.start();
    try (broken) {
      HttpResponse<String> response =
          client.send(
              HttpRequest.newBuilder(URI.create("http://" + other + "/readyz"))
                  .timeout(TIMEOUT)
                  .build(),
              HttpResponse.BodyHandlers.ofString());

      assertThat(response.statusCode()).isEqualTo(500);
      assertThat(response.body()).doesNotContain("expected by the test");
    }
  }

  @Test
  void malformedRequestClosesOnlyItsConnection() throws Exception {
    for (String garbage :
        List.of(
            "\u0000\u0001\u0002\r\n\r\n",
            "GET\r\n\r\n",
            "GET / HTTP/1.1\r\nContent-Length: x\r\n\r\n")) {
      try (Socket socket = connect()) {
        send(socket, garbage);
        // The server may send any response, but must close the connection.
        socket.getInputStream().readAllBytes();
      }
    }

    assertThat(get("/healthz").statusCode()).isEqualTo(200);
  }

  @Test
  void slowClientsAreDisconnectedAndDoNotBlockOthers() throws Exception {
    List<Socket> slow = new ArrayList<>();
    try {
      for (int i = 0; i < 3 * LIMITS.threads(); i++) {
        Socket socket = connect();
        send(socket, "GET /healthz HTTP/1.1\r\nHost: ");
        slow.add(socket);
      }

      assertThat(get("/metrics").statusCode()).isEqualTo(200);
      for (Socket socket : slow) {
        assertThat(socket.getInputStream().readAllBytes()).isEmpty();
      }
    } finally {
      for (Socket socket : slow) {
        socket.close();
      }
    }
  }

  /** Regression test: 130 idle connections blocked the probes of a healthy node. */
  @Test
  void evictsIdleConnectionsToMakeRoomForProbes() throws Exception {
    List<Socket> silent = new ArrayList<>();
    try {
      for (int i = 0; i < 130; i++) {
        silent.add(connect());
      }

      assertThat(get("/healthz").statusCode()).isEqualTo(200);
      assertThat(front.connections().connections()).isEqualTo(HttpFront.MAX_CONNECTIONS);
    } finally {
      for (Socket socket : silent) {
        socket.close();
      }
    }
  }

  /** Regression test: a connection with a request in progress was never evicted. */
  @Test
  void evictsIncompleteRequestsToMakeRoomForProbes() throws Exception {
    List<Socket> busy = new ArrayList<>();
    try {
      for (int i = 0; i < HttpFront.MAX_CONNECTIONS; i++) {
        busy.add(connect());
        send(busy.get(i), "POST /healthz HTTP/1.1\r\nContent-Length: 9\r\n\r\n");
        assertThat(busy.get(i).getInputStream().read()).isEqualTo('H');
      }

      assertThat(get("/healthz").statusCode()).isEqualTo(200);
    } finally {
      for (Socket socket : busy) {
        socket.close();
      }
    }
  }

  @Test
  void tooManyHeadersCloseTheConnection() throws Exception {
    try (Socket socket = connect()) {
      send(
          socket,
          "GET /healthz HTTP/1.1\r\n" + "a:\r\n".repeat(2 * BoundedHeaders.MAX_HEADERS) + "\r\n");

      assertThat(socket.getInputStream().readAllBytes()).isEmpty();
    }
  }

  @Test
  void metricsOnLoopbackRejectDnsRebinding() throws Exception {
    try (Socket socket = connect()) {
      send(socket, "GET /metrics HTTP/1.1\r\nHost: rebound.example\r\n\r\n");

      assertThat(socket.getInputStream().readNBytes(12)).asString().isEqualTo("HTTP/1.1 403");
    }
  }

  @Test
  void servesSequentialRequestsOnOneConnection() throws Exception {
    try (Socket socket = connect()) {
      for (String path : List.of("/healthz", "/nothing", "/metrics")) {
        send(socket, "GET " + path + " HTTP/1.1\r\nHost: x\r\n\r\n");
        assertThat(socket.getInputStream().readNBytes(9)).asString().isEqualTo("HTTP/1.1 ");
        await().atMost(TIMEOUT).until(() -> socket.getInputStream().available() > 0);
        socket.getInputStream().skipNBytes(socket.getInputStream().available());
      }
    }
  }

  @Test
  void scrapesRunConcurrently() {
    List<CompletableFuture<HttpResponse<String>>> scrapes = new ArrayList<>();
    for (int i = 0; i < 40; i++) {
      scrapes.add(
          client.sendAsync(request("/metrics").build(), HttpResponse.BodyHandlers.ofString()));
    }

    assertThat(scrapes)
        .allSatisfy(scrape -> {
          assertThat(scrape.join().statusCode()).isEqualTo(200);
          assertThat(scrape.join().body()).contains("broker_build_info");
        });
  }

  @Test
  void addressInUseErrorNamesTheSetting() {
    HttpFront second = new HttpFront(address, LIMITS, metrics, () -> readiness, Pages.NONE, null);

    assertThatThrownBy(second::start)
        .isInstanceOf(IOException.class)
        // The operating system translates the reason.
        .hasMessageStartingWith("cannot listen on " + address + " for HTTP (")
        .hasMessageEndingWith(
            "); stop the process that uses the address, or change this member's http address or listen.http");
    second.close();
  }

  @Test
  void nonLocalAddressErrorNamesTheSetting() {
    HttpFront elsewhere =
        new HttpFront(
            new Address("no-such-host.invalid", 9391),
            LIMITS,
            metrics,
            () -> readiness,
            Pages.NONE,
            null);

    assertThatThrownBy(elsewhere::start)
        .isInstanceOf(IOException.class)
        .hasMessageContaining("cannot listen on no-such-host.invalid:9391 for HTTP")
        .hasMessageContaining("listen.http");
    elsewhere.close();
  }

  @Test
  void closeReleasesThePort() throws Exception {
    front.close();
    front.close();

    try (HttpFront next =
        new HttpFront(address, LIMITS, metrics, () -> readiness, Pages.NONE, null)) {
      next.start();
      assertThat(get("/healthz").statusCode()).isEqualTo(200);
    }
  }

  private HttpResponse<String> get(String path) throws IOException, InterruptedException {
    return client.send(request(path).build(), HttpResponse.BodyHandlers.ofString());
  }

  private HttpRequest.Builder request(String path) {
    return HttpRequest.newBuilder(URI.create("http://" + address + path)).timeout(TIMEOUT);
  }

  private Socket connect() throws IOException {
    Socket socket = new Socket(address.host(), address.port());
    socket.setSoTimeout((int) TIMEOUT.toMillis());
    return socket;
  }

  private static void send(Socket socket, String text) throws IOException {
    OutputStream out = socket.getOutputStream();
    out.write(text.getBytes(StandardCharsets.ISO_8859_1));
    out.flush();
  }

  private static Address freeAddress() {
    return new Address("127.0.0.1", PortBlock.onePort());
  }
}

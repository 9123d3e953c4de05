package org.raftbroker.systemtests.limits;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.util.concurrent.ListenableFuture;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.TestReporter;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.Subscription;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResponse;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PullRequest;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.proto.admin.DescribeNodeRequest;
import org.raftbroker.proto.admin.Tenant;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.monitoring.Yaml;
import org.raftbroker.systemtests.support.Envoy;
import org.raftbroker.systemtests.support.Inbox;
import org.raftbroker.systemtests.support.LossyProxy;
import org.raftbroker.systemtests.support.Rejection;
import org.raftbroker.systemtests.support.SharedCluster;
import org.raftbroker.systemtests.support.SteadyPublisher;
import org.raftbroker.systemtests.support.TestLogs;

/**
 * Tests real nodes behind an Envoy configured from {@code deploy/helm/envoy}: which calls Envoy
 * admits, how it rejects calls, and that no messages are lost or duplicated.
 */
@Tag("system")
@Isolated // timing-sensitive
@SharedCluster.Usual
@Tag("slow")
class EnvoyTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  /** How long to measure a rate limit. Configurable with a system property. */
  private static final Duration MEASURED =
      Duration.ofSeconds(Integer.getInteger("envoy.seconds", 6));

  /** How long to watch a subscription under load. Configurable with a system property. */
  private static final Duration WATCHED =
      Duration.ofSeconds(Integer.getInteger("envoy.subscriptionSeconds", 8));

  private static final int LIMIT = 100;
  private static final String ORIGIN = "https://console.example";

  private static final String HEALTHY =
      "envoy_cluster_membership_healthy{envoy_cluster_name=\"nodes\"}";

  private static final String NOT_CONNECTED =
      "envoy_cluster_upstream_rq_pending_failure_eject{envoy_cluster_name=\"nodes\"}";

  private @TempDir Path directory;
  private Path program = Path.of("");
  private Path log = Path.of("");

  @BeforeEach
  void findEnvoy(TestInfo test) {
    program = Envoy.programOrSkip();
    log =
        TestLogs.directory("EnvoyTest")
            .resolve(test.getTestMethod().orElseThrow().getName() + ".log");
  }

  private Envoy start(Envoy.Place place, LocalCluster cluster, Map<String, String> changes) {
    return Envoy.start(program, place, cluster, changes, directory, log);
  }

  @Test
  void enforcesPerClientRateLimitWithoutAffectingSubscriptions(
      LocalCluster cluster, TestReporter reporter) throws InterruptedException {
    // Make the idle timeout much shorter than the lifetime of the idle subscription.
    Map<String, String> changes =
        Map.of(
            Envoy.PUBLISH_LIMIT,
            Envoy.publishLimit(LIMIT),
            "idle_timeout: 3600s",
            "idle_timeout: 1s");
    try (Envoy envoy = start(Envoy.Place.IN_FRONT_OF_ALL, cluster, changes);
        NodeClient alice = envoy.clientWithCertificate("alice");
        NodeClient bob = envoy.clientAt("127.0.0.2");
        NodeClient carol = envoy.clientAt("127.0.0.3");
        Inbox<MessageResponse> busy = subscribe(carol, "envoy.busy");
        Inbox<MessageResponse> quiet = subscribe(carol, "envoy.quiet")) {
      long begin = System.nanoTime();
      try (SteadyPublisher ofAlice = SteadyPublisher.start(alice, "envoy.busy", 3 * LIMIT);
          SteadyPublisher ofBob = SteadyPublisher.start(bob, "envoy.busy", 3 * LIMIT);
          SteadyPublisher ofCarol = SteadyPublisher.start(carol, "envoy.busy", LIMIT / 5)) {
        Awaitility.await("both clients have used up their initial burst")
            .atMost(TIMEOUT)
            .until(() -> ofAlice.limited() > 0 && ofBob.limited() > 0);
        awaitPassed(MEASURED.plusSeconds(1), System.nanoTime());
        awaitPassed(WATCHED, begin);
        ofAlice.stop();
        ofBob.stop();
        ofCarol.stop();

        Map<Long, String> acknowledged = new HashMap<>();
        for (SteadyPublisher publisher : new SteadyPublisher[] {ofAlice, ofBob, ofCarol}) {
          assertThat(publisher.failures()).isEmpty();
          acknowledged.putAll(publisher.acknowledged());
        }
        int limited = ofAlice.limited() + ofBob.limited();
        Awaitility.await("the log has a line of each call")
            .atMost(TIMEOUT)
            .until(() -> envoy.calls().stream().filter(EnvoyTest::isLimited).count() == limited);
        double rateOfAlice =
            admittedPerSecond(envoy, call -> call.certificate().equals("CN=alice"));
        double rateOfBob = admittedPerSecond(envoy, call -> call.client().startsWith("127.0.0.2:"));
        reporter.publishEntry(
            "outcome",
            String.format(
                "%d/s offered, limit %d/s, over %d s: %.1f/s with a certificate, %.1f/s by address;"
                    + " a subscription of %.0f s got %d messages",
                3 * LIMIT,
                LIMIT,
                MEASURED.toSeconds(),
                rateOfAlice,
                rateOfBob,
                (System.nanoTime() - begin) / 1e9,
                acknowledged.size()));
        assertThat(rateOfAlice).as("of alice").isBetween(LIMIT * 0.95, LIMIT * 1.05);
        assertThat(rateOfBob).as("of bob").isBetween(LIMIT * 0.95, LIMIT * 1.05);
        assertThat(ofCarol.limited()).as("of a client within the limit").isZero();
        for (long id = 1; id <= acknowledged.size(); id++) {
          MessageResponse message = busy.take();
          assertThat(message.getId()).isEqualTo(id);
          assertThat(message.getBody().toStringUtf8()).isEqualTo(acknowledged.get(id));
        }
        cluster.client(1).publish("envoy.quiet", "at last");
        assertThat(quiet.take().getBody().toStringUtf8()).isEqualTo("at last");
      }
    }
  }

  /**
   * Returns the rate at which a client's calls got through. The measurement starts with the first
   * rejected call, when the client has used up its initial burst. It uses Envoy's clock, because a
   * busy machine responds late.
   */
  private static double admittedPerSecond(Envoy envoy, Predicate<Envoy.Call> ofClient) {
    List<Envoy.Call> calls = envoy.calls().stream().filter(ofClient).toList();
    Instant from =
        calls.stream()
            .filter(EnvoyTest::isLimited)
            .map(Envoy.Call::at)
            .min(Comparator.naturalOrder())
            .orElseThrow();
    Instant to = from.plus(MEASURED);
    long admitted =
        calls.stream()
            .filter(call -> call.at().isAfter(from) && !call.at().isAfter(to))
            .filter(call -> call.status().equals("OK"))
            .count();
    return admitted / (double) MEASURED.toSeconds();
  }

  private static boolean isLimited(Envoy.Call call) {
    return call.status().equals("RESOURCE_EXHAUSTED");
  }

  private static void awaitPassed(Duration time, long sinceNanos) {
    Awaitility.await("time passes")
        .atMost(time.plus(TIMEOUT))
        .pollInterval(Duration.ofMillis(20))
        .until(() -> System.nanoTime() - sinceNanos >= time.toNanos());
  }

  @Test
  void ejectsKilledNodeWithoutDuplicatingPublishes(LocalCluster cluster)
      throws InterruptedException {
    Map<String, String> changes = Map.of(Envoy.PUBLISH_LIMIT, Envoy.publishLimit(100_000));
    try (Envoy envoy = start(Envoy.Place.IN_FRONT_OF_ALL, cluster, changes);
        NodeClient client = envoy.clientAt("127.0.0.1");
        SteadyPublisher publisher = SteadyPublisher.start(client, "envoy.killed", 200)) {
      Awaitility.await("publishes are under way")
          .atMost(TIMEOUT)
          .until(() -> publisher.acknowledged().size() > 100);

      cluster.node(2).kill();

      Awaitility.await("Envoy has noticed").atMost(TIMEOUT).until(() -> envoy.metric(HEALTHY) == 2);
      publisher.stop();
      for (int i = 0; i < 50; i++) {
        client.publish("envoy.after", "at another node");
      }
      Set<String> bodies = new HashSet<>();
      Map<Long, String> acknowledged = publisher.acknowledged();
      long last = client.publish("envoy.killed", "the last");
      try (Inbox<MessageResponse> all =
          Inbox.open(
              cluster.client(1),
              BrokerGrpc.getSubscribeMethod(),
              SubscribeRequest.newBuilder().setSubject("envoy.killed").setFromId(1).build())) {
        for (long id = 1; id <= last; id++) {
          MessageResponse message = all.take();
          String body = message.getBody().toStringUtf8();
          assertThat(message.getId()).isEqualTo(id);
          assertThat(bodies.add(body)).as("\"%s\" is there once", body).isTrue();
          assertThat(acknowledged.getOrDefault(id, body)).isEqualTo(body);
        }
      }
      assertThat(bodies).containsAll(acknowledged.values());
      cluster.restart(2);
      Awaitility.await("the node gets calls again")
          .atMost(TIMEOUT)
          .until(() -> envoy.metric(HEALTHY) == 3);
    }
  }

  @Test
  void doesNotRetryAPublishWhoseResponseIsLost(LocalCluster cluster) throws InterruptedException {
    int count = 20;
    try (LossyProxy wire = new LossyProxy(cluster.node(2).place().grpcPort());
        Envoy envoy =
            start(
                Envoy.Place.IN_FRONT_OF_ALL,
                cluster,
                Map.of(
                    "address: n2, port_value: 9091",
                    "address: 127.0.0.1, port_value: " + wire.port()));
        NodeClient client = envoy.clientAt("127.0.0.1");
        Inbox<MessageResponse> stored = subscribe(cluster.client(1), "envoy.lost")) {
      // Envoy may start routing to a node a second after its metrics show the node as healthy.
      double before = publishedAt(cluster.node(2));
      Awaitility.await("node 2 gets calls, too")
          .atMost(TIMEOUT)
          .pollInterval(Duration.ofMillis(20))
          .until(() -> {
            client.publish("envoy.connected", "by some node");
            return publishedAt(cluster.node(2)) > before;
          });
      wire.loseResponses();
      List<ListenableFuture<PublishResponse>> responses = new ArrayList<>();
      for (int i = 1; i <= count; i++) {
        responses.add(
            BrokerGrpc.newFutureStub(client.channel())
                .withDeadlineAfter(TIMEOUT.toSeconds(), TimeUnit.SECONDS)
                .publish(message("envoy.lost", "message " + i)));
      }
      Set<String> bodies = new HashSet<>();
      for (int i = 1; i <= count; i++) {
        bodies.add(stored.take().getBody().toStringUtf8());
      }
      assertThat(bodies).hasSize(count);

      wire.cut();

      int lost = 0;
      for (ListenableFuture<PublishResponse> response : responses) {
        try {
          assertThat(response.get().getId()).isBetween(1L, (long) count);
        } catch (ExecutionException e) {
          assertThat(Status.fromThrowable(e).getCode()).isEqualTo(Status.Code.UNAVAILABLE);
          lost++;
        }
      }
      assertThat(lost).as("publishes by way of node 2").isPositive();
      assertThat(cluster.client(3).publish("envoy.lost", "the next")).isEqualTo(count + 1);
    }
  }

  /** Regression test: the stream ended with UNKNOWN, which clients do not retry. */
  @Test
  void streamThatOverflowsTheRetryBufferEndsWithUnavailable(LocalCluster cluster) {
    try (LossyProxy wire = new LossyProxy(cluster.node(1).place().grpcPort());
        Envoy envoy =
            start(
                Envoy.Place.BESIDE_NODE_1,
                cluster,
                Map.of(
                    "address: 127.0.0.1, port_value: 9091",
                    "address: 127.0.0.1, port_value: " + wire.port(),
                    "address: broker-peers, port_value: 9091",
                    "address: 127.0.0.1, port_value: " + wire.port(),
                    "base_interval: 0.025s, max_interval: 0.25s",
                    "base_interval: 864000s, max_interval: 864000s"));
        NodeClient client = envoy.clientAt("127.0.0.1")) {
      wire.cut();
      Awaitility.await("no node is healthy")
          .atMost(TIMEOUT)
          .until(() -> envoy.metric(HEALTHY) == 0);
      CompletableFuture<Status> ended = new CompletableFuture<>();
      var stream = open(client, BrokerGrpc.getPublishStreamMethod(), ended);
      Awaitility.await("the stream waits for a retry")
          .atMost(TIMEOUT)
          .until(() -> envoy.metric(NOT_CONNECTED) == 1);

      stream.sendMessage(
          PublishStreamRequest.newBuilder()
              .addMessages(message("envoy.overflow", "x".repeat(2 << 20)))
              .build());

      Status status = assertThat(ended).succeedsWithin(TIMEOUT).actual();
      assertThat(status.getDescription()).contains("buffer limit");
      assertThat(status.getCode()).isEqualTo(Status.Code.UNAVAILABLE);
    }
  }

  @Test
  void stalledRequestEndsWithUnavailable(LocalCluster cluster) {
    var shortTimeout = Map.of("idle_timeout: 60s", "idle_timeout: 1s");
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, shortTimeout);
        NodeClient client = envoy.clientAt("127.0.0.1")) {
      // A streaming call sends its headers without waiting for a message.
      var publish = BrokerGrpc.getPublishMethod().toBuilder().setType(MethodType.CLIENT_STREAMING);
      CompletableFuture<Status> ended = new CompletableFuture<>();

      open(client, publish.build(), ended);

      Status status = assertThat(ended).succeedsWithin(TIMEOUT).actual();
      assertThat(status.getDescription()).contains("stream timeout");
      assertThat(status.getCode()).isEqualTo(Status.Code.UNAVAILABLE);
    }
  }

  private static <Q, R> ClientCall<Q, R> open(
      NodeClient client, MethodDescriptor<Q, R> method, CompletableFuture<Status> ended) {
    ClientCall<Q, R> call = client.channel().newCall(method, CallOptions.DEFAULT);
    call.start(
        new ClientCall.Listener<>() {
          @Override
          public void onClose(Status status, Metadata trailers) {
            ended.complete(status);
          }
        },
        new Metadata());
    return call;
  }

  private static double publishedAt(BrokerProcess node) {
    return node.httpBody("/metrics")
        .lines()
        .filter(line -> line.startsWith("broker_messages_published_total"))
        .mapToDouble(line -> Double.parseDouble(line.substring(line.lastIndexOf(' ') + 1)))
        .sum();
  }

  @Test
  void javaClientPresentsItsCertificate(LocalCluster cluster) throws Exception {
    try (Envoy envoy = start(Envoy.Place.IN_FRONT_OF_ALL, cluster, Map.of());
        BrokerClient client =
            BrokerClient.builder(envoy.uri("").getAuthority())
                .credentials(envoy.certificates().ofJavaClient("java"))
                .build();
        Subscription subscription = client.subscribe("envoy.java", StartAt.earliest());
        Publisher publisher = client.publisher()) {
      ByteString body = ByteString.copyFromUtf8("through TLS");

      assertThat(client.publish("envoy.java", body).get(30, TimeUnit.SECONDS)).isEqualTo(1);
      assertThat(publisher.publish("envoy.java", body).get(30, TimeUnit.SECONDS)).isEqualTo(2);

      assertThat(subscription.next().getBody()).isEqualTo(body);
      assertThat(subscription.next().getId()).isEqualTo(2);
      assertThat(client.fetch("envoy.java", 1)).succeedsWithin(TIMEOUT);
      Awaitility.await("the log has the fetch with the client's name")
          .atMost(TIMEOUT)
          .until(() -> envoy.calls().stream().anyMatch(c -> c.certificate().equals("CN=java")));
    }
  }

  @Test
  void tenantQuotaLimitsALibraryClientWithoutAuthentication(LocalCluster cluster) throws Exception {
    var tenant = Tenant.newBuilder().setName("envoy").addSubjects("envoy.quota.>");
    var change = ChangeAccessRequest.newBuilder().setSetTenant(tenant.setMessagesPerSecond(5));
    var _ = cluster.client(1).admin(TIMEOUT).changeAccess(change.build());
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, Map.of());
        BrokerClient client =
            BrokerClient.builder(envoy.uri("").getAuthority())
                .credentials(envoy.certificates().ofJavaClient("java"))
                .build()) {
      long began = System.nanoTime();

      for (long id = 1; id <= 30; id++) {
        assertThat(client.publish("envoy.quota.a", ByteString.EMPTY))
            .succeedsWithin(TIMEOUT)
            .isEqualTo(id);
      }

      assertThat(Duration.ofNanos(System.nanoTime() - began)).isGreaterThan(Duration.ofSeconds(4));
    }
  }

  /** Regression test: clients never reconnected, so a new node received no connections. */
  @Test
  void anOldConnectionIsReplacedWhileItsSubscriptionContinues(LocalCluster cluster)
      throws Exception {
    var shortLife = Map.of("max_connection_duration: 1800s", "max_connection_duration: 1s");
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, shortLife);
        BrokerClient client =
            BrokerClient.builder(envoy.uri("").getAuthority())
                .credentials(envoy.certificates().ofJavaClient("java"))
                .build();
        Subscription subscription = client.subscribe("envoy.age", StartAt.earliest())) {
      Awaitility.await("fetches have used two connections")
          .atMost(TIMEOUT)
          .until(() -> {
            long id = client.publish("envoy.age", ByteString.EMPTY).get(30, TimeUnit.SECONDS);
            assertThat(subscription.next().getId()).isEqualTo(id);
            assertThat(client.fetch("envoy.age", id)).succeedsWithin(TIMEOUT);
            return envoy.calls().stream()
                    .filter(call -> call.method().endsWith("/Fetch"))
                    .map(Envoy.Call::client)
                    .distinct()
                    .count()
                > 1;
          });

      assertThat(envoy.calls()).noneMatch(call -> call.method().contains("Subscribe"));
    }
  }

  @Test
  void routesOnlyClientApisAndPreventsIdentitySpoofing(LocalCluster cluster) {
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, Map.of());
        NodeClient client = envoy.clientAt("127.0.0.1")) {
      assertThat(client.publish("envoy.limits", "within the limit")).isEqualTo(1);
      assertThat(
              Rejection.of(() ->
                      client.admin(TIMEOUT).describeNode(DescribeNodeRequest.getDefaultInstance()))
                  .code())
          .isEqualTo(Status.Code.UNIMPLEMENTED);

      envoy.changeLimits(Map.of(Envoy.PUBLISH_LIMIT, Envoy.publishLimit(1)));
      Awaitility.await("the new limit holds, without a restart")
          .atMost(TIMEOUT)
          .pollInterval(Duration.ofMillis(20))
          .until(() -> isLimited(client, new Metadata()));

      int limited = 0;
      for (int i = 0; i < 20; i++) {
        Metadata invented = new Metadata();
        put(invented, "x-forwarded-client-cert", "Hash=" + i);
        put(invented, "x-forwarded-for", "10.0.0." + i);
        put(invented, "authorization", "Bearer " + i);
        limited += isLimited(client, invented) ? 1 : 0;
      }
      assertThat(limited).as("of 20 with invented names").isGreaterThanOrEqualTo(15);
      // Other methods have their own limits.
      MessageResponse fetched =
          client
              .broker(TIMEOUT)
              .fetch(FetchRequest.newBuilder().setSubject("envoy.limits").setId(1).build());
      assertThat(fetched.getBody().toStringUtf8()).isEqualTo("within the limit");
    }
  }

  /** Regression test: many reads kept a client from settling jobs and from publishing. */
  @Test
  void methodsOfOneKindHaveSeparateLimits(LocalCluster cluster) {
    String once = "{tokens_per_fill: 1, fill_interval: 3600s, max_tokens: 1}";
    Map<String, String> changes =
        Map.of(
            "&read {tokens_per_fill: 5000, fill_interval: 1s, max_tokens: 10000}", "&read " + once,
            "&stream {tokens_per_fill: 500, fill_interval: 1s, max_tokens: 3500}",
                "&stream " + once);
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, changes);
        NodeClient alice = envoy.clientWithCertificate("alice");
        NodeClient bob = envoy.clientAt("127.0.0.2")) {
      for (NodeClient client : List.of(alice, bob)) {
        var broker = client.broker(TIMEOUT);
        List<Supplier<?>> invalidCalls =
            List.of(
                () -> broker.fetch(FetchRequest.getDefaultInstance()),
                () -> broker.pull(PullRequest.getDefaultInstance()),
                () -> broker.subscribe(SubscribeRequest.getDefaultInstance()).next(),
                () -> broker.subscribeBatches(SubscribeRequest.getDefaultInstance()).next());

        for (Supplier<?> call : invalidCalls) {
          assertThat(Rejection.of(call).reason()).isNotEqualTo("RATE_LIMITED");
          assertThat(Rejection.of(call).reason()).isEqualTo("RATE_LIMITED");
        }
      }
    }
  }

  private static boolean isLimited(NodeClient client, Metadata headers) {
    PublishRequest request = PublishRequest.newBuilder().setSubject("envoy.limits").build();
    try {
      var _ =
          client
              .broker(TIMEOUT)
              .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(headers))
              .publish(request);
      return false;
    } catch (StatusRuntimeException e) {
      assertThat(e.getStatus().getCode()).isEqualTo(Status.Code.RESOURCE_EXHAUSTED);
      return true;
    }
  }

  private static void put(Metadata headers, String name, String value) {
    headers.put(Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER), value);
  }

  @Test
  void transcodesJson(LocalCluster cluster) throws IOException, InterruptedException {
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, Map.of())) {
      HttpClient http = browser(envoy);
      String message = "{\"subject\": \"envoy.json\", \"body\": \"aGVsbG8=\"}";

      HttpResponse<String> published = post(http, json(envoy, "Publish", message));
      assertThat(published.statusCode()).as(published.body()).isEqualTo(200);
      assertThat(Yaml.parse(published.body()).at("id").text()).isEqualTo("1");
      Yaml fetched =
          Yaml.parse(
              post(http, json(envoy, "Fetch", "{\"subject\": \"envoy.json\", \"id\": 1}")).body());
      assertThat(fetched.at("body").text()).isEqualTo("aGVsbG8=");
      assertThat(cluster.client(2).publish("envoy.json", "second")).isEqualTo(2);
      HttpResponse<Stream<String>> subscription =
          http.send(
              json(envoy, "Subscribe", "{\"subject\": \"envoy.json\", \"fromId\": 1}").build(),
              BodyHandlers.ofLines());
      try (Stream<String> lines = subscription.body()) {
        Iterator<String> each = lines.iterator();
        assertThat(Yaml.parse(each.next()).at("id").text()).isEqualTo("1");
        assertThat(Yaml.parse(each.next()).at("id").text()).isEqualTo("2");
      }

      HttpResponse<String> absent =
          post(http, json(envoy, "Fetch", "{\"subject\": \"envoy.json\", \"id\": 9}"));
      assertThat(absent.statusCode()).isEqualTo(404);
      assertThat(absent.body()).contains("ID_NOT_PUBLISHED");
      assertThat(post(http, json(envoy, "Invent", "{}")).statusCode()).isEqualTo(404);
      // A request that a page from any origin may send without a preflight request.
      HttpRequest.Builder asText =
          HttpRequest.newBuilder(envoy.uri("/broker.Broker/Publish"))
              .header("content-type", "text/plain")
              .POST(BodyPublishers.ofString(message));
      assertThat(post(http, asText).statusCode()).isEqualTo(415);
      assertThat(cluster.client(1).publish("envoy.json", "third")).isEqualTo(3);

      envoy.changeLimits(Map.of(Envoy.PUBLISH_LIMIT, Envoy.publishLimit(1)));
      HttpResponse<String> limited =
          Awaitility.await("the limit holds for JSON, too")
              .atMost(TIMEOUT)
              .pollInterval(Duration.ofMillis(20))
              .until(
                  () -> post(http, json(envoy, "Publish", message)),
                  response -> response.statusCode() == 429);
      assertThat(limited.headers().firstValue("retry-after")).contains("1");
      assertError(limited, 429, 8, "RATE_LIMITED");
    }
  }

  /** Regression test: responses above 256 KiB, or 1 MiB with HTTP/1.1, failed with HTTP 500. */
  @ParameterizedTest
  @EnumSource(names = {"HTTP_1_1", "HTTP_2"})
  void jsonCarriesTheLargestMessageAlsoAfterAnIdlePeriod(
      HttpClient.Version version, LocalCluster cluster) throws IOException, InterruptedException {
    String subject = "{\"subject\": \"envoy." + version + "\"";
    String body = "\"body\":\"" + Base64.getEncoder().encodeToString(new byte[4 << 20]) + "\"";
    var shortTimeout = Map.of("nodes, idle_timeout: 60s", "nodes, idle_timeout: 3s");
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, shortTimeout)) {
      HttpClient http = browser(envoy);
      var subscribe = json(envoy, "Subscribe", subject + ", \"fromId\": 1}").version(version);
      var subscription = http.sendAsync(subscribe.build(), BodyHandlers.ofLines());
      awaitPassed(Duration.ofSeconds(5), System.nanoTime());

      var published =
          post(http, json(envoy, "Publish", subject + "," + body + "}").version(version));
      var fetched = post(http, json(envoy, "Fetch", subject + ", \"id\": 1}").version(version));

      assertThat(published.body()).isEqualTo("{\"id\":\"1\"}");
      assertThat(fetched.version()).isEqualTo(version);
      assertThat(fetched.body().contains(body)).as("%s", fetched).isTrue();
      try (Stream<String> lines = subscription.join().body()) {
        assertThat(lines.anyMatch(line -> line.contains(body))).isTrue();
      }
    }
  }

  /** Regression test: a misspelled "body" published an empty message. */
  @Test
  void rejectsUnknownJsonFieldsOfMessages(LocalCluster cluster)
      throws IOException, InterruptedException {
    String valid =
        """
        {"subject": "envoy.fields", "headers": {"a\\"}": ":\\\\", "b": "{"}, "idempotency_key": "k", "body": "aGk="}
        """;
    String misspelled = valid.replace("body", "data");
    String batch = "{\"messages\": [" + valid + "," + misspelled + "]}";
    var requests =
        Map.of(
            "Publish",
            misspelled,
            "Broadcast",
            misspelled,
            "PublishBatch",
            batch,
            "PublishStream",
            "[" + batch + "]");
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, Map.of())) {
      HttpClient http = browser(envoy);

      for (var request : requests.entrySet()) {
        var response = post(http, json(envoy, request.getKey(), request.getValue()));
        assertThat(response.statusCode()).as(request.getKey()).isEqualTo(400);
        assertThat(response.body()).contains("unknown field 'data'", "body");
      }

      String large = misspelled.replace("\"k\"", "\"" + "\\\"".repeat(1 << 18) + "\"");
      assertThat(post(http, json(envoy, "Publish", large)).body()).contains("unknown field 'data'");
      String many = "{\"settlements\": [" + "{},".repeat(200_001) + "{}]}";
      assertThat(post(http, json(envoy, "Settle", many)).body())
          .contains("more than 200000 values");
      assertThat(post(http, json(envoy, "Publish?token=hunter2", misspelled)).statusCode())
          .isEqualTo(415);
      Awaitility.await().atMost(TIMEOUT).until(() -> envoy.calls().size() == requests.size() + 3);
      assertThat(envoy.calls()).noneMatch(call -> call.method().contains("hunter2"));
      String misplaced = "{\"messages\": [{\"subject\": \"envoy.fields\"}], \"body\": \"aGk=\"}";
      assertThat(post(http, json(envoy, "PublishBatch", misplaced)).body())
          .contains("unknown field 'body'");
      for (String type : List.of("application/grpc-json", "application/grpc-web+json")) {
        assertThat(
                post(http, json(envoy, "Publish", misspelled).setHeader("content-type", type))
                    .statusCode())
            .isEqualTo(415);
      }
      assertThat(post(http, json(envoy, "Publish", valid)).body()).isEqualTo("{\"id\":\"1\"}");
    }
  }

  /** Regression test: "hello world" was acknowledged, and stored as seven other bytes. */
  @Test
  void jsonBodyIsStoredAsSentOrRejected(LocalCluster cluster)
      throws IOException, InterruptedException {
    List<String> invalid =
        List.of(
            "hello world",
            "order-17",
            "aGk",
            "aGl=",
            "aR==",
            "aGk=aGk=",
            "a===",
            "aGk=\\n",
            "aGVs\\nbG8=",
            "\\u0141GVs",
            "====");
    Map<String, String> valid =
        Map.of(
            "",
            "",
            "aGk=",
            "aGk=",
            "aQ==",
            "aQ==",
            "\\/\\u002B8\\u003d",
            "/+8=",
            "\\/\\u002f".repeat(1 << 17),
            "//".repeat(1 << 17));
    String message =
        "{\"subject\": \"envoy.base64\", \"headers\": {\"body\": \"a b\"}, \"body\": \"%s\"}";
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, Map.of())) {
      HttpClient http = browser(envoy);
      for (String body : invalid) {
        String one = message.formatted(body);
        String batch = "{\"messages\": [" + one + "]}";
        String append =
            "{\"append\": {\"subject\": \"a\", \"messages\": [{\"body\": \"" + body + "\"}]}}";
        for (var request :
            List.of(
                json(envoy, "Publish", one),
                json(envoy, "Publish", append),
                json(envoy, "Broadcast", one),
                json(envoy, "PublishBatch", batch),
                json(envoy, "PublishStream", "[" + batch + "]"))) {
          assertThat(post(http, request).body()).as(body).contains("is not Base64", "base64 -w0");
        }
      }
      assertThat(
              post(http, json(envoy, "Publish", message.formatted("aGk=\", \"body\": \"aQ==")))
                  .body())
          .contains("occurs twice");
      for (var body : valid.entrySet()) {
        assertThat(
                post(http, json(envoy, "Publish", message.formatted(body.getKey()))).statusCode())
            .isEqualTo(200);
        String fetched =
            post(http, json(envoy, "Fetch", "{\"subject\": \"envoy.base64\", \"last\": true}"))
                .body();
        assertThat(fetched.contains("\"body\":\"" + body.getValue() + "\""))
            .isEqualTo(!body.getValue().isEmpty());
      }
    }
  }

  /**
   * Regression test: the transcoder dropped backslashes, nulls, and everything after the first
   * object's chunk.
   */
  @ParameterizedTest
  @EnumSource
  void jsonThatTheTranscoderWouldChangeIsRejected(HttpClient.Version version, LocalCluster cluster)
      throws IOException, InterruptedException {
    String valid =
        "{\"subject\": \"envoy.chunks.%s\", \"body\": \"\\/\\u002B8\\u003d\", \"headers\": {\"n\": \"\\\"\\u00e4\"}, \"append\": null} "
            .formatted(version);
    Map<String, String> invalid =
        Map.of(
            "{\"messages\": [{\"headers\": {\"a\": \"C:\\dir\"}}]}",
            "invalid escape",
            "{\"messages\": [{\"headers\": {\"a\": null}}]}",
            "is null",
            "{\"messages\": [null, {}]}",
            "is null",
            "{\"messages\": [{\"body\": [\"a b\"]}]}",
            "must be a string",
            "{\"messages\": [" + valid + "]}\n" + valid,
            "continues after its first object");
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, Map.of())) {
      HttpClient http = browser(envoy);

      for (var request : invalid.entrySet()) {
        assertError(
            post(
                http,
                json(envoy, "PublishBatch", "")
                    .version(version)
                    .POST(byteByByte(request.getKey()))),
            400,
            3,
            request.getValue());
      }
      assertThat(
              post(http, json(envoy, "Publish", "").version(version).POST(byteByByte(valid)))
                  .body())
          .isEqualTo("{\"id\":\"1\"}");
    }
  }

  /** Regression test: the node's early headers made Envoy break the connection instead. */
  @Test
  void jsonStreamReportsAnInvalidFirstFrameThatArrivesSlowly(LocalCluster cluster)
      throws IOException, InterruptedException {
    String frames = "[{\"messages\": [{\"subject\": \"envoy.slow\", \"body\": \"%s\"}]}]";
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, Map.of())) {
      HttpClient http = browser(envoy);
      HttpRequest.Builder stream = json(envoy, "PublishStream", "");

      var accepted = post(http, stream.POST(byteByByte(frames.formatted("aGk="))));
      var rejected = post(http, stream.POST(byteByByte(frames.formatted("hello world"))));

      assertThat(accepted.body()).contains("\"id\":\"1\"");
      assertError(rejected, 400, 3, "is not Base64");
      assertThat(post(http, json(envoy, "PublishStream", "[]")).statusCode()).isEqualTo(200);
    }
  }

  private static HttpRequest.BodyPublisher byteByByte(String text) {
    var bytes =
        BodyPublishers.ofInputStream(() ->
            new ByteArrayInputStream(text.getBytes(StandardCharsets.UTF_8)) {
              @Override
              public synchronized int read(byte[] buffer, int offset, int length) {
                LockSupport.parkNanos(2_000_000); // so that Envoy receives separate chunks
                return super.read(buffer, offset, 1);
              }
            });
    return BodyPublishers.fromPublisher(bytes, text.length());
  }

  /** Regression test: the errors of Envoy itself were plain text. */
  @Test
  void jsonErrorsOfEnvoyHaveTheFormOfAStatus(LocalCluster cluster)
      throws IOException, InterruptedException {
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, Map.of())) {
      HttpClient http = browser(envoy);

      assertError(
          post(http, json(envoy, "Publish", "{\"subject\": \"a\"")), 400, 3, "MALFORMED_REQUEST");
      assertError(
          post(http, json(envoy, "Publish", "{\"headers\": {\"a\": 1}}")),
          400,
          3,
          "MALFORMED_REQUEST");
      assertError(post(http, json(envoy, "Publish", "{\"data\": 1}")), 400, 3, "MALFORMED_REQUEST");
      assertError(post(http, json(envoy, "Subscribe", "{}")), 400, 3, "SUBJECT_INVALID");
      assertError(
          post(http, json(envoy, "Publish", "{}").setHeader("content-type", "text/plain")),
          415,
          3,
          "MALFORMED_REQUEST");
      assertError(
          post(http, json(envoy, "Consume", "[{\"worker\": {\"group\": \"absent\"}}]")),
          404,
          5,
          "GROUP_NOT_FOUND");
      assertError(post(http, json(envoy, "Invent", "{}")), 404, 12, "no such method");
    }
    // This error arises after the request has been transcoded.
    Map<String, String> overloaded = Map.of("max_requests: 100000", "max_requests: 0");
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, overloaded)) {
      assertError(post(browser(envoy), json(envoy, "Publish", "{}")), 503, 14, "message");
    }
  }

  private static void assertError(
      HttpResponse<String> response, int status, int code, String text) {
    assertThat(response.statusCode()).as(response.body()).isEqualTo(status);
    assertThat(response.headers().firstValue("content-type")).contains("application/json");
    assertThat(Yaml.parse(response.body()).at("code").text()).isEqualTo("" + code);
    assertThat(response.body()).contains(text);
  }

  @Test
  void jsonClientsCanUseEventStreams(LocalCluster cluster)
      throws IOException, InterruptedException {
    String append =
        """
        {"append": {"subject": "envoy.events", "messages": [{"headers": {"data": "1"}}, {"body": "aGk="}]},
         "expectedLastId": 0}\
        """;
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, Map.of())) {
      HttpClient http = browser(envoy);

      assertThat(post(http, json(envoy, "Publish", append.replace("body", "data"))).body())
          .contains("unknown field 'data'; use one of: body headers");
      assertThat(post(http, json(envoy, "Publish", append)).body()).contains("\"id\":\"2\"");
      assertThat(post(http, json(envoy, "PublishBatch", "{\"messages\": [" + append + "]}")).body())
          .contains("the last ID of");
      assertThat(
              post(http, json(envoy, "Fetch", "{\"subject\": \"envoy.events\", \"last\": true}"))
                  .body())
          .contains("aGk=");
      String read = "{\"subject\": \"envoy.events\", \"fromEarliest\": true, \"endAtHead\": true}";
      assertThat(post(http, json(envoy, "Subscribe", read)).body())
          .containsSubsequence("aGk=", "caughtUp");
    }
  }

  private static HttpRequest.Builder json(Envoy envoy, String method, String body) {
    return HttpRequest.newBuilder(envoy.uri("/broker.Broker/" + method))
        .header("content-type", "application/json")
        .POST(BodyPublishers.ofString(body));
  }

  @Test
  void allowedOriginsCanUseGrpcWeb(LocalCluster cluster) throws IOException, InterruptedException {
    Map<String, String> changes = Map.of(Envoy.NO_ORIGINS, Envoy.onlyOrigin(ORIGIN));
    try (Envoy envoy = start(Envoy.Place.BESIDE_NODE_1, cluster, changes)) {
      HttpClient http = browser(envoy);

      HttpResponse<byte[]> response = publishFromPage(http, envoy);

      assertThat(response.statusCode()).isEqualTo(200);
      assertThat(response.headers().firstValue("access-control-allow-origin")).contains(ORIGIN);
      ByteBuffer frames = ByteBuffer.wrap(response.body());
      assertThat(PublishResponse.parseFrom(next(frames, 0)).getId()).isEqualTo(1);
      assertThat(new String(next(frames, 0x80), StandardCharsets.US_ASCII))
          .contains("grpc-status:0");

      assertThat(preflight(http, envoy, ORIGIN).headers().firstValue("access-control-allow-origin"))
          .contains(ORIGIN);
      assertThat(
              preflight(http, envoy, "https://elsewhere.example")
                  .headers()
                  .firstValue("access-control-allow-origin"))
          .isEmpty();

      envoy.changeLimits(Map.of(Envoy.PUBLISH_LIMIT, Envoy.publishLimit(1)));
      Awaitility.await("the limit holds for gRPC-web, too")
          .atMost(TIMEOUT)
          .pollInterval(Duration.ofMillis(20))
          .until(
              () -> publishFromPage(http, envoy).headers().firstValue("grpc-status"),
              status -> status.equals(Optional.of("8")));
    }
  }

  private static HttpResponse<byte[]> publishFromPage(HttpClient http, Envoy envoy)
      throws IOException, InterruptedException {
    return http.send(
        HttpRequest.newBuilder(envoy.uri("/broker.Broker/Publish"))
            .header("content-type", "application/grpc-web+proto")
            .header("x-grpc-web", "1")
            .header("origin", ORIGIN)
            .POST(BodyPublishers.ofByteArray(frame(message("envoy.web", "from a page"))))
            .build(),
        BodyHandlers.ofByteArray());
  }

  private static HttpResponse<String> preflight(HttpClient http, Envoy envoy, String origin)
      throws IOException, InterruptedException {
    return post(
        http,
        HttpRequest.newBuilder(envoy.uri("/broker.Broker/Publish"))
            .header("origin", origin)
            .header("access-control-request-method", "POST")
            .header("access-control-request-headers", "content-type,x-grpc-web")
            .method("OPTIONS", BodyPublishers.noBody()));
  }

  /** Returns an HTTP/1.1 client that simulates an old browser. */
  private static HttpClient browser(Envoy envoy) {
    return HttpClient.newBuilder()
        .version(HttpClient.Version.HTTP_1_1)
        .sslContext(envoy.certificates().ofBrowser())
        .connectTimeout(TIMEOUT)
        .build();
  }

  private static HttpResponse<String> post(HttpClient http, HttpRequest.Builder request)
      throws IOException, InterruptedException {
    return http.send(request.timeout(TIMEOUT).build(), BodyHandlers.ofString());
  }

  private static PublishRequest message(String subject, String body) {
    return PublishRequest.newBuilder()
        .setSubject(subject)
        .setBody(ByteString.copyFromUtf8(body))
        .build();
  }

  private static byte[] frame(PublishRequest request) {
    byte[] bytes = request.toByteArray();
    return ByteBuffer.allocate(5 + bytes.length)
        .put((byte) 0)
        .putInt(bytes.length)
        .put(bytes)
        .array();
  }

  private static byte[] next(ByteBuffer frames, int kind) throws InvalidProtocolBufferException {
    assertThat(frames.get() & 0xff).as("kind of frame").isEqualTo(kind);
    byte[] bytes = new byte[frames.getInt()];
    frames.get(bytes);
    return bytes;
  }

  private static Inbox<MessageResponse> subscribe(NodeClient client, String subject) {
    return Inbox.open(
        client,
        BrokerGrpc.getSubscribeMethod(),
        SubscribeRequest.newBuilder().setSubject(subject).build());
  }
}

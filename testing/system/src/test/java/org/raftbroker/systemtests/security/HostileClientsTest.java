package org.raftbroker.systemtests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.systemtests.security.HostileRequests.LARGE_SUBJECT;
import static org.raftbroker.systemtests.security.HostileRequests.TENANT;

import com.google.protobuf.ByteString;
import io.grpc.stub.BlockingClientCall;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.CreateGroupRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.Tenant;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.cluster.NodePlace;
import org.raftbroker.systemtests.security.HostileRequests.Attack;
import org.raftbroker.systemtests.support.Envoy;

/**
 * A tenant and an unauthenticated client attack every RPC and HTTP route of three secured nodes
 * with 768 MiB each, directly and through Envoy. Probes and a second tenant, whose client does not
 * retry, must see no error. {@code ./dev hostile} runs the long version.
 */
@Tag("system")
@Tag("slow")
@Isolated
@EnabledOnOs(OS.LINUX)
class HostileClientsTest {
  private static final Duration DURATION =
      Duration.ofSeconds(Long.parseLong(System.getenv().getOrDefault("HOSTILE_SECONDS", "30")));
  private static final Duration TIMEOUT = Duration.ofSeconds(30);

  /** The attack ramps up slowly, to leave CPU time for JIT compilation on the shared machine. */
  private static final Duration RAMP_UP = Duration.ofMinutes(4);

  private static final int MAX_ERRORS = 30;

  private static final long WARM_UP_JOBS = 100;

  /** The same probe timeout as in the Helm chart. */
  private static final int PROBE_TIMEOUT_MILLIS = 5_000;

  private static final Action[] ACTIONS = {
    Action.PUBLISH,
    Action.SUBSCRIBE,
    Action.FETCH,
    Action.RESERVE,
    Action.BROADCAST,
    Action.CONSUME,
    Action.ADMINISTER
  };
  private static final List<String> PAGES =
      List.of(
          "",
          "healthz",
          "readyz",
          "metrics",
          "console/",
          "api/login",
          "api/overview",
          "api/may",
          "api/subscriptions",
          "api/subjects",
          "api/subject",
          "api/positions",
          "api/retention",
          "api/message",
          "api/groups",
          "api/group",
          "api/workers",
          "api/retries",
          "api/dead-letters",
          "api/dead-letter",
          "api/watch");
  private static final List<String> FORMS = List.of("publish", "pause", "resume", "resend", "drop");

  private final ScheduledExecutorService threads = Executors.newScheduledThreadPool(24);
  private final List<HostileClient> attackers = new ArrayList<>();
  private final Map<String, Long> totals = new ConcurrentSkipListMap<>();
  private final Queue<String> errors = new ConcurrentLinkedQueue<>();

  private volatile long attackStartNanos;

  private interface Step {
    void run(int round) throws Exception;
  }

  private interface Strike {
    void run(HostileClient client, int round) throws IOException;
  }

  @Test
  void attacksDoNotAffectOtherTenantsOrProbes(@TempDir Path directory) throws Exception {
    try (SecuredCluster cluster =
            new SecuredCluster(directory, "HostileClientsTest", NodePlace::asInProduction);
        Envoy envoy =
            cluster.startEnvoy(directory.resolve("envoy"), "HostileClientsTest.envoy.log")) {
      List<NodePlace> nodes =
          IntStream.rangeClosed(1, 3).mapToObj(n -> cluster.nodes.node(n).place()).toList();
      List<Integer> grpc =
          Stream.concat(nodes.stream().map(NodePlace::grpcPort), Stream.of(envoy.uri("").getPort()))
              .toList();
      List<Integer> http = nodes.stream().map(NodePlace::httpPort).toList();
      String hostileKey = createHostileTenant(cluster);
      List<Attack> expensive = HostileRequests.expensive();
      List<Attack> malformed = HostileRequests.malformed();
      try {
        startHonestTenant(cluster, grpc);
        Awaitility.await("the JVMs are warm")
            .atMost(TIMEOUT.multipliedBy(4))
            .until(() -> totals.getOrDefault("jobs", 0L) >= WARM_UP_JOBS);
        repeat(
            "probes",
            200,
            round -> probe(pick(http, round), round % 2 == 0 ? "/healthz" : "/readyz"));
        repeat(
            "samples",
            500,
            round -> {
              totals.merge(
                  "node MiB", cluster.nodes.node(1 + round % 3).residentBytes() >> 20, Math::max);
              totals.merge(
                  "Envoy MiB",
                  (long) envoy.metric("envoy_server_memory_physical_size") >> 20,
                  Math::max);
            });
        attackStartNanos = System.nanoTime();
        for (String token : List.of(hostileKey, "forged")) {
          attackRpcs(cluster.context(null), token, expensive, grpc);
          attackRpcs(cluster.context(null), token, malformed, grpc);
          attackRoutes(cluster.context(null), token, http);
        }
        attackConnectionSlots(cluster.context(null), hostileKey, grpc, http);

        long end = System.nanoTime() + DURATION.toNanos();
        Awaitility.await()
            .atMost(DURATION.plus(TIMEOUT))
            .until(() -> System.nanoTime() - end >= 0 || errors.size() >= MAX_ERRORS);
      } finally {
        threads.shutdown();
        for (HostileClient attacker : attackers) {
          attacker.close();
        }
        if (!threads.awaitTermination(TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
          errors.add("a call is stuck");
        }
        System.out.println(
            "hostile clients: " + errors.size() + " errors in " + DURATION + ", " + totals);
      }

      assertThat(errors).isEmpty();
      assertThat(totals.get("jobs")).isGreaterThan(WARM_UP_JOBS + 2L * grpc.size());
      assertThat(totals.get("node MiB")).isLessThan(768);
      assertThat(totals.get("Envoy MiB")).isLessThan(256);
      for (int n = 1; n <= 3; n++) {
        assertThat(cluster.nodes.node(n).isRunning()).isTrue();
        assertThat(
                cluster
                    .nodes
                    .node(n)
                    .log()
                    .lines()
                    .filter(line -> line.contains(" ERROR "))
                    .limit(3))
            .isEmpty();
      }
    }
  }

  /** Creates a tenant with quotas, many groups and some large messages. */
  private static String createHostileTenant(SecuredCluster cluster) throws Exception {

    String key = cluster.key(TENANT, ACTIONS);
    NodeClient client = cluster.client(key);
    createGroup(client, TENANT, TENANT + ".>");
    for (int i = 0; i < 15; i++) {
      createGroup(client, TENANT + i, TENANT + ".>");
    }
    for (int i = 0; i < 3; i++) {
      assertThat(client.broker(TIMEOUT).publish(message(LARGE_SUBJECT, 4_000_000)).getId())
          .isPositive();
    }
    cluster.tenant(
        TENANT,
        Tenant.newBuilder()
            .setMaxStoredBytes(2L << 30)
            .setMessagesPerSecond(2_000)
            .setBytesPerSecond(1 << 20));
    return key;
  }

  /** Starts publishes, fetches and workers on every port. Some fetches use a new connection. */
  private void startHonestTenant(SecuredCluster cluster, List<Integer> ports) throws Exception {
    cluster.tenant("shop", Tenant.newBuilder());
    Map<String, String> headers = Map.of("authorization", "Bearer " + cluster.key("shop", ACTIONS));
    // The JIT compiler enables hardware-accelerated TLS only after many records.
    for (int port : ports) {
      NodeClient client = cluster.client("127.0.0.1:" + port, null, headers);
      for (int i = 0; i < 150; i++) {
        var _ = client.broker(TIMEOUT).publish(message("shop.warm-up." + i, 300_000));
      }
    }
    for (int port : ports) {
      String subject = "shop." + port;
      NodeClient client = cluster.client("127.0.0.1:" + port, null, headers);
      NodeClient reader = cluster.client("127.0.0.1:" + port, null, headers);
      createGroup(client, "shop" + port, subject);
      var worker = BrokerGrpc.newBlockingV2Stub(client.channel()).consume();
      worker.write(
          ConsumeRequest.newBuilder()
              .setWorker(Worker.newBuilder().setGroup("shop" + port))
              .build());
      repeat(
          "jobs",
          200,
          round -> {
            PublishRequest job = message(subject, round % 5 == 0 ? 300_000 : 100);
            long id = client.broker(TIMEOUT).publish(job).getId();
            if (round % 5 == 1) {
              reader.channel().enterIdle();
            }
            assertThat(
                    reader
                        .broker(TIMEOUT)
                        .fetch(FetchRequest.newBuilder().setSubject(subject).setId(id).build())
                        .getBody()
                        .equals(job.getBody()))
                .isTrue();
            Lease lease =
                next(worker, frame -> frame.getBatchesCount() > 0)
                    .getBatches(0)
                    .getMessages(0)
                    .getLease();
            assertThat(lease.getId()).isEqualTo(id);
            worker.write(
                ConsumeRequest.newBuilder()
                    .addSettlements(
                        Settlement.newBuilder().setLease(lease).setAction(Settlement.Action.ACK))
                    .build());
            assertThat(
                    next(worker, frame -> frame.getResultsCount() > 0)
                        .getResults(0)
                        .getError()
                        .getMessage())
                .isEmpty();
          });
    }
  }

  private static ConsumeResponse next(
      BlockingClientCall<ConsumeRequest, ConsumeResponse> worker, Predicate<ConsumeResponse> wanted)
      throws Exception {
    long deadline = System.nanoTime() + TIMEOUT.toNanos();
    ConsumeResponse frame;
    do {
      frame = worker.read(deadline - System.nanoTime(), TimeUnit.NANOSECONDS);
    } while (!wanted.test(frame));
    return frame;
  }

  private void attackRpcs(SSLContext tls, String token, List<Attack> attacks, List<Integer> ports) {
    attack(
        "RPC bursts",
        new HostileClient(tls, token, 16),
        500,
        (client, round) -> {
          int pass = round / attacks.size();
          client.call(
              pick(ports, round % attacks.size() + pass),
              pick(attacks, round),
              intensity(),
              pass % 5 == 4);
        });
  }

  private void attackRoutes(SSLContext tls, String token, List<Integer> ports) {
    String query =
        "?subject=%s&id=1&pageSize=1000&group=%2$s&name=%2$s".formatted(LARGE_SUBJECT, TENANT);
    String nested = "[".repeat(200) + "]".repeat(200) + ",";
    attack(
        "HTTP bursts",
        new HostileClient(tls, token, 400),
        200,
        (client, round) -> {
          int port = pick(ports, round / PAGES.size());
          client.http(port, "GET /" + pick(PAGES, round) + query, "", 0);
          client.http(
              port,
              "POST /api/" + pick(FORMS, round),
              "{\"headers\":[" + nested.repeat(round % 4 == 0 ? 2600 : 160) + "[]]}",
              round % 3 == 0 ? 1 : 0);
        });
  }

  private void attackConnectionSlots(
      SSLContext tls, String key, List<Integer> grpc, List<Integer> http) {
    attack(
        "idle streams",
        new HostileClient(tls, key, 4000),
        50,
        ramped((client, round) -> client.idleStream(pick(grpc, round), round % 25 == 0 ? 80 : 0)));
    attack(
        "silent connections",
        new HostileClient(tls, "", 5000),
        5,
        ramped((client, round) -> {
          client.plaintext(pick(grpc, round / 4000), "");
          client.plaintext(
              pick(http, round / 1000),
              "POST /healthz HTTP/1.1\r\nContent-Length: 9\r\n"
                  + (round % 9 == 0 ? "a:\r\n".repeat(4000) : "\r\n"));
        }));
  }

  /** Returns a factor that grows exponentially from 0.003 to 1 during the ramp-up. */
  private double intensity() {
    double progress = (double) (System.nanoTime() - attackStartNanos) / RAMP_UP.toNanos();
    return Math.pow(0.003, Math.max(0, 1 - progress));
  }

  /** Wraps an attack so that it randomly skips rounds during the ramp-up. */
  private Strike ramped(Strike strike) {
    return (client, round) -> {
      if (ThreadLocalRandom.current().nextDouble() < 0.2 + intensity()) {
        strike.run(client, round);
      }
    };
  }

  private void attack(String name, HostileClient client, int pauseMillis, Strike strike) {
    attackers.add(client);
    repeat(
        name,
        pauseMillis,
        round -> {
          try {
            strike.run(client, round);
          } catch (IOException disconnected) {
            totals.merge("attacks cut off", 1L, Long::sum);
          }
        });
  }

  private void repeat(String name, int pauseMillis, Step step) {
    AtomicInteger rounds = new AtomicInteger();
    var _ =
        threads.scheduleWithFixedDelay(
            () -> {
              long start = System.nanoTime();
              try {
                step.run(rounds.getAndIncrement());
                totals.merge(name, 1L, Long::sum);
              } catch (Exception | AssertionError e) {
                errors.add(Instant.now() + " " + name + ": " + e + ", caused by " + e.getCause());
              }
              totals.merge(
                  name + " max ms",
                  TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start),
                  Math::max);
            },
            0,
            pauseMillis,
            TimeUnit.MILLISECONDS);
  }

  private static void probe(int port, String path) throws IOException {
    try (Socket socket = new Socket()) {
      socket.connect(
          new InetSocketAddress(InetAddress.getLoopbackAddress(), port), PROBE_TIMEOUT_MILLIS);
      socket.setSoTimeout(PROBE_TIMEOUT_MILLIS);
      socket
          .getOutputStream()
          .write(
              ("GET " + path + " HTTP/1.1\r\nConnection: close\r\n\r\n")
                  .getBytes(StandardCharsets.UTF_8));
      assertThat(socket.getInputStream().readAllBytes()).asString().startsWith("HTTP/1.1 200");
    }
  }

  private static void createGroup(NodeClient client, String name, String subjects) {
    var _ =
        client
            .admin(TIMEOUT)
            .createGroup(
                CreateGroupRequest.newBuilder()
                    .setName(name)
                    .setSettings(GroupSettings.newBuilder().addSubjects(subjects))
                    .build());
  }

  private static PublishRequest message(String subject, int bytes) {
    byte[] body = new byte[bytes];
    ThreadLocalRandom.current().nextBytes(body);
    return PublishRequest.newBuilder()
        .setSubject(subject)
        .setBody(ByteString.copyFrom(body))
        .build();
  }

  private static <T> T pick(List<T> choices, int round) {
    return choices.get(round % choices.size());
  }
}

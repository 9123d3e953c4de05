package org.raftbroker.systemtests.security;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.raftbroker.systemtests.security.SecuredCluster.TIMEOUT;

import io.grpc.CallOptions;
import io.grpc.ConnectivityState;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.stub.ClientCalls;
import io.netty.pkitesting.CertificateBuilder;
import io.netty.pkitesting.X509Bundle;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.URLEncoder;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.Certificate;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HexFormat;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import org.awaitility.Awaitility;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.proto.admin.TransferLeadershipRequest;
import org.raftbroker.proto.cluster.ClusterGrpc;
import org.raftbroker.proto.peer.PeerGrpc;
import org.raftbroker.systemtests.clients.SpringBootTest;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.cluster.NodePlace;
import org.raftbroker.systemtests.support.ClientProgram;
import org.raftbroker.systemtests.support.Envoy;
import org.raftbroker.systemtests.support.Rejection;
import org.raftbroker.systemtests.support.SteadyPublisher;

/** Tests authentication on each port of a secured cluster. */
@Tag("system")
@Tag("slow")
class SecuredPortsTest {
  private static final String N3 = "raftbroker://systemtests/nodes/n3";

  @TempDir static Path directory;
  private static SecuredCluster cluster;

  @BeforeAll
  static void start() throws Exception {
    cluster = new SecuredCluster(directory, "SecuredPortsTest");
  }

  @AfterAll
  static void stop() {
    cluster.close();
  }

  @Test
  void warmUpPrecedesLeadershipAndLeavesNoTrace() throws Exception {
    String key = cluster.key("scraper", Action.PUBLISH);
    cluster.grant("key:scraper", ">", Action.ADMINISTER);
    BrokerProcess node = cluster.nodes.node(2);
    node.kill();
    IntStream.range(0, ClusterSpec.DEFAULT.shards()).forEach(cluster.nodes::leaderOf);
    int logged = node.log().length();
    node.environment().put("BROKER_NODE_WARMUP", "1m");

    node.start();
    Awaitility.await("n2 leads a shard")
        .atMost(LocalCluster.START_TIMEOUT)
        .until(() -> {
          cluster.nodes.client(2).reconnectNow();
          return cluster.nodes.replicas(2).stream()
              .anyMatch(replica -> replica.getRole() == Replica.Role.LEADER);
        });

    assertThat(node.log().substring(logged))
        .contains("warm-up ended rounds=250/250")
        .doesNotContain("Publish", "warm-up.");
    assertThat(cluster.get(cluster.https(2) + "/metrics", key).body())
        .contains("broker_messages_published_total 0.0")
        .doesNotContainPattern("method=\"Publish\".*} [1-9]");
    assertThat(node.place().dataDirectory().resolve("warm-up")).doesNotExist();
    assertThat(cluster.administer("subjects list")).doesNotContain("warm-up");
    cluster.nodes.awaitAllReplicas();
  }

  @Test
  void peerPortsRequireAMatchingNodeCertificate() throws Exception {
    X509Bundle nodes = cluster.authority("nodes");
    X509Bundle foreign =
        new CertificateBuilder()
            .subject("CN=other")
            .setIsCertificateAuthority(true)
            .buildSelfSigned();

    assertThat(admittedAsN3(named(N3).buildIssuedBy(nodes)))
        .containsExactly("raft", "gossip", "peer");
    assertThat(admittedAsN3(null)).as("no certificate").isEmpty();
    assertThat(admittedAsN3(ofClient("spiffe://shop/a"))).as("a client").isEmpty();
    assertThat(admittedAsN3(ofClient(N3))).as("a client with a node's name").isEmpty();
    assertThat(admittedAsN3(named(N3).buildIssuedBy(foreign))).as("another authority").isEmpty();
    assertThat(admittedAsN3(named(N3).notAfter(Instant.now().minusSeconds(9)).buildIssuedBy(nodes)))
        .as("expired")
        .isEmpty();
    for (String other :
        List.of("other/nodes/n3", "systemtests/nodes/n2", "systemtests/proxies/n3")) {
      assertThat(admittedAsN3(named("raftbroker://" + other).buildIssuedBy(nodes)))
          .as(other)
          .isEmpty();
    }
  }

  /** Returns the ports of node 1 that accept a caller who claims to be node 3. */
  private static List<String> admittedAsN3(@Nullable X509Bundle own) throws Exception {
    NodePlace place = cluster.nodes.node(1).place();
    SSLContext tls = cluster.context(own);
    List<String> ports = new ArrayList<>();
    if (greets(tls.getSocketFactory().createSocket(place.host(), place.raftPort()))) {
      ports.add("raft");
    }
    if (greets(tls.getSocketFactory().createSocket(place.host(), place.gossipPort()))) {
      ports.add("gossip");
    }
    NodeClient peer =
        cluster.client(
            cluster.address(1),
            own,
            Map.of("raftbroker-node", N3, "raftbroker-shards", "3", "raftbroker-archive", "false"));
    if (outcome(peer, ClusterGrpc.getReadClockMethod()) == Status.Code.OK) {
      ports.add("peer");
    }
    return ports;
  }

  private static boolean greets(Socket socket) {
    try (socket) {
      socket.setSoTimeout((int) TIMEOUT.toMillis());
      DataOutputStream out = new DataOutputStream(socket.getOutputStream());
      out.writeUTF(N3);
      out.writeUTF(""); // no cluster ID
      return new DataInputStream(socket.getInputStream()).readUTF().endsWith("/n1");
    } catch (IOException rejected) {
      return false;
    }
  }

  @Test
  void rejectsClientWithoutCredentials() throws Exception {
    NodePlace place = cluster.nodes.node(1).place();
    NodeClient outsider = cluster.client(cluster.address(1), null, Map.of());

    assertThat(
            Stream.of(
                    BrokerGrpc.getServiceDescriptor(),
                    AdminGrpc.getServiceDescriptor(),
                    HealthGrpc.getServiceDescriptor())
                .flatMap(service -> service.getMethods().stream()))
        .allMatch(method ->
            outcome(outsider, method)
                == (method == HealthGrpc.getWatchMethod()
                    ? Status.Code.UNIMPLEMENTED
                    : Status.Code.UNAUTHENTICATED));
    assertThat(
            Stream.of(PeerGrpc.getServiceDescriptor(), ClusterGrpc.getServiceDescriptor())
                .flatMap(service -> service.getMethods().stream()))
        .allMatch(method -> outcome(outsider, method) == Status.Code.PERMISSION_DENIED);
    assertThat(greets(new Socket(place.host(), place.raftPort()))).isFalse();
    assertThat(greets(new Socket(place.host(), place.gossipPort()))).isFalse();
    for (String path :
        List.of(
            "/metrics",
            "/%6detrics",
            "/api/overview",
            "/api/subjects",
            "/api/message?subject=a&id=1")) {
      assertThat(cluster.get(cluster.https(1) + path, "rbk_guessed").statusCode())
          .as(path)
          .isEqualTo(401);
      assertThat(cluster.nodes.node(1).httpStatus(path)).as(path + " without TLS").isEqualTo(400);
    }
  }

  /** Regression test: fifty connections with open rejected calls exhausted the heap. */
  @Test
  void disconnectsUnauthenticatedClientThatKeepsRejectedCallsOpen() throws Exception {
    NodeClient known = cluster.client(cluster.key("known", Action.PUBLISH));
    known.publish("known.a", "before");
    byte[] headers = HexFormat.of().parseHex("838784"); // POST, https, /
    List<Socket> unknownPeers = new ArrayList<>();
    try {
      for (int i = 0; i < 20; i++) {
        var socket =
            (SSLSocket)
                cluster
                    .context(null)
                    .getSocketFactory()
                    .createSocket("127.0.0.1", cluster.nodes.node(2).place().grpcPort());
        unknownPeers.add(socket);
        var parameters = socket.getSSLParameters();
        parameters.setApplicationProtocols(new String[] {"h2"});
        socket.setSSLParameters(parameters);
        ByteBuffer frames =
            ByteBuffer.allocate(16_000)
                .put("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".getBytes(UTF_8))
                .putInt(4)
                .put(new byte[5]);
        for (int call = 0; call < 1_000; call++) {
          frames.putInt(headers.length << 8 | 1).put((byte) 4).putInt(2 * call + 1).put(headers);
        }
        socket.getOutputStream().write(frames.array(), 0, frames.position());
      }

      unknownPeers.get(0).setSoTimeout(20_000); // before keepalive would close it
      Throwable end = catchThrowable(unknownPeers.get(0).getInputStream()::readAllBytes);

      assertThat(end instanceof SocketTimeoutException).as("still open").isFalse();
      assertThat(known.publish("known.a", "after")).isEqualTo(2);
    } finally {
      for (Socket socket : unknownPeers) {
        socket.close();
      }
    }
  }

  /** Calls a method with an empty request. */
  private static <Q> Status.Code outcome(NodeClient client, MethodDescriptor<Q, ?> method) {
    try {
      var _ =
          ClientCalls.blockingUnaryCall(
              client.channel(),
              method,
              CallOptions.DEFAULT.withDeadlineAfter(TIMEOUT),
              method.parseRequest(InputStream.nullInputStream()));
      return Status.Code.OK;
    } catch (StatusRuntimeException e) {
      return e.getStatus().getCode();
    }
  }

  @Test
  void clientCertificateIsAcceptedOnlyWhileValid() throws Exception {
    String name = "spiffe://shop/brief";
    cluster.grant("cert:" + name, "brief", Action.PUBLISH, Action.SUBSCRIBE);
    NodeClient forged =
        cluster.client(
            cluster.address(2),
            named(name).setIsCertificateAuthority(true).buildSelfSigned(),
            Map.of());
    assertThat(outcome(forged, BrokerGrpc.getPublishMethod())).isEqualTo(Status.Code.UNAVAILABLE);
    NodeClient brief =
        cluster.client(
            cluster.address(2),
            named(name)
                .notAfter(Instant.now().plusSeconds(8))
                .buildIssuedBy(cluster.authority("clients")),
            Map.of());

    assertThat(brief.publish("brief", "in time")).isEqualTo(1);
    Iterator<MessageResponse> stream =
        brief.broker(TIMEOUT).subscribe(SubscribeRequest.newBuilder().setSubject("brief").build());

    assertThat(Rejection.of(stream::next).reason()).isEqualTo("CREDENTIAL_EXPIRED");
    assertThat(Rejection.of(() -> brief.publish("brief", "late")).reason())
        .isEqualTo("CREDENTIAL_EXPIRED");
    Awaitility.await("the connection is closed")
        .atMost(TIMEOUT)
        .until(() -> brief.channel().getState(false) != ConnectivityState.READY);
    assertThat(outcome(brief, BrokerGrpc.getPublishMethod())).isEqualTo(Status.Code.UNAVAILABLE);
  }

  @Test
  void podAuthenticatesWithItsServiceAccount() throws Exception {
    cluster.kubernetes.start();
    cluster.grant(
        "kubernetes:system:serviceaccount:default:billing", "pods.billing", Action.PUBLISH);
    cluster.grant("kubernetes.kubernetes.io.namespace:default", "pods.all", Action.PUBLISH);

    NodeClient billing = cluster.client(cluster.kubernetes.token("billing", "raftbroker"));
    NodeClient neighbour = cluster.client(cluster.kubernetes.token("neighbour", "raftbroker"));
    NodeClient forApiServer =
        cluster.client(cluster.kubernetes.token("billing", KubernetesApi.ISSUER));

    assertThat(billing.publish("pods.billing", "a")).isEqualTo(1);
    cluster.kubernetes.stop();
    assertThat(neighbour.publish("pods.all", "a")).isEqualTo(1);
    assertThat(Rejection.of(() -> neighbour.publish("pods.billing", "a")).reason())
        .isEqualTo("NOT_PERMITTED");
    assertThat(Rejection.of(() -> forApiServer.publish("pods.billing", "a")).reason())
        .isEqualTo("CREDENTIAL_INVALID");
  }

  @ParameterizedTest
  @ValueSource(strings = {"token", "token-file", "certificate"})
  void springApplicationAuthenticatesWithItsProperties(String credential) throws Exception {
    ClientProgram.build("spring");
    String group = "spring-" + credential;
    String key = cluster.key(group, Action.ADMINISTER, Action.CONSUME, Action.PUBLISH);
    String bundle = "--spring.ssl.bundle.pem.broker.";
    List<String> properties =
        new ArrayList<>(
            List.of(
                "--group=" + group,
                "--raftbroker.addresses=" + cluster.address(2),
                "--raftbroker.ssl-bundle=broker",
                bundle + "truststore.certificate=" + cluster.certs.resolve("ca.crt")));
    switch (credential) {
      case "token" -> properties.add("--raftbroker.token=" + key);
      case "token-file" ->
          properties.add(
              "--raftbroker.token-file=" + Files.writeString(directory.resolve(group), key + "\n"));
      default -> {
        X509Bundle own = ofClient("spiffe://shop/spring");
        cluster.grant("cert:spiffe://shop/spring", group + ".>", Action.ADMINISTER, Action.CONSUME);
        properties.add(bundle + "keystore.certificate=" + own.getCertificatePEM());
        properties.add(bundle + "keystore.private-key=" + own.getPrivateKeyPEM());
      }
    }

    try (var application = ClientProgram.start("spring", properties.toArray(String[]::new))) {
      SpringBootTest.awaitState(application, "UP 0");
      cluster.client(key).publish(group + ".1", "{\"millis\": 0}");

      SpringBootTest.awaitState(application, "UP 1");
    }
  }

  @Test
  void clientHasTheSamePermissionsWithAndWithoutEnvoy() throws Exception {
    String key = cluster.key("proxied", Action.PUBLISH);
    X509Bundle intermediate =
        new CertificateBuilder()
            .subject("CN=intermediate")
            .setIsCertificateAuthority(true)
            .buildIssuedBy(cluster.authority("clients"));
    X509Bundle shop = named("spiffe://shop/proxied").buildIssuedBy(intermediate);
    cluster.grant("cert:spiffe://shop/proxied", "proxied.>", Action.PUBLISH);

    try (Envoy envoy =
        cluster.startEnvoy(directory.resolve("envoy"), "SecuredPortsTest.envoy.log")) {
      for (String address : List.of(envoy.uri("").getAuthority(), cluster.address(1))) {
        for (NodeClient client :
            List.of(
                cluster.client(address, shop, Map.of()),
                cluster.client(address, null, Map.of("authorization", "Bearer " + key)))) {
          assertThat(client.publish("proxied.a", "a")).isPositive();
          assertThat(Rejection.of(() -> client.publish("other", "a")).reason())
              .isEqualTo("NOT_PERMITTED");
          assertThat(outcome(client, AdminGrpc.getListSubjectsMethod())).isEqualTo(Status.Code.OK);
          assertThat(outcome(client, AdminGrpc.getDescribeAccessMethod()))
              .isEqualTo(Status.Code.PERMISSION_DENIED);
        }
        assertThat(
                outcome(
                    cluster.client(address, null, forwarding(shop)), BrokerGrpc.getPublishMethod()))
            .isEqualTo(Status.Code.UNAUTHENTICATED);
      }
      // Regression test: the chain exceeded the node's header limit, on a shared connection.
      NodeClient padding = cluster.client(envoy.uri("").getAuthority(), padded(shop), Map.of());
      assertThat(padding.publish("proxied.a", "a")).isPositive();
    }
  }

  /** Appends certificates to a chain. A key store requires only that their names link. */
  private static X509Bundle padded(X509Bundle client) throws Exception {
    X509Certificate root = client.getRootCertificate();
    List<X509Certificate> chain = new ArrayList<>(List.of(client.getCertificatePathWithRoot()));
    while (chain.size() < 40) {
      chain.add(
          new CertificateBuilder()
              .subject(root.getSubjectX500Principal())
              .setIsCertificateAuthority(true)
              .buildSelfSigned()
              .getCertificate());
    }
    return X509Bundle.fromCertificatePath(
        chain.toArray(X509Certificate[]::new), root, client.getKeyPair());
  }

  @Test
  void proxyCannotImpersonateANode() throws Exception {
    X509Bundle nodes = cluster.authority("nodes");

    NodeClient proxy =
        cluster.client(
            cluster.address(1),
            named("raftbroker://systemtests/proxies/p").buildIssuedBy(nodes),
            forwarding(named(N3).buildIssuedBy(nodes)));

    assertThat(outcome(proxy, HealthGrpc.getCheckMethod())).isEqualTo(Status.Code.OK);
    assertThat(outcome(proxy, AdminGrpc.getDescribeAccessMethod()))
        .isEqualTo(Status.Code.UNAUTHENTICATED);
  }

  private static Map<String, String> forwarding(X509Bundle client) {
    return Map.of(
        "raftbroker-client-certificate", URLEncoder.encode(client.getCertificatePEM(), UTF_8));
  }

  @Test
  void rotatesAllCertificatesUnderLoadWithoutAFailedCall() throws Exception {
    List<Certificate> before = presented();

    try (SteadyPublisher load =
        SteadyPublisher.start(
            cluster.client(cluster.key("renewal", Action.PUBLISH)), "renewal.a", 100)) {
      cluster.renew();
      Awaitility.await("every port has a new certificate")
          .atMost(TIMEOUT)
          .until(() -> Collections.disjoint(before, presented()));
      // Force an election, so that the nodes open new peer connections.
      var _ =
          cluster
              .nodes
              .client(cluster.nodes.leaderOf(0))
              .admin(TIMEOUT)
              .transferLeadership(TransferLeadershipRequest.getDefaultInstance());
      load.stop();

      assertThat(load.failures()).isEmpty();
      assertThat(load.acknowledged()).hasSize(load.offered());
    }
  }

  private static List<Certificate> presented() throws Exception {
    SSLContext tls = cluster.context(named(N3).buildIssuedBy(cluster.authority("nodes")));
    List<Certificate> all = new ArrayList<>();
    for (int n = 1; n <= 3; n++) {
      NodePlace place = cluster.nodes.node(n).place();
      for (int port :
          List.of(place.grpcPort(), place.httpPort(), place.raftPort(), place.gossipPort())) {
        try (var socket = (SSLSocket) tls.getSocketFactory().createSocket(place.host(), port)) {
          all.add(socket.getSession().getPeerCertificates()[0]);
        }
      }
    }
    return all;
  }

  /** Regression test: the node returned 503, which hid the loss of quorum from Prometheus. */
  @Test
  void nodeThatRestartsWithoutAQuorumCanBeScraped() throws Exception {
    String key = cluster.key("pager", Action.FETCH);
    cluster.grant("key:pager", ">", Action.MONITOR);
    Awaitility.await("a few rounds of store maintenance, which flushes the policy")
        .during(Duration.ofSeconds(5))
        .atMost(TIMEOUT)
        .until(() -> cluster.get(cluster.https(1) + "/metrics", key).statusCode() == 200);
    cluster.nodes.killAll();

    try {
      cluster.nodes.node(1).start();

      Awaitility.await()
          .atMost(TIMEOUT)
          .ignoreExceptionsInstanceOf(IOException.class)
          .untilAsserted(() ->
              assertThat(cluster.get(cluster.https(1) + "/metrics", key).body())
                  .contains("broker_shard_leader_known{shard=\"0\"} 0"));
      assertThat(cluster.get(cluster.https(1) + "/metrics", "rbk_unknown").statusCode())
          .isEqualTo(503);
    } finally {
      cluster.nodes.restoreAllNodes();
    }
  }

  @Test
  void aNodeThatMissedARevocationNeverAcceptsTheKeyAgain() throws Exception {
    NodeClient thief = cluster.client(cluster.key("stolen", Action.FETCH));
    cluster.nodes.node(2).kill();
    assertThat(cluster.administer("keys revoke stolen")).contains("not confirmed by n2");

    cluster.nodes.node(2).start();

    Awaitility.await()
        .atMost(LocalCluster.START_TIMEOUT)
        .pollInterval(Duration.ofMillis(20))
        .until(() -> {
          thief.reconnectNow();
          Status.Code code = outcome(thief, BrokerGrpc.getFetchMethod());
          assertThat(code).isIn(Status.Code.UNAVAILABLE, Status.Code.UNAUTHENTICATED);
          return code == Status.Code.UNAUTHENTICATED;
        });
    cluster.nodes.awaitAllReplicas();
    cluster.nodes.awaitSpreadOver(3);
  }

  private static CertificateBuilder named(String uri) {
    return new CertificateBuilder().subject("CN=test").addSanUriName(URI.create(uri));
  }

  private static X509Bundle ofClient(String uri) throws Exception {
    return named(uri).buildIssuedBy(cluster.authority("clients"));
  }
}

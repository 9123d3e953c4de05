package org.raftbroker.systemtests.security;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.nimbusds.jose.JOSEException;
import io.grpc.ChannelCredentials;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.TlsChannelCredentials;
import io.grpc.stub.MetadataUtils;
import io.netty.pkitesting.X509Bundle;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.UnaryOperator;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.ApiKey;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.proto.admin.Permission;
import org.raftbroker.proto.admin.Tenant;
import org.raftbroker.systemtests.Command;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.EnvoyProcess;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.cluster.NodePlace;
import org.raftbroker.systemtests.support.Envoy;
import org.raftbroker.systemtests.support.TestLogs;

/**
 * A cluster with its clients, secured with certificates from {@code brokerctl certs} and two token
 * issuers. Not thread-safe.
 */
final class SecuredCluster implements AutoCloseable {
  static final Duration TIMEOUT = Duration.ofSeconds(60);

  final Path certs;
  final IdentityProvider sso = new IdentityProvider();
  final KubernetesApi kubernetes;
  final LocalCluster nodes;

  private final List<NodeClient> clients = new ArrayList<>();

  SecuredCluster(Path directory, String name) throws IOException, JOSEException {
    this(directory, name, UnaryOperator.identity());
  }

  SecuredCluster(Path directory, String name, UnaryOperator<NodePlace> change)
      throws IOException, JOSEException {
    this(directory, name, change, ClusterSpec.DEFAULT);
  }

  SecuredCluster(Path directory, String name, UnaryOperator<NodePlace> change, ClusterSpec spec)
      throws IOException, JOSEException {
    certs = directory.resolve("certs");
    kubernetes = new KubernetesApi(directory.resolve("kubernetes"));
    renew();
    String settings =
        """
        security:
          certificates: %1$s/certs/nodes/n%2$d
          clientAuthorities: %1$s/certs/nodes/n%2$d/clients.crt
          issuers:
            - {name: sso, issuer: "%3$s", audience: broker, keys: "%3$s/keys"}
            - name: kubernetes
              issuer: %4$s
              audience: raftbroker
              keys: %5$s/openid/v1/jwks
              caFile: %1$s/kubernetes/ca.crt
              tokenFile: %1$s/kubernetes/token
        http:
          console:
            oidc: {clientId: broker, authorizationUrl: "%3$s/authorize", tokenUrl: "%3$s/token"}
        """;
    nodes =
        LocalCluster.startEach(
            spec,
            directory,
            TestLogs.directory(name),
            change,
            n ->
                settings.formatted(
                    directory, n, sso.url(), KubernetesApi.ISSUER, kubernetes.url()));
  }

  /** Creates all certificates, or replaces them. */
  void renew() {
    brokerctl(
        "certs "
            + certs
            + " --cluster systemtests --node n1 --node n2 --node n3 --client shop --proxy envoy");
  }

  /** Runs brokerctl with a node's certificate, and returns what it prints. */
  String administer(String words) {
    return brokerctl(
        "--server %1$s --tls-ca %2$s/ca.crt --tls-cert %2$s/tls.crt --tls-key %2$s/tls.key %3$s"
            .formatted(address(1), certs.resolve("nodes/n1"), words));
  }

  private static String brokerctl(String words) {
    return Command.run(List.of(("../../bin/brokerctl " + words).split(" ", -1))).strip();
  }

  /** Starts the sidecar of node 1, or skips the test if this machine has no Envoy. */
  Envoy startEnvoy(Path directory, String logName) {
    return Envoy.start(
        Envoy.programOrSkip(),
        Envoy.Place.BESIDE_NODE_1,
        nodes,
        EnvoyProcess.securedBy(certs.resolve("proxies/envoy")),
        directory,
        TestLogs.directory(logName));
  }

  String address(int n) {
    return "127.0.0.1:" + nodes.node(n).place().grpcPort();
  }

  String https(int n) {
    return "https://127.0.0.1:" + nodes.node(n).place().httpPort();
  }

  void change(ChangeAccessRequest.Builder change) {
    assertThat(
            nodes.client(1).admin(TIMEOUT).changeAccess(change.build()).getUnconfirmedMembersList())
        .isEmpty();
  }

  void grant(String principal, String subjects, Action... actions) {
    change(
        ChangeAccessRequest.newBuilder()
            .setGrant(
                Permission.newBuilder()
                    .setPrincipal(principal)
                    .setSubjects(subjects)
                    .addAllActions(List.of(actions))));
  }

  /** Returns a new key with permissions on {@code NAME.>}. */
  String key(String name, Action... actions) {
    String key = "rbk_" + UUID.randomUUID();
    change(
        ChangeAccessRequest.newBuilder()
            .setCreateKey(
                ApiKey.newBuilder().setName(name).setSha256(ByteString.copyFrom(sha256(key)))));
    grant("key:" + name, name + ".>", actions);
    return key;
  }

  /** Creates a tenant that owns the subjects {@code NAME.>}. */
  void tenant(String name, Tenant.Builder quotas) {
    change(
        ChangeAccessRequest.newBuilder()
            .setSetTenant(quotas.setName(name).addSubjects(name + ".>")));
  }

  static byte[] sha256(String text) {
    try {
      return MessageDigest.getInstance("SHA-256").digest(text.getBytes(UTF_8));
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException(e);
    }
  }

  /**
   * Returns the CA of {@code nodes} or of {@code clients}, to sign certificates that brokerctl
   * would not issue.
   */
  X509Bundle authority(String of) throws IOException, GeneralSecurityException {
    Path files = certs.resolve("authorities");
    var certificate =
        (X509Certificate)
            CertificateFactory.getInstance("X.509")
                .generateCertificate(
                    new ByteArrayInputStream(Files.readAllBytes(files.resolve(of + ".crt"))));
    byte[] key =
        Base64.getMimeDecoder()
            .decode(Files.readString(files.resolve(of + ".key")).replaceAll("-----.*", ""));
    return X509Bundle.fromRootCertificateAuthority(
        certificate,
        new KeyPair(
            certificate.getPublicKey(),
            KeyFactory.getInstance("EC").generatePrivate(new PKCS8EncodedKeySpec(key))));
  }

  SSLContext context(@Nullable X509Bundle own) throws Exception {
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(
        own == null ? null : own.toKeyManagerFactory().getKeyManagers(),
        new TrustManager[] {authority("nodes").toTrustManager()},
        null);
    return context;
  }

  ChannelCredentials tls(@Nullable X509Bundle own) throws Exception {
    TlsChannelCredentials.Builder tls =
        TlsChannelCredentials.newBuilder().trustManager(certs.resolve("ca.crt").toFile());
    return (own == null ? tls : tls.keyManager(own.toKeyManagerFactory().getKeyManagers())).build();
  }

  /** Returns a client for node 2. Policy changes are made through a different node. */
  NodeClient client(String token) throws Exception {
    return client(address(2), null, Map.of("authorization", "Bearer " + token));
  }

  NodeClient client(String address, @Nullable X509Bundle own, Map<String, String> headers)
      throws Exception {
    Metadata metadata = new Metadata();
    headers.forEach((name, value) ->
        metadata.put(Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER), value));
    NodeClient client =
        NodeClient.over(
            address,
            Grpc.newChannelBuilder(address, tls(own))
                .intercept(MetadataUtils.newAttachHeadersInterceptor(metadata))
                .build());
    clients.add(client);
    return client;
  }

  HttpResponse<String> get(String url, String token) throws Exception {
    return HttpClient.newBuilder()
        .sslContext(context(null))
        .build()
        .send(
            HttpRequest.newBuilder(URI.create(url))
                .timeout(TIMEOUT)
                .header("Authorization", "Bearer " + token)
                .build(),
            HttpResponse.BodyHandlers.ofString());
  }

  @Override
  public void close() {
    clients.forEach(NodeClient::close);
    nodes.close();
    kubernetes.close();
    sso.close();
  }
}

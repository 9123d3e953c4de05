package org.raftbroker.systemtests.security;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.awaitility.Awaitility;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.monitoring.Yaml;
import org.raftbroker.systemtests.support.Certificates;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.TestLogs;

/** A real Kubernetes API server with its etcd, on loopback. */
final class KubernetesApi implements AutoCloseable {
  static final String ISSUER = "https://kubernetes.default.svc.cluster.local";

  private final PortBlock ports = PortBlock.reserve();
  private final Certificates certificates = new Certificates();
  private final HttpClient http =
      HttpClient.newBuilder().sslContext(certificates.ofBrowser()).build();
  private final String administrator = UUID.randomUUID().toString();
  private final List<Program> programs = new ArrayList<>();
  private final Path directory;

  KubernetesApi(Path directory) {
    this.directory = directory;
    certificates.writeServers(directory);
  }

  String url() {
    return "https://127.0.0.1:" + ports.port(1);
  }

  /**
   * Starts the server, and writes the files that a node's pod would have. Skips the test if the
   * binaries are missing.
   */
  void start() throws Exception {
    Process finder =
        new ProcessBuilder("../../deploy/kubernetes-binaries")
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    String bin = new String(finder.getInputStream().readAllBytes(), UTF_8).strip();
    Program.skipUnless(
        finder.waitFor() == 0, "kube-apiserver and etcd (deploy/kubernetes-binaries)");
    String etcd = "http://127.0.0.1:" + ports.port(2);
    Path key = directory.resolve("tls.key");
    Path certificate = directory.resolve("tls.crt");
    programs.add(
        Program.start(
            TestLogs.directory("etcd.log"),
            bin + "/etcd",
            "--data-dir=" + directory.resolve("etcd"),
            "--unsafe-no-fsync",
            "--listen-client-urls=" + etcd,
            "--advertise-client-urls=" + etcd,
            "--listen-peer-urls=http://127.0.0.1:" + ports.port(3)));
    programs.add(
        Program.start(
            TestLogs.directory("kube-apiserver.log"),
            bin + "/kube-apiserver",
            "--etcd-servers=" + etcd,
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none",
            "--secure-port=" + ports.port(1),
            "--tls-cert-file=" + certificate,
            "--tls-private-key-file=" + key,
            "--authorization-mode=RBAC",
            "--token-auth-file="
                + Files.writeString(
                    directory.resolve("users"), administrator + ",admin,1,system:masters"),
            "--service-account-issuer=" + ISSUER,
            "--service-account-key-file=" + certificate,
            "--service-account-signing-key-file=" + key));
    Awaitility.await("the API server is ready")
        .atMost(LocalCluster.START_TIMEOUT)
        .ignoreExceptionsInstanceOf(IOException.class)
        .until(() -> {
          programs.forEach(Program::requireRunning);
          return send("GET", "/readyz", "").equals("ok")
              && send("GET", "/api/v1/namespaces/default", "").contains("Active");
        });
    Files.writeString(directory.resolve("token"), token("broker", ISSUER));
  }

  /**
   * Creates a service account in the default namespace, and requests a token as the kubelet does.
   */
  String token(String account, String audience) throws IOException, InterruptedException {
    String accounts = "/api/v1/namespaces/default/serviceaccounts";
    send("POST", accounts, "{\"metadata\": {\"name\": \"" + account + "\"}}");
    return Yaml.parse(
            send(
                "POST",
                accounts + "/" + account + "/token",
                "{\"spec\": {\"audiences\": [\"" + audience + "\"]}}"))
        .at("status")
        .at("token")
        .text();
  }

  private String send(String method, String path, String json)
      throws IOException, InterruptedException {
    return http.send(
            HttpRequest.newBuilder(URI.create(url() + path))
                .timeout(Duration.ofSeconds(30))
                .header("Authorization", "Bearer " + administrator)
                .header("Content-Type", "application/json")
                .method(method, HttpRequest.BodyPublishers.ofString(json))
                .build(),
            HttpResponse.BodyHandlers.ofString())
        .body();
  }

  void stop() {
    programs.forEach(Program::close);
  }

  @Override
  public void close() {
    stop();
    ports.close();
  }
}

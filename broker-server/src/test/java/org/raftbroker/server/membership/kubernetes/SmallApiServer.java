package org.raftbroker.server.membership.kubernetes;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;

/** A fake Kubernetes API server over TLS, with fault injection. */
final class SmallApiServer implements AutoCloseable {
  private static final String STORE = "api.p12";
  private static final String CA = "ca.crt";
  private static final String PASSWORD = "changeit";
  private static final String NAMESPACE = "brokers";
  private static final String PODS = "/api/v1/namespaces/" + NAMESPACE + "/pods";
  private static final String SETS = "/apis/apps/v1/namespaces/" + NAMESPACE + "/statefulsets";

  private final Path directory;
  private final HttpsServer server;
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final List<String> requests = new CopyOnWriteArrayList<>();

  // This object's lock guards all fields below.
  private final Map<String, String> objectByPath = new TreeMap<>();
  private final Set<String> unselected = new HashSet<>();
  private String token = "first";
  private boolean outage;

  private SmallApiServer(Path directory, HttpsServer server) {
    this.directory = directory;
    this.server = server;
  }

  /** Starts a server, and writes the files of a service account to the directory. */
  static SmallApiServer start(Path directory, Path certificate) throws Exception {
    for (String file : List.of(STORE, CA)) {
      Files.copy(certificate.resolve(file), directory.resolve(file));
    }
    HttpsServer server =
        HttpsServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.setHttpsConfigurator(new HttpsConfigurator(tls(directory)));
    SmallApiServer api = new SmallApiServer(directory, server);
    Files.writeString(directory.resolve("namespace"), NAMESPACE + "\n");
    Files.writeString(directory.resolve("token"), "first\n");
    server.createContext("/", api::handle);
    server.setExecutor(api.threads);
    server.start();
    return api;
  }

  static void makeCertificate(Path directory) throws Exception {
    String store = directory.resolve(STORE).toString();
    keytool(
        "-genkeypair -alias api -keyalg EC -dname CN=api -ext san=ip:127.0.0.1 -validity 2"
            + " -storetype PKCS12 -storepass changeit -keystore",
        store);
    keytool(
        "-exportcert -rfc -alias api -storepass changeit -file "
            + directory.resolve(CA)
            + " -keystore",
        store);
  }

  private static void keytool(String arguments, String store) throws Exception {
    List<String> command = new ArrayList<>();
    command.add(Path.of(System.getProperty("java.home"), "bin", "keytool").toString());
    command.addAll(List.of(arguments.split(" ", -1)));
    command.add(store);
    Process process =
        new ProcessBuilder(command)
            .redirectErrorStream(true)
            .redirectOutput(ProcessBuilder.Redirect.DISCARD)
            .start();
    if (!process.waitFor(60, TimeUnit.SECONDS) || process.exitValue() != 0) {
      throw new IOException("failed: " + command);
    }
  }

  private static SSLContext tls(Path directory) throws IOException, GeneralSecurityException {
    KeyStore store = KeyStore.getInstance("PKCS12");
    try (InputStream in = Files.newInputStream(directory.resolve(STORE))) {
      store.load(in, PASSWORD.toCharArray());
    }
    KeyManagerFactory keys = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    keys.init(store, PASSWORD.toCharArray());
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(keys.getKeyManagers(), null, null);
    return context;
  }

  KubernetesConfig config(String statefulSet, Duration goneAfter) {
    return new KubernetesConfig(
        true,
        "https://127.0.0.1:" + server.getAddress().getPort(),
        "m1",
        statefulSet,
        "app=broker",
        directory,
        goneAfter);
  }

  // --- changes in the cluster

  synchronized void pod(String name, String ip) {
    objectByPath.put(
        PODS + "/" + name,
        "{\"metadata\":{\"name\":\"%s\"},\"status\":{\"podIP\":\"%s\"}}".formatted(name, ip));
  }

  /** Removes the pod's label: the pod still exists, but the label selector does not find it. */
  synchronized void unlabel(String name) {
    unselected.add(PODS + "/" + name);
  }

  synchronized void node(String labels) {
    objectByPath.put("/api/v1/nodes/m1", "{\"metadata\":{\"labels\":{%s}}}".formatted(labels));
  }

  void deletePod(String name) {
    delete(PODS + "/" + name);
  }

  synchronized void scale(String name, int replicas) {
    objectByPath.put(
        SETS + "/" + name,
        "{\"metadata\":{\"name\":\"%s\"},\"spec\":{\"replicas\":%d}}".formatted(name, replicas));
  }

  void deleteStatefulSet(String name) {
    delete(SETS + "/" + name);
  }

  private synchronized void delete(String path) {
    if (objectByPath.remove(path) == null) {
      throw new IllegalArgumentException("there is no " + path);
    }
  }

  // --- failures

  synchronized void outage(boolean now) {
    outage = now;
  }

  synchronized void accept(String newToken) {
    token = newToken;
  }

  /** Returns the path and query of each request, in order. */
  List<String> requests() {
    return requests;
  }

  // --- the protocol

  private synchronized void handle(HttpExchange exchange) throws IOException {
    String path = exchange.getRequestURI().getPath();
    requests.add(exchange.getRequestURI().toString());
    if (outage) {
      reply(exchange, 503, status(503, "ServiceUnavailable", "etcd is away"));
    } else if (!("Bearer " + token)
        .equals(exchange.getRequestHeaders().getFirst("Authorization"))) {
      reply(exchange, 401, status(401, "Unauthorized", "Unauthorized"));
    } else if (path.equals(PODS)) {
      reply(
          exchange,
          200,
          objectByPath.entrySet().stream()
              .filter(e -> e.getKey().startsWith(PODS) && !unselected.contains(e.getKey()))
              .map(Map.Entry::getValue)
              .collect(Collectors.joining(",", "{\"items\":[", "]}")));
    } else if (objectByPath.containsKey(path)) {
      reply(exchange, 200, objectByPath.get(path));
    } else {
      reply(exchange, 404, status(404, "NotFound", "not found"));
    }
  }

  private static String status(int code, String reason, String message) {
    return "{\"kind\":\"Status\",\"code\":%d,\"reason\":\"%s\",\"message\":\"%s\"}"
        .formatted(code, reason, message);
  }

  private static void reply(HttpExchange exchange, int code, String body) throws IOException {
    byte[] bytes = body.getBytes(StandardCharsets.UTF_8);
    exchange.sendResponseHeaders(code, bytes.length);
    try (OutputStream out = exchange.getResponseBody()) {
      out.write(bytes);
    }
  }

  @Override
  public void close() {
    server.stop(0);
    threads.shutdownNow();
  }
}

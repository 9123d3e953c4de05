package org.raftbroker.systemtests.recovery;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.Headers;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ProxySelector;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/** Applies bucket policies, throttling and lifecycle transitions in front of a real S3 server. */
final class BucketProxy implements AutoCloseable {
  private static final Set<String> CONNECTION_HEADERS =
      Set.of("Connection", "Content-length", "Expect", "Host");

  /** The paths of the uploaded objects. */
  final Set<String> stored = ConcurrentHashMap.newKeySet();

  /** The paths of the objects in the GLACIER storage class. */
  final Set<String> archived = ConcurrentHashMap.newKeySet();

  volatile Predicate<Request> denies = request -> false;
  volatile Predicate<Request> throttles = request -> false;

  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final HttpServer server;
  private final HttpClient client;

  record Request(String method, String path, Headers headers) {
    boolean is(String expectedMethod, String folder) {
      return method.equals(expectedMethod) && path.contains(folder);
    }
  }

  BucketProxy(int s3Port) throws IOException {
    InetAddress loopback = InetAddress.getLoopbackAddress();
    // Address the S3 server as a proxy, which preserves the signed Host header.
    client =
        HttpClient.newBuilder()
            .version(HttpClient.Version.HTTP_1_1)
            .proxy(ProxySelector.of(new InetSocketAddress(loopback, s3Port)))
            .build();
    server = HttpServer.create(new InetSocketAddress(loopback, 0), 0);
    server.createContext("/", this::handle);
    server.setExecutor(threads);
    server.start();
  }

  int port() {
    return server.getAddress().getPort();
  }

  private void handle(HttpExchange exchange) throws IOException {
    byte[] body = exchange.getRequestBody().readAllBytes();
    var request =
        new Request(
            exchange.getRequestMethod(),
            exchange.getRequestURI().getPath(),
            exchange.getRequestHeaders());
    if (throttles.test(request)) {
      reject(exchange, 503, "SlowDown");
    } else if (denies.test(request)) {
      reject(exchange, 403, "AccessDenied");
    } else if (request.is("GET", "/") && archived.contains(request.path)) {
      reject(exchange, 403, "InvalidObjectState");
    } else {
      forward(exchange, request, body);
    }
  }

  private void forward(HttpExchange exchange, Request request, byte[] body) throws IOException {
    HttpRequest.Builder copy =
        HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port() + exchange.getRequestURI()))
            .method(request.method, HttpRequest.BodyPublishers.ofByteArray(body));
    request.headers.keySet().stream()
        .filter(name -> !CONNECTION_HEADERS.contains(name))
        .forEach(name -> copy.header(name, request.headers.getFirst(name)));
    var response = client.sendAsync(copy.build(), HttpResponse.BodyHandlers.ofByteArray()).join();
    if (request.is("PUT", "/") && response.statusCode() == 200) {
      stored.add(request.path);
      archived.remove(request.path);
    }
    boolean isListing = request.path.equals("/" + SeaweedFs.BUCKET);
    respond(
        exchange,
        response.statusCode(),
        isListing ? withStorageClasses(response.body()) : response.body());
  }

  private byte[] withStorageClasses(byte[] listing) {
    String xml = new String(listing, UTF_8);
    for (String path : archived) {
      String key = Pattern.quote(path.substring(SeaweedFs.BUCKET.length() + 2));
      xml = xml.replaceFirst("(<Key>" + key + "</Key>.*?<StorageClass>)STANDARD", "$1GLACIER");
    }
    return xml.getBytes(UTF_8);
  }

  private static void reject(HttpExchange exchange, int status, String code) throws IOException {
    String xml = "<Error><Code>%s</Code><Message>%1$s</Message></Error>".formatted(code);
    respond(exchange, status, xml.getBytes(UTF_8));
  }

  private static void respond(HttpExchange exchange, int status, byte[] body) throws IOException {
    try (exchange) {
      exchange.sendResponseHeaders(status, body.length == 0 ? -1 : body.length);
      if (body.length > 0) {
        exchange.getResponseBody().write(body);
      }
    }
  }

  @Override
  public void close() {
    server.stop(0);
    threads.shutdownNow();
  }
}

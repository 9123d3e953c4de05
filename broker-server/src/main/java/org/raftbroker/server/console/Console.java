package org.raftbroker.server.console;

import com.sun.net.httpserver.Headers;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import org.raftbroker.config.Address;
import org.raftbroker.server.http.Exchange;
import org.raftbroker.server.http.HttpFront;
import org.raftbroker.server.http.Pages;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves the console at {@code /console/} and its API at {@code /api/}. It has separate threads per
 * client, limits each kind of request, and closes each connection after its response. Regardless of
 * the number of users, threads and connections remain available for health checks and scrapes.
 */
public final class Console implements Pages, AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(Console.class);

  private static final String PAGE = "/console/";
  private static final String API = "/api/";
  private static final String WATCH = API + "watch";
  private static final String LOGIN = API + "login";

  /** Maximum number of requests waiting for a thread. A page sends only a few at the same time. */
  private static final int WAITING = 32;

  /**
   * Maximum request size, which is far more than a user would type. Larger messages must be
   * published with a client.
   */
  private static final int MAX_REQUEST_BYTES = 64 * 1024;

  /**
   * The Content Security Policy. It allows only this node's own assets and login requests, and
   * forbids inline scripts and frames.
   */
  private static final String POLICY =
      "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'%s;"
          + " base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

  private final OriginGuard guard;
  private final LocalNodeClient node;
  private final OtherNodes others;
  private final ConsoleConfig.Oidc oidc;
  private final String policy;
  private final Duration watchLifetime;
  private final ConsoleConfig config;
  private final Map<String, Asset> assets = new ConcurrentHashMap<>();

  /**
   * The thread pools of each client. The access policy bounds the number of clients, and idle pools
   * have no threads.
   */
  private final Map<String, Pools> poolsByClient = new ConcurrentHashMap<>();

  private record Pools(ThreadPoolExecutor requests, ThreadPoolExecutor watchers) {
    Pools(ConsoleConfig config) {
      this(
          HttpFront.pool("console", config.threads(), new LinkedBlockingQueue<>(WAITING)),
          HttpFront.pool("console-watch", config.watchers(), new SynchronousQueue<>()));
    }
  }

  /**
   * Creates the console, which takes ownership of {@code node}. The HTTP port aborts responses
   * after {@code responseTimeout}.
   */
  public Console(
      ConsoleConfig config,
      Address listen,
      boolean isSecured,
      Duration responseTimeout,
      LocalNodeClient node,
      OtherNodes others) {
    this.guard = new OriginGuard(listen, isSecured);
    this.node = node;
    this.others = others;
    this.oidc = config.oidc();
    this.policy = POLICY.formatted((" " + oidc.tokenUrl()).stripTrailing());
    this.watchLifetime = responseTimeout.multipliedBy(4).dividedBy(5);
    this.config = config;
  }

  private static boolean has(String path) {
    return path.startsWith(PAGE) || isApi(path) || path.equals("/console") || path.equals("/");
  }

  private static boolean isApi(String path) {
    return path.startsWith(API);
  }

  @Override
  public boolean serve(Exchange exchange) throws IOException {
    if (!has(exchange.path())) {
      return false;
    }
    if (!isApi(exchange.path()) || exchange.path().equals(LOGIN)) {
      reply(exchange); // unauthenticated requests must not occupy a pool thread
      return true;
    }
    Pools pools = poolsByClient.computeIfAbsent(exchange.client(), client -> new Pools(config));
    boolean watches = exchange.path().equals(WATCH);
    try {
      (watches ? pools.watchers : pools.requests).execute(() -> reply(exchange));
    } catch (RejectedExecutionException e) {
      try (exchange) {
        send(
            exchange,
            watches
                ? new Rejection(
                    503,
                    "TOO_MANY_WATCHERS",
                    "this node has reached its limit of watched subjects; close another"
                        + " page, or watch on another node")
                : new Rejection(503, "BUSY", "this node's console is busy; try again"));
      }
    }
    return true;
  }

  private void reply(Exchange exchange) {
    try (exchange) {
      try {
        route(exchange);
      } catch (Rejection rejection) {
        send(exchange, rejection);
      } catch (RuntimeException e) {
        log.atError().addKeyValue("path", exchange.path()).setCause(e).log("console failed");
        send(
            exchange,
            new Rejection(500, "INTERNAL", "internal error; see this node's log for the cause"));
      }
    } catch (IOException gone) {
      log.atDebug()
          .addKeyValue("path", exchange.path())
          .setCause(gone)
          .log("console client disconnected");
    }
  }

  private void route(Exchange exchange) throws IOException, Rejection {
    String path = exchange.path();
    String method = exchange.method();
    if (!isApi(path)) {

      sendPage(exchange, path);
      return;
    }
    guard.check(method, exchange.requestHeaders());
    Api api = new Api(node.as(exchange), others);
    String name = path.substring(API.length());
    if (method.equals("POST") && !path.equals(LOGIN)) {
      sendJson(exchange, 200, api.post(name, body(exchange)));
      return;
    }
    checkReads(exchange);
    if (path.equals(WATCH)) {
      watch(exchange);
    } else if (path.equals(LOGIN)) {
      sendJson(exchange, 200, Json.write(oidc));
    } else {
      sendJson(exchange, 200, api.get(name, exchange));
    }
  }

  private static void checkReads(Exchange exchange) throws Rejection {
    String method = exchange.method();
    if (!method.equals("GET") && !method.equals("HEAD")) {
      exchange.responseHeaders().set("Allow", "GET, HEAD");
      throw new Rejection(405, "METHOD_NOT_ALLOWED", method + " is not allowed here");
    }
  }

  private void watch(Exchange exchange) throws IOException, Rejection {
    WatchStream stream =
        new WatchStream(
            node.as(exchange),
            exchange.parameter("subject"),
            Api.number(exchange, "fromId", 1),
            watchLifetime);
    prepare(exchange, WatchStream.CONTENT_TYPE);
    exchange.sendStream(200);
    stream.writeTo(exchange);
  }

  private static String body(Exchange exchange) throws IOException, Rejection {
    byte[] body = exchange.body(MAX_REQUEST_BYTES);
    if (body.length > MAX_REQUEST_BYTES) {
      throw new Rejection(
          413,
          "REQUEST_TOO_LARGE",
          "the request exceeds the console's limit of "
              + MAX_REQUEST_BYTES
              + " bytes; publish larger messages with a client");
    }
    return new String(body, StandardCharsets.UTF_8);
  }

  private void sendPage(Exchange exchange, String path) throws IOException, Rejection {
    checkReads(exchange);
    if (!path.startsWith(PAGE)) {
      exchange.responseHeaders().set("Location", PAGE);
      prepare(exchange, "text/plain; charset=utf-8");
      exchange.send(302, new byte[0]);
      return;
    }
    Asset asset =
        assets.computeIfAbsent(
            path.equals(PAGE) ? "index.html" : path.substring(PAGE.length()), Asset::read);
    if (asset == null) {
      throw new Rejection(404, "NOT_FOUND", "page not found; the console is at " + PAGE);
    }
    prepare(exchange, asset.contentType());
    Headers headers = exchange.responseHeaders();
    headers.set("ETag", asset.tag());
    headers.set("Cache-Control", "no-cache"); // cached, but always revalidated by ETag
    boolean unchanged = asset.tag().equals(exchange.requestHeaders().getFirst("If-None-Match"));
    exchange.send(unchanged ? 304 : 200, asset.content().toByteArray());
  }

  private void send(Exchange exchange, Rejection rejection) throws IOException {
    if (rejection.status() == 401) {
      exchange.responseHeaders().set("WWW-Authenticate", "Bearer realm=\"RaftBroker console\"");
    }
    if (isApi(exchange.path())) {
      sendJson(exchange, rejection.status(), rejection.json());
    } else {
      prepare(exchange, "text/plain; charset=utf-8");
      String text = rejection.message() + "\n";
      exchange.send(rejection.status(), text.getBytes(StandardCharsets.UTF_8));
    }
  }

  private void sendJson(Exchange exchange, int status, String json) throws IOException {
    prepare(exchange, "application/json");
    exchange.send(status, (json + "\n").getBytes(StandardCharsets.UTF_8));
  }

  private void prepare(Exchange exchange, String contentType) {
    Headers headers = exchange.responseHeaders();
    headers.set("Content-Type", contentType);
    headers.set("Cache-Control", "no-store");
    headers.set("Content-Security-Policy", policy);
    headers.set("Cross-Origin-Opener-Policy", "same-origin");
    headers.set("Cross-Origin-Resource-Policy", "same-origin");
    headers.set("Referrer-Policy", "no-referrer");
    headers.set("X-Content-Type-Options", "nosniff");
    // Disable keep-alive. Otherwise each browser would hold six idle connections, which count
    // towards the port's connection limit.
    headers.set("Connection", "close");
  }

  /** Closes all streams and stops serving requests. Idempotent. */
  @Override
  public void close() {
    for (Pools pools : poolsByClient.values()) {
      pools.requests.shutdownNow();
      pools.watchers.shutdownNow();
    }
    node.close();
  }
}

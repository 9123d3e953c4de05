package org.raftbroker.server.http;

import io.netty.bootstrap.ServerBootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOption;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.nio.NioIoHandler;
import io.netty.channel.socket.nio.NioServerSocketChannel;
import io.netty.handler.codec.http.HttpDecoderConfig;
import io.netty.handler.codec.http.HttpServerCodec;
import io.netty.handler.codec.http.HttpServerExpectContinueHandler;
import io.netty.handler.ssl.OptionalSslHandler;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.health.NodeHealth;
import org.raftbroker.config.Address;
import org.raftbroker.server.metrics.BrokerMetrics;
import org.raftbroker.server.transport.ConnectionLimit;
import org.raftbroker.server.transport.FairScheduler;
import org.raftbroker.server.transport.ReadThrottle;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A node's HTTP server. A dedicated event loop serves health checks, and a small thread pool
 * handles slower requests. The port is isolated from message traffic, and its resources are
 * limited: threads, connections, and the duration of each request and response.
 */
public final class HttpFront implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(HttpFront.class);

  /**
   * Maximum number of open connections. Probes, scrapes and open consoles need a few dozen. At the
   * limit, a new connection replaces the oldest connection from the address with the most
   * connections.
   */
  static final int MAX_CONNECTIONS = 100;

  private static final int MAX_HEAD_BYTES = 16 * 1024;

  private static final String INDEX =
      """
      <!doctype html>
      <title>RaftBroker</title>
      <h1>RaftBroker</h1>
      <ul>
      <li><a href="/metrics">/metrics</a> for Prometheus
      <li><a href="/healthz">/healthz</a> the process is alive
      <li><a href="/readyz">/readyz</a> whether clients should use this node, and if not, why
      </ul>
      """;

  private final Address listen;
  private final HttpLimits limits;
  private final Map<String, Supplier<Response>> pages;
  private final Pages console;
  private final @Nullable HttpSecurity security;
  private final ThreadPoolExecutor threads;
  private final ConnectionLimit connections;
  private final EventLoopGroup loop =
      new MultiThreadIoEventLoopGroup(
          1, new DefaultThreadFactory("http-loop", true), NioIoHandler.newFactory());
  private final FairScheduler scheduler = new FairScheduler(loop.next());
  private @Nullable Channel port;

  /**
   * Creates the server without opening the port. {@code readiness} is called on the event loop and
   * must not block.
   */
  public HttpFront(
      Address listen,
      HttpLimits limits,
      BrokerMetrics metrics,
      Supplier<NodeHealth> readiness,
      Pages console,
      @Nullable HttpSecurity security) {
    this.listen = listen;
    this.limits = limits;
    this.console = console;
    this.security = security;
    this.pages =
        Map.of(
            "/",
            () -> new Response(200, "text/html; charset=utf-8", INDEX),
            "/healthz",
            () -> Response.text(200, "ok"),
            "/readyz",
            () -> Response.of(readiness.get()),
            "/metrics",
            () -> new Response(200, BrokerMetrics.CONTENT_TYPE, metrics.scrape()));
    this.threads = pool("http", limits.threads(), new LinkedBlockingQueue<>(MAX_CONNECTIONS));
    this.connections =
        new ConnectionLimit(MAX_CONNECTIONS, "fixed limit of the HTTP port", connection -> false);
  }

  public ConnectionLimit connections() {
    return connections;
  }

  /**
   * Opens the port. If that fails, the exception message includes the address and the setting to
   * change.
   */
  public synchronized void start() throws IOException {
    InetSocketAddress address = new InetSocketAddress(listen.host(), listen.port());
    ChannelFuture bound =
        new ServerBootstrap()
            .group(loop)
            .channel(NioServerSocketChannel.class)
            .handler(connections)
            .childOption(ChannelOption.AUTO_READ, false)
            .childHandler(
                new ChannelInitializer<>() {
                  @Override
                  protected void initChannel(Channel connection) {
                    connection.pipeline().addLast(new ReadThrottle(scheduler));
                    if (security != null) {
                      connection.pipeline().addLast(new OptionalSslHandler(security.tls()));
                    }
                    connection
                        .pipeline()
                        .addLast(codec())
                        .addLast(new HttpServerExpectContinueHandler())
                        .addLast(new HttpConnection(limits, HttpFront.this::admit));
                  }
                })
            .bind(address)
            .awaitUninterruptibly();
    if (!bound.isSuccess()) {
      throw new IOException(
          String.format(
              "cannot listen on %s for HTTP (%s); stop the process that uses the address,"
                  + " or change this member's http address or listen.http",
              listen, address.isUnresolved() ? "unknown host" : bound.cause().getMessage()),
          bound.cause());
    }
    port = bound.channel();
    log.atInfo().addKeyValue("address", listen).log("HTTP port open");
  }

  private static HttpServerCodec codec() {
    return new HttpServerCodec(
        new HttpDecoderConfig()
            .setMaxInitialLineLength(MAX_HEAD_BYTES)
            .setMaxHeaderSize(MAX_HEAD_BYTES)
            .setHeadersFactory(new BoundedHeaders())
            .setTrailersFactory(new BoundedHeaders()));
  }

  /**
   * Closes the port and its connections. Idempotent, and safe to call if the server was never
   * started.
   */
  @Override
  public synchronized void close() {
    if (port != null) {
      port.close().awaitUninterruptibly();
      port = null;
    }
    loop.shutdownGracefully(0, 1, TimeUnit.SECONDS).awaitUninterruptibly(1, TimeUnit.SECONDS);
    threads.shutdownNow();
  }

  /** Returns a thread pool whose idle threads exit. */
  public static ThreadPoolExecutor pool(String name, int size, BlockingQueue<Runnable> waiting) {
    ThreadPoolExecutor pool =
        new ThreadPoolExecutor(
            size, size, 10, TimeUnit.SECONDS, waiting, new DefaultThreadFactory(name, true));
    pool.allowCoreThreadTimeOut(true);
    return pool;
  }

  private void admit(Exchange exchange) {
    if (security == null) {
      serve(exchange);
      return;
    }
    var _ =
        security
            .check(exchange)
            .thenAcceptAsync(
                rejection ->
                    rejection.ifPresentOrElse(
                        reply -> reject(exchange, reply), () -> serve(exchange)),
                loop);
  }

  private static void reject(Exchange exchange, Response reply) {
    try (exchange) {
      if (reply.status() == 401) {
        exchange.responseHeaders().set("WWW-Authenticate", "Bearer");
      }
      send(exchange, reply);
    } catch (IOException gone) {
      log.atDebug().setCause(gone).log("HTTP client disconnected");
    }
  }

  private void serve(Exchange exchange) {
    if (exchange.path().equals("/metrics")) {
      try {
        threads.execute(() -> reply(exchange));
      } catch (RejectedExecutionException e) {
        reject(exchange, Response.text(503, "too many scrapes are waiting; retry later"));
      }
    } else {
      reply(exchange);
    }
  }

  private void reply(Exchange exchange) {
    try {
      if (!console.serve(exchange)) {
        try (exchange) {
          send(exchange, page(exchange));
        }
      }
    } catch (IOException gone) {
      log.atDebug().setCause(gone).log("HTTP client disconnected");
    }
  }

  private Response page(Exchange exchange) {
    String path = exchange.path();
    Supplier<Response> page = pages.get(path);
    if (page == null) {
      return Response.text(404, "page not found; / lists all pages");
    }
    if (path.equals("/metrics") && mayBeRebound(exchange)) {
      return Response.text(
          403, "without security.certificates, request /metrics from localhost or 127.0.0.1");
    }
    String method = exchange.method();
    if (!method.equals("GET") && !method.equals("HEAD")) {
      exchange.responseHeaders().set("Allow", "GET, HEAD");
      return Response.text(405, "only GET and HEAD are allowed here");
    }
    try {
      return page.get();
    } catch (RuntimeException e) {
      log.atError().addKeyValue("path", path).setCause(e).log("HTTP request failed unexpectedly");
      return Response.text(500, "internal error; see this node's log for the cause");
    }
  }

  /** Returns whether a web page may have reached this loopback port through DNS rebinding. */
  private boolean mayBeRebound(Exchange exchange) {
    return security == null
        && Address.isLoopback(listen.host())
        && !Address.isLoopback(Exchange.hostName(exchange.requestHeaders()));
  }

  private static void send(Exchange exchange, Response reply) throws IOException {
    var headers = exchange.responseHeaders();
    headers.set("Content-Type", reply.contentType());
    headers.set("Cache-Control", "no-store");
    headers.set("X-Content-Type-Options", "nosniff");
    exchange.send(reply.status(), reply.body().getBytes(StandardCharsets.UTF_8));
  }
}

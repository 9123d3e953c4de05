package org.raftbroker.server.http;

import com.sun.net.httpserver.Headers;
import io.netty.buffer.Unpooled;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.handler.codec.http.DefaultHttpContent;
import io.netty.handler.codec.http.DefaultHttpResponse;
import io.netty.handler.codec.http.HttpHeaderNames;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.HttpResponseStatus;
import io.netty.handler.codec.http.HttpUtil;
import io.netty.handler.codec.http.HttpVersion;
import io.netty.handler.codec.http.LastHttpContent;
import io.netty.handler.codec.http.QueryStringDecoder;
import io.netty.handler.ssl.SslHandler;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/**
 * A request and its response. Not thread-safe. Reading the body and writing the response may block
 * while waiting for the client. The event loop writes only short responses, and never blocks. If
 * the response was not started when the exchange is closed, the connection is aborted.
 */
public final class Exchange implements AutoCloseable {
  private static final byte[] END = {};

  private final Channel connection;
  private final HttpRequest request;
  private final URI uri;
  private final Headers requestHeaders = new Headers();
  private final Headers responseHeaders = new Headers();
  private final long bodyDeadlineNanos;
  private final Runnable wantsBody;
  private final Consumer<Boolean> onEnd;
  private final BlockingQueue<byte[]> bodyParts = new LinkedBlockingQueue<>();
  private String client = "";
  private boolean started;
  private boolean ended;

  /**
   * @param wantsBody called to request the next part of the request body
   * @param onEnd called once when the exchange finishes, with true if the connection can be reused
   */
  Exchange(
      Channel connection,
      HttpRequest request,
      Duration requestTimeout,
      Runnable wantsBody,
      Consumer<Boolean> onEnd) {
    this.connection = connection;
    this.request = request;
    this.uri = URI.create(request.uri());
    this.bodyDeadlineNanos = System.nanoTime() + requestTimeout.toNanos();
    this.wantsBody = wantsBody;
    this.onEnd = onEnd;
    request.headers().forEach(header -> requestHeaders.add(header.getKey(), header.getValue()));
  }

  void takeBody(byte[] part) {
    if (part.length > 0) {
      bodyParts.add(part);
    }
  }

  void endBody() {
    bodyParts.add(END);
  }

  boolean isEncrypted() {
    return connection.pipeline().get(SslHandler.class) != null;
  }

  String address() {
    return connection.remoteAddress() instanceof InetSocketAddress remote
        ? remote.getHostString()
        : "";
  }

  /** Returns the authenticated client; empty for a public page, or if security is disabled. */
  public String client() {
    return client;
  }

  void authenticate(String name) {
    client = name;
  }

  public String method() {
    return request.method().name();
  }

  /** Returns the decoded path; empty if the request has none. */
  public String path() {
    return uri.getPath() == null ? "" : uri.getPath();
  }

  /** Returns a decoded query parameter; empty if it is missing. */
  public String parameter(String name) {
    return new QueryStringDecoder(uri, StandardCharsets.UTF_8, 1024, true)
        .parameters()
        .getOrDefault(name, List.of(""))
        .get(0);
  }

  /** Returns the name or address in the Host header, without its port; empty if there is none. */
  public static String hostName(Headers headers) {
    String host = headers.getFirst("Host");
    return host == null ? "" : host.replaceFirst(":[0-9]*$", "").replaceAll("[\\[\\]]", "");
  }

  public Headers requestHeaders() {
    return requestHeaders;
  }

  /** Returns the headers to send. They can be changed until the response starts. */
  public Headers responseHeaders() {
    return responseHeaders;
  }

  /**
   * Reads the request body. A result longer than {@code maxBytes} means that the body exceeds the
   * limit.
   */
  @SuppressWarnings("ReferenceEquality") // a sentinel
  public byte[] body(int maxBytes) throws IOException {
    ByteArrayOutputStream body = new ByteArrayOutputStream();
    for (byte[] part = nextPart(); part != END; part = nextPart()) {
      body.writeBytes(part);
      if (body.size() > maxBytes) {
        break;
      }
    }
    return body.toByteArray();
  }

  /** Returns the next part of the request body, reading from the connection on demand. */
  private byte[] nextPart() throws IOException {
    byte[] next = bodyParts.poll();
    if (next != null) {
      return next;
    }
    wantsBody.run();
    try {
      next = bodyParts.poll(bodyDeadlineNanos - System.nanoTime(), TimeUnit.NANOSECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("the HTTP server is shutting down");
    }
    if (next == null) {
      throw new IOException("timed out reading the request");
    }
    return next;
  }

  /** Sends a complete response. The codec omits the body for HEAD requests and status 304. */
  public void send(int status, byte[] body) throws IOException {
    HttpResponse head = start(status);
    HttpUtil.setContentLength(head, body.length);
    var _ = connection.write(head); // sent together with the body
    write(body);
  }

  /** Starts a response of unknown length; {@link #write} sends its parts. */
  public void sendStream(int status) throws IOException {
    HttpResponse head = start(status);
    HttpUtil.setTransferEncodingChunked(head, true);
    var _ = connection.write(head); // sent together with the first part
  }

  private HttpResponse start(int status) throws IOException {
    if (started) {
      throw new IOException("the response has already started");
    }
    started = true;
    var head = new DefaultHttpResponse(HttpVersion.HTTP_1_1, HttpResponseStatus.valueOf(status));
    responseHeaders.forEach((name, values) -> head.headers().set(name, values));
    if (!keepsOpen()) {
      head.headers().set(HttpHeaderNames.CONNECTION, "close");
    }
    return head;
  }

  /** Sends a part of the response, and waits until the connection has accepted it. */
  public void write(byte[] part) throws IOException {
    ChannelFuture sent =
        connection.writeAndFlush(new DefaultHttpContent(Unpooled.wrappedBuffer(part)));
    if (connection.eventLoop().inEventLoop()) {
      return;
    }
    try {
      sent.await();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("the HTTP server is shutting down");
    }
    if (!sent.isSuccess()) {
      throw new IOException("the client disconnected", sent.cause());
    }
  }

  private boolean keepsOpen() {
    return HttpUtil.isKeepAlive(request)
        && !"close".equalsIgnoreCase(responseHeaders.getFirst("Connection"));
  }

  @Override
  public void close() {
    if (ended || !connection.isOpen()) {
      return;
    }
    ended = true;
    if (!started) {
      var _ = connection.close(); // abort rather than imply an empty response
      return;
    }
    var _ =
        connection
            .writeAndFlush(LastHttpContent.EMPTY_LAST_CONTENT)
            .addListener(sent -> onEnd.accept(keepsOpen()));
  }
}

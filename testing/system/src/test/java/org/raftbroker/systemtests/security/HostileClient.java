package org.raftbroker.systemtests.security;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.google.protobuf.ByteString;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import org.raftbroker.systemtests.security.HostileRequests.Attack;

/**
 * Attacks local ports from a dedicated source address. Never reads responses, and closes old
 * connections only to open new connections. Only {@code close} is thread-safe.
 */
final class HostileClient implements AutoCloseable {
  // Types and flags of HTTP/2 frames.
  private static final int DATA = 0;
  private static final int HEADERS = 1;
  private static final int RST_STREAM = 3;
  private static final int SETTINGS = 4;
  private static final int END_STREAM = 1;
  private static final int ACK = 1;
  private static final int END_HEADERS = 4;
  private static final int MAX_FRAME_BYTES = 16_384;

  /** The maximum burst size, which fits in the server's initial flow-control window. */
  private static final int MAX_BURST_BYTES = 900_000;

  private static final int MAX_BURST_CALLS = 1_000;
  private static final int TIMEOUT_MILLIS = 3_000;

  private final SSLContext tls;
  private final String token;
  private final int maxOpen;
  private final Queue<Socket> open = new ConcurrentLinkedQueue<>();

  HostileClient(SSLContext tls, String token, int maxOpen) {
    this.tls = tls;
    this.token = token;
    this.maxOpen = maxOpen;
  }

  /**
   * Starts a burst of calls on a new connection, and optionally cancels each immediately.
   *
   * @param intensity the burst size as a fraction of the maximum, in the range (0, 1]
   */
  void call(int port, Attack attack, double intensity, boolean cancels) throws IOException {
    List<ByteString> frames = new ArrayList<>(attack.frames());
    Collections.shuffle(frames);
    ByteArrayOutputStream out = preface();
    for (int call = 0;
        call < intensity * MAX_BURST_CALLS && out.size() < intensity * MAX_BURST_BYTES;
        call++) {
      int stream = 2 * call + 1;
      ByteString request = frames.get(call % frames.size());
      byte[] message =
          ByteBuffer.allocate(5 + request.size())
              .put((byte) 1)
              .putInt(request.size())
              .put(request.toByteArray())
              .array();
      frame(out, HEADERS, END_HEADERS, stream, headers(attack.method(), 0));
      for (int from = 0; from < message.length; from += MAX_FRAME_BYTES) {
        int to = Math.min(message.length, from + MAX_FRAME_BYTES);
        frame(
            out,
            DATA,
            to == message.length && !attack.isStream() ? END_STREAM : 0,
            stream,
            Arrays.copyOfRange(message, from, to));
      }
      if (cancels) {
        frame(out, RST_STREAM, 0, stream, new byte[] {0, 0, 0, 8});
      }
    }
    send(port, "h2", out.toByteArray());
  }

  /**
   * Opens a connection with one idle stream, whose request has {@code extraHeaders} additional
   * headers.
   */
  void idleStream(int port, int extraHeaders) throws IOException {
    ByteArrayOutputStream out = preface();
    frame(out, HEADERS, END_HEADERS, 1, headers("broker.Broker/PublishStream", extraHeaders));
    send(port, "h2", out.toByteArray());
  }

  /** Sends an HTTP/1.1 request whose body is {@code missingBytes} shorter than declared. */
  void http(int port, String methodAndPath, String body, int missingBytes) throws IOException {
    String request =
        String.join(
            "\r\n",
            methodAndPath + " HTTP/1.1",
            "Host: localhost",
            "Authorization: Bearer " + token,
            "Content-Type: application/json",
            "Content-Length: " + (body.length() + missingBytes),
            "",
            body);
    send(port, "http/1.1", request.getBytes(ISO_8859_1));
  }

  /** Sends bytes without TLS. */
  void plaintext(int port, String text) throws IOException {
    connect(port).getOutputStream().write(text.getBytes(ISO_8859_1));
  }

  private void send(int port, String protocol, byte[] bytes) throws IOException {
    SSLSocket socket =
        (SSLSocket) tls.getSocketFactory().createSocket(connect(port), "localhost", port, true);
    var parameters = socket.getSSLParameters();
    parameters.setApplicationProtocols(new String[] {protocol});
    socket.setSSLParameters(parameters);
    socket.getOutputStream().write(bytes);
  }

  private Socket connect(int port) throws IOException {
    Socket oldest = open.size() < maxOpen ? null : open.poll();
    if (oldest != null) {
      oldest.close();
    }
    Socket socket = new Socket();
    open.add(socket);
    socket.setSoTimeout(TIMEOUT_MILLIS);
    socket.setSoLinger(true, 0); // sockets in TIME_WAIT would use up the local ports
    socket.setTcpNoDelay(true);
    socket.bind(new InetSocketAddress(InetAddress.getByAddress(new byte[] {127, 0, 0, 2}), 0));
    socket.connect(new InetSocketAddress(InetAddress.getLoopbackAddress(), port), TIMEOUT_MILLIS);
    return socket;
  }

  private static ByteArrayOutputStream preface() {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    out.writeBytes("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".getBytes(ISO_8859_1));
    frame(out, SETTINGS, 0, 0, new byte[] {0, 4, 0, 0, 0, 0}); // a window of 0 bytes
    frame(out, SETTINGS, ACK, 0, new byte[0]);
    return out;
  }

  private byte[] headers(String method, int extra) {
    return (header(":method", "POST")
            + header(":scheme", "https")
            + header(":authority", "localhost")
            + header(":path", "/" + method)
            + header("content-type", "application/grpc")
            + header("te", "trailers")
            + header("grpc-encoding", "gzip")
            + header("authorization", "Bearer " + token)
            + header("x".repeat(60), "~".repeat(120)).repeat(extra))
        .getBytes(ISO_8859_1);
  }

  private static String header(String name, String value) {
    return "\0" + (char) name.length() + name + (char) value.length() + value;
  }

  private static void frame(
      ByteArrayOutputStream out, int type, int flags, int stream, byte[] payload) {
    out.writeBytes(
        ByteBuffer.allocate(9)
            .putInt(payload.length << 8 | type)
            .put((byte) flags)
            .putInt(stream)
            .array());
    out.writeBytes(payload);
  }

  @Override
  public void close() throws IOException {
    for (Socket socket = open.poll(); socket != null; socket = open.poll()) {
      socket.close();
    }
  }
}

package org.raftbroker.raft.rpc;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.tls.NodeCredentials;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A connection to another node's {@link RpcServer}. One thread makes one call at a time. Any thread
 * may close the connection, which aborts the current call.
 */
public final class RpcConnection implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(RpcConnection.class);

  static final int BUFFER_BYTES = 16 << 10;
  private static final int CONNECT_MILLIS = 2_000;

  /**
   * The read timeout. It spans several keepalive intervals, so it does not expire while the peer is
   * still processing a request.
   */
  private static final int MAX_SILENCE_MILLIS = 4 * RpcServer.KEEPALIVE_MILLIS;

  /** The write timeout, which is ample for requests of at most a few megabytes. */
  private static final int MAX_WRITE_SECONDS = 30;

  private final Socket socket;
  private final DataInputStream in;
  private final DataOutputStream out;

  /** A request that writes itself, so that its bytes need not be gathered into one array. */
  public interface Request {
    void writeTo(OutputStream out) throws IOException;
  }

  private RpcConnection(Socket socket) throws IOException {
    this.socket = socket;
    this.in = new DataInputStream(new BufferedInputStream(socket.getInputStream(), BUFFER_BYTES));
    this.out =
        new DataOutputStream(new BufferedOutputStream(socket.getOutputStream(), BUFFER_BYTES));
  }

  /**
   * Connects to another node.
   *
   * @param address {@code host:port}; host names are resolved on every call
   * @throws IOException if the node with this ID does not listen on that address, or rejects this
   *     node
   */
  public static RpcConnection open(String id, String address, NodeCredentials credentials)
      throws IOException {
    int colon = address.lastIndexOf(':');
    AuthenticatedSocket socket = new AuthenticatedSocket(credentials);
    try {

      socket.connect(
          new InetSocketAddress(
              address.substring(0, colon), Integer.parseInt(address.substring(colon + 1))),
          CONNECT_MILLIS);
      if (!socket.peerId().equals(id)) {
        throw new IOException(address + " is node " + socket.peerId() + ", not " + id);
      }
      socket.setSoTimeout(MAX_SILENCE_MILLIS);
      return new RpcConnection(socket);
    } catch (IOException | RuntimeException e) {
      socket.close();
      throw e;
    }
  }

  /** Like {@link #call(int, int, Request, Runnable)}, for an encoded request. */
  public byte[] call(int method, byte[] request, Runnable onKeepalive) throws IOException {
    return call(method, request.length, target -> target.write(request), onKeepalive);
  }

  /**
   * Sends a request and waits for the response, for as long as the peer sends keepalives.
   *
   * @param bytes the exact number of bytes that the request writes
   * @param onKeepalive called for each keepalive, and whenever a slow write of the request makes
   *     progress
   * @throws RejectedException if the peer rejects the call; the connection remains usable
   * @throws IOException if the connection failed, or the peer sent nothing for two seconds or did
   *     not accept the request within 30 seconds; the connection is then closed
   */
  public byte[] call(int method, int bytes, Request request, Runnable onKeepalive)
      throws IOException {
    try {
      write(method, bytes, request, onKeepalive);
      while (true) {
        byte[] response = new byte[in.readInt()];
        int kind = in.readByte();
        in.readFully(response);
        switch (kind) {
          case RpcServer.RESPONSE -> {
            return response;
          }
          case RpcServer.REJECTION ->
              throw new RejectedException(new String(response, StandardCharsets.UTF_8));
          default -> onKeepalive.run();
        }
      }
    } catch (RejectedException e) {
      throw e;
    } catch (IOException e) {
      close();
      throw e;
    }
  }

  /** Writes a request. Closes the connection if writing a large request times out. */
  private void write(int method, int bytes, Request request, Runnable onProgress)
      throws IOException {
    CompletableFuture<@Nullable Void> written = new CompletableFuture<>();
    if (bytes > BUFFER_BYTES) {
      // Enforce the timeout with a timer, because sockets have no write timeout and TCP gives up
      // only after 15 minutes.
      var _ =
          written
              .orTimeout(MAX_WRITE_SECONDS, TimeUnit.SECONDS)
              .whenComplete((done, tooLate) -> {
                if (tooLate != null) {
                  close();
                }
              });
    }
    try {
      out.writeInt(bytes);
      out.writeByte(method);
      request.writeTo(new ChunkedOutput(onProgress));
      out.flush();
    } finally {
      written.complete(null);
    }
  }

  /** Reports progress after each {@link RpcServer#CHUNK_BYTES} of a slow request. */
  private final class ChunkedOutput extends OutputStream {
    private final Runnable onProgress;
    private final long slowAtNanos =
        System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(RpcServer.KEEPALIVE_MILLIS);
    private int leftInChunk = RpcServer.CHUNK_BYTES;

    ChunkedOutput(Runnable onProgress) {
      this.onProgress = onProgress;
    }

    @Override
    public void write(int value) throws IOException {
      write(new byte[] {(byte) value}, 0, 1);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
      for (int done = 0; done < length; ) {
        if (leftInChunk == 0) {
          leftInChunk = RpcServer.CHUNK_BYTES;
          // Ignore early progress, because the send buffer accepts data even if the peer is dead.
          if (System.nanoTime() - slowAtNanos > 0) {
            onProgress.run();
          }
        }
        int part = Math.min(leftInChunk, length - done);
        out.write(bytes, offset + done, part);
        done += part;
        leftInChunk -= part;
      }
    }
  }

  @Override
  public void close() {
    close(socket);
  }

  static void close(Socket socket) {
    try {
      socket.close();
    } catch (IOException e) {
      log.atDebug().setCause(e).log("cannot close a socket");
    }
  }

  /** Indicates that the peer rejected a call, and carries its error message. */
  public static final class RejectedException extends IOException {
    private static final long serialVersionUID = 1L;

    RejectedException(String why) {
      super(why);
    }
  }
}

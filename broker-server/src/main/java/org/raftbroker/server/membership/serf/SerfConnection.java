package org.raftbroker.server.membership.serf;

import java.io.IOException;
import java.net.Socket;
import java.util.List;
import java.util.Map;
import org.msgpack.core.MessageInsufficientBufferException;
import org.msgpack.core.MessagePack;
import org.msgpack.core.MessagePackException;
import org.msgpack.core.MessagePacker;
import org.msgpack.core.MessageUnpacker;
import org.msgpack.value.Value;
import org.msgpack.value.ValueFactory;
import org.raftbroker.config.Address;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One connection to a Serf agent's RPC port. It speaks the <a
 * href="https://github.com/hashicorp/serf/blob/master/docs/agent/rpc.html.markdown">documented
 * protocol</a>: each message consists of a header and an optional body, both MessagePack maps.
 * Thread-safe; a call blocks until its response arrives. After an {@link IOException}, the
 * connection cannot be used any more.
 */
final class SerfConnection implements AutoCloseable {
  /** The Serf RPC protocol version. No other version exists. */
  private static final int VERSION = 1;

  /** The RPC timeout. It can be short, because the agent runs on the same machine. */
  private static final int TIMEOUT_MILLIS = 3_000;

  private static final Logger log = LoggerFactory.getLogger(SerfConnection.class);

  private final Socket socket;
  private final MessagePacker out;
  private final MessageUnpacker in;
  private long lastSequence; // Guarded by this.

  private SerfConnection(Socket socket) throws IOException {
    this.socket = socket;
    this.out = MessagePack.newDefaultPacker(socket.getOutputStream());
    this.in = MessagePack.newDefaultUnpacker(socket.getInputStream());
  }

  /** Connects and performs the handshake, authenticating with the key unless it is empty. */
  static SerfConnection open(Address agent, String authKey) throws IOException {
    Socket socket = Sockets.connect(agent, TIMEOUT_MILLIS);
    try {
      socket.setTcpNoDelay(true);
      socket.setSoTimeout(TIMEOUT_MILLIS);
      SerfConnection connection = new SerfConnection(socket);
      connection.call("handshake", Map.of("Version", VERSION));
      if (!authKey.isEmpty()) {
        connection.call("auth", Map.of("AuthKey", authKey));
      }
      return connection;
    } catch (IOException | RuntimeException e) {
      socket.close();
      throw e;
    }
  }

  void setTags(Map<String, String> tags, List<String> removed) throws IOException {
    call("tags", Map.of("Tags", tags, "DeleteTags", removed));
  }

  /** Returns the name under which this agent appears in {@link #members}. */
  synchronized String agentName() throws IOException {
    call("stats", Map.of());
    Value agent = read().getOrDefault(ValueFactory.newString("agent"), ValueFactory.emptyMap());
    return SerfMember.text(agent.asMapValue().map(), "name");
  }

  synchronized List<SerfMember> members() throws IOException {
    call("members", Map.of());
    return SerfMember.listIn(read());
  }

  private synchronized void call(String command, Map<String, ?> body) throws IOException {
    long sequence = ++lastSequence;
    out.packMapHeader(2).packString("Command").packString(command);
    out.packString("Seq").packLong(sequence);
    if (!body.isEmpty()) {
      pack(body);
    }
    out.flush();
    Map<Value, Value> header = read();
    String error = SerfMember.text(header, "Error");
    if (!error.isEmpty()) {
      throw new IOException("the Serf agent rejected the request: " + error);
    }
    String responded = SerfMember.text(header, "Seq");
    if (!responded.equals(Long.toString(sequence))) {
      throw new IOException(
          "the Serf agent responded to command " + responded + " instead of " + sequence);
    }
  }

  private void pack(Object value) throws IOException {
    switch (value) {
      case Map<?, ?> map -> {
        out.packMapHeader(map.size());
        for (Map.Entry<?, ?> entry : map.entrySet()) {
          pack(entry.getKey());
          pack(entry.getValue());
        }
      }
      case List<?> list -> {
        out.packArrayHeader(list.size());
        for (Object item : list) {
          pack(item);
        }
      }
      case Integer number -> out.packInt(number);
      default -> out.packString((String) value);
    }
  }

  private Map<Value, Value> read() throws IOException {
    try {
      return in.unpackValue().asMapValue().map();
    } catch (MessageInsufficientBufferException e) {
      throw new IOException("the Serf agent closed the connection", e);
    } catch (MessagePackException e) {
      throw new IOException("the Serf agent sent a response that cannot be decoded", e);
    }
  }

  /** Closes the connection. Pending calls fail. */
  @Override
  public void close() {
    try {
      socket.close();
    } catch (IOException e) {
      // The error is harmless: the connection is no longer used, and the agent closes its own end.
      log.atDebug().setCause(e).log("closing the connection to the Serf agent failed");
    }
  }
}

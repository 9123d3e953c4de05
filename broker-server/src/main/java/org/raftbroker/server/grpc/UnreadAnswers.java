package org.raftbroker.server.grpc;

import io.grpc.Attributes;
import io.grpc.ServerCall;
import io.grpc.ServerTransportFilter;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.server.transport.EventLoops;

/**
 * Limits the bytes of answers that clients have not read. They wait in this node's memory for the
 * flow control of the clients' connections.
 *
 * <p>A connection may have as many unread bytes as are still free for all. A single connection thus
 * gets half of the memory, and two get a third each. However many clients do not read, some memory
 * is left for those that do (dynamic thresholds; Choudhury and Hahne, 1998).
 *
 * <p>Any thread. Callbacks run on an event loop and must not block.
 */
public final class UnreadAnswers {
  private static final Attributes.Key<Connection> CONNECTION =
      Attributes.Key.create("raftbroker-unread-answers");

  /** Smaller answers are not counted: their call uses more memory than they do. */
  private static final int MIN_COUNTED_BYTES = 4 * 1024;

  /** How often waiting answers are checked. A connection reads megabytes in this time. */
  private static final long TURN_MILLIS = 10;

  /** A client that reads nothing for this long is stuck rather than slow. */
  private static final long PATIENCE_NANOS = TimeUnit.SECONDS.toNanos(3);

  /** The bytes are outside the heap, in memory whose limit grows with the heap. */
  private final long maxBytes = Runtime.getRuntime().maxMemory() / 4;

  private final EventLoops loops;

  // All fields below, and the fields of connections and rooms, are guarded by this.
  private final Set<Connection> waiting = new LinkedHashSet<>();
  private long bytes;

  UnreadAnswers(EventLoops loops) {
    this.loops = loops;
  }

  /** Returns the filter without which {@link #room} does not work. */
  ServerTransportFilter counting() {
    return new ServerTransportFilter() {
      @Override
      public Attributes transportReady(Attributes attributes) {
        return attributes.toBuilder().set(CONNECTION, new Connection()).build();
      }
    };
  }

  /** Returns the room for a call's answers. Close it with the call. */
  Room room(ServerCall<?, ?> call) {
    Connection connection = call.getAttributes().get(CONNECTION);
    if (connection == null) {
      throw new IllegalStateException("the server does not count unread answers");
    }
    return new Room(connection);
  }

  /** Returns how many bytes clients have not read. */
  public synchronized long bytes() {
    return bytes;
  }

  private void takeTurns() {
    List<Runnable> told = new ArrayList<>();
    synchronized (this) {
      long now = System.nanoTime();
      for (Iterator<Connection> turn = waiting.iterator(); turn.hasNext(); ) {
        Connection connection = turn.next();
        connection.takeTurns(now, told);
        if (connection.queue.isEmpty()) {
          turn.remove();
        }
      }
      scheduleTurns();
    }
    told.forEach(Runnable::run);
  }

  private void scheduleTurns() {
    if (!waiting.isEmpty()) {
      var unused = loops.next().schedule(this::takeTurns, TURN_MILLIS, TimeUnit.MILLISECONDS);
    }
  }

  /** An answer that waits for room. */
  private record Waiting(
      Room room,
      long bytes,
      long sinceNanos,
      Runnable granted,
      @Nullable Consumer<BrokerException> refused) {}

  private final class Connection {
    private final Deque<Waiting> queue = new ArrayDeque<>();
    private long unread;
    private long lastReadNanos = System.nanoTime();

    boolean mayHave(long more) {
      return unread + more <= maxBytes - bytes || bytes == 0;
    }

    void add(long more) {
      unread += more;
      bytes += more;
    }

    void takeTurns(long now, List<Runnable> told) {
      for (Iterator<Waiting> turn = queue.iterator(); turn.hasNext(); ) {
        Waiting next = turn.next();
        Consumer<BrokerException> refused = next.refused;
        if (next.room.closed) {
          turn.remove();
        } else if (mayHave(next.bytes)) {
          add(next.bytes);
          next.room.granted += next.bytes;
          next.room.awaited = 0;
          told.add(next.granted);
          turn.remove();
        } else if (refused != null
            && now - Math.max(next.sinceNanos, lastReadNanos) > PATIENCE_NANOS) {
          BrokerException refusal = refusal(next.bytes);
          told.add(() -> refused.accept(refusal));
          turn.remove();
        }
      }
    }

    private BrokerException refusal(long wanted) {
      return new BrokerException(
          Reason.SLOW_CONSUMER,
          String.format(
              "the answer has %s bytes; this connection has not read %s bytes of earlier"
                  + " answers, all connections %s, and this node keeps at most %s for them (a quarter"
                  + " of its heap); read the earlier answers, or ask for less at a time",
              wanted, unread, bytes, maxBytes));
    }
  }

  /** The memory that one call uses for its client. */
  final class Room {
    private final Connection connection;
    private long sent;
    private long granted;
    private long awaited;
    private boolean closed;

    private Room(Connection connection) {
      this.connection = connection;
    }

    /** Takes room for the next answer. If it returns false, the caller must release its memory. */
    boolean take(long size) {
      if (size < MIN_COUNTED_BYTES) {
        return true;
      }
      synchronized (UnreadAnswers.this) {
        if (closed) {
          return true; // the answer will not be sent
        }
        long more = size - granted;
        if (more > 0 && !connection.mayHave(more)) {
          return false;
        }
        connection.add(more);
        sent += size;
        granted = 0;
        return true;
      }
    }

    /**
     * Waits for room after {@link #take} returned false. If {@code refused} is given, it is called
     * when the client is stuck.
     */
    void await(long size, Runnable taken, @Nullable Consumer<BrokerException> refused) {
      synchronized (UnreadAnswers.this) {
        awaited = size;
        boolean first = waiting.isEmpty();
        connection.queue.add(new Waiting(this, size, System.nanoTime(), taken, refused));
        waiting.add(connection);
        if (first) {
          scheduleTurns();
        }
      }
    }

    /** Returns the error for an answer that waits for room; null if none does. */
    @Nullable BrokerException refusal() {
      synchronized (UnreadAnswers.this) {
        return awaited == 0 ? null : connection.refusal(awaited);
      }
    }

    /** The connection has taken everything that was sent. */
    void read() {
      synchronized (UnreadAnswers.this) {
        if (sent > 0) {
          connection.add(-sent);
          connection.lastReadNanos = System.nanoTime();
          sent = 0;
        }
      }
    }

    void close() {
      synchronized (UnreadAnswers.this) {
        read();
        connection.add(-granted);
        granted = 0;
        closed = true;
      }
    }
  }
}

package org.raftbroker.systemtests.comparison;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * Three running servers of one system, and the system's Java client. Servers are numbered from 0.
 */
interface Servers extends AutoCloseable {
  int COUNT = 3;

  /** The limit on unacknowledged jobs of all workers. It is about the default of NATS. */
  int MAX_UNACKNOWLEDGED = 999;

  interface Publishing {
    /**
     * Publishes a message. The result completes when the system has acknowledged it.
     *
     * @param key the idempotency key; empty for the client's default behaviour
     */
    CompletableFuture<?> publish(String subject, byte[] body, String key) throws Exception;
  }

  interface Appending {
    /** Stores the bodies atomically unless the subject has changed, and returns the last ID. */
    CompletableFuture<Long> append(String subject, long expectedLastId, List<byte[]> bodies)
        throws Exception;
  }

  /** A subscriber that receives every message of one subject until it is closed. */
  interface Subscriber extends AutoCloseable {
    @Override
    void close();
  }

  String version();

  List<Long> pids();

  /** Returns the totals of all servers since they started. */
  default Garbage garbage() {
    return Garbage.UNKNOWN;
  }

  /** Returns an asynchronous publisher for many in-flight messages. Closed with the servers. */
  Publishing publisher() throws Exception;

  /** Returns a publisher for a synchronous caller. Closed with the servers. */
  Publishing caller(int server) throws Exception;

  /** Returns an appender for a synchronous caller. Closed with the servers. */
  Appending appender(int server) throws Exception;

  /** Returns a publisher pinned to one server, even a follower. Closed with the servers. */
  default Publishing pinnedPublisher(int server) throws Exception {
    return caller(server);
  }

  /** Returns the leader, if it is known. */
  OptionalInt leader() throws Exception;

  /** Subscribes to new messages, over a connection that no publisher uses. */
  Subscriber subscribe(int server, String subject, Runnable onMessage) throws Exception;

  /** Subscribes to a subject or wildcard from its first message. */
  Subscriber replay(int server, String subjects, Runnable onMessage) throws Exception;

  /** Reads a subject to its end, and returns the number of messages. */
  long load(int server, String subject) throws Exception;

  /**
   * Creates a replicated, unordered work queue with one worker per server. Workers acknowledge each
   * job after the handler has seen its body. Closed with the servers.
   */
  void startWorkers(String subjects, Consumer<ByteBuffer> handler) throws Exception;

  /** Waits until the subjects' messages are only in the database tier, if there is one. */
  default void awaitEvicted(String prefix) {}

  @Override
  void close();
}

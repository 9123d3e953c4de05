package org.raftbroker.systemtests.comparison;

import java.nio.ByteBuffer;
import java.util.function.Consumer;

/** Servers that support replays and work queues. */
interface ConsumerServers extends Servers {
  /** The limit on unacknowledged jobs of all workers. It is about the default of NATS. */
  int MAX_UNACKNOWLEDGED = 999;

  /** Subscribes to a subject or wildcard from its first message. */
  Subscriber replay(int server, String subjects, Runnable onMessage) throws Exception;

  /**
   * Creates a replicated, unordered work queue with one worker per server. Workers acknowledge each
   * job after the handler has seen its body. Closed with the servers.
   */
  void startWorkers(String subjects, Consumer<ByteBuffer> handler) throws Exception;

  /** Waits until the subjects' messages are only in the database tier, if there is one. */
  default void awaitEvicted(String prefix) {}
}

package org.raftbroker.client;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The client's known nodes, each with a lazily created channel. To preserve ordering, all calls use
 * the same node until it fails. The exception is publishes, which go to the leader once a node has
 * returned a leader hint. Thread-safe.
 */
final class Nodes implements AutoCloseable {
  // The node addresses in failover order. A node that fails moves to the end.
  private final List<String> addresses;
  private final Function<String, Connection> connect;
  private final Map<String, Connection> connections = new HashMap<>();
  private final Consumer<ClientEvent> observer;
  private volatile boolean responded;
  private @Nullable String preferred;
  private boolean closed;

  Nodes(
      List<String> addresses,
      Function<String, Connection> connect,
      Consumer<ClientEvent> observer) {
    this.addresses = new ArrayList<>(addresses);
    this.connect = connect;
    this.observer = observer;
  }

  /** Returns whether any node has ever responded, which confirms that the addresses are correct. */
  boolean haveResponded() {
    return responded;
  }

  /** Updates the node state from an event and passes the event to the observer. */
  void report(ClientEvent event) {
    BrokerClientException failure = event.failure();
    if (failure == null || !failure.reason().isEmpty()) {
      responded = true;
    }
    observer.accept(event);
  }

  synchronized int count() {
    return addresses.size();
  }

  /** Adds nodes that are not known yet. */
  synchronized void add(List<String> more) {
    more.stream().filter(address -> !addresses.contains(address)).forEach(addresses::add);
  }

  /** Returns the node to call, as {@code host:port}. */
  synchronized String current() {
    return addresses.get(0);
  }

  /**
   * Returns the node to publish to: the preferred node if there is one, otherwise the current node.
   */
  synchronized String toPublishAt() {
    return preferred == null ? current() : preferred;
  }

  /** Routes publishes to a node until it fails. */
  private synchronized void prefer(String node) {
    preferred = node;
  }

  /** Routes publishes to another node that is connected, or else to the given node. */
  synchronized void preferOtherThan(String node) {
    if (addresses.stream().noneMatch(other -> !other.equals(node) && follow(other))) {
      prefer(node);
    }
  }

  /**
   * Routes subsequent publishes to the leader, to avoid forwarding. Returns false if the leader's
   * address is not configured or not connected, because the leader may then be unreachable. {@code
   * named} is empty if the responding node is the leader.
   */
  synchronized boolean follow(String named) {
    if (closed || !addresses.contains(named)) {
      return false;
    }
    // Start connecting if necessary. The client can switch later, when another response repeats the
    // leader hint.
    boolean connected = channel(named).isConnected();
    if (connected) {
      prefer(named);
    }
    return connected;
  }

  /** Moves the node to the end of the failover order and replaces its connection. */
  void failed(String node) {
    Connection used;
    synchronized (this) {
      if (node.equals(preferred)) {
        preferred = null;
      }
      if (addresses.remove(node)) {
        addresses.add(node);
      }
      used = connections.get(node);
    }
    if (used != null) {
      used.renew();
    }
  }

  /** Returns the channel to a node. Fails with {@code CANCELLED} if the client is closed. */
  synchronized Connection channel(String node) {
    if (closed) {
      throw BrokerClientException.cancelled("the client is closed", node);
    }
    return connections.computeIfAbsent(node, connect);
  }

  /** Cancels all calls. */
  @Override
  public synchronized void close() {
    closed = true;
    connections.values().forEach(Connection::close);
  }
}

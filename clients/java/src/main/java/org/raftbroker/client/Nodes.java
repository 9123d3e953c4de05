package org.raftbroker.client;

import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The nodes that a client knows, and a channel to each, created on first use. All calls use one
 * node until it fails, so that their order is kept. Only publishes go to the leader if a node names
 * it. Thread-safe.
 */
final class Nodes implements AutoCloseable {
  // In the order in which to try them: a node that fails becomes the last one.
  private final List<String> addresses;
  private final Function<String, Connection> connect;
  private final Map<String, Connection> connections = new HashMap<>();
  private final Consumer<ClientEvent> observer;
  private volatile boolean answered;
  private @Nullable String leader;
  private boolean closed;

  Nodes(
      List<String> addresses,
      Function<String, ManagedChannel> connect,
      Consumer<ClientEvent> observer) {
    this.addresses = new ArrayList<>(addresses);
    this.connect = connect.andThen(Connection::new);
    this.observer = observer;
  }

  /** Returns whether any node has ever answered, which shows that the addresses are right. */
  boolean haveAnswered() {
    return answered;
  }

  /** Learns from an event, and passes it to the observer. */
  void report(ClientEvent event) {
    BrokerClientException failure = event.failure();
    if (failure == null || !failure.reason().isEmpty()) {
      answered = true;
    }
    observer.accept(event);
  }

  /** Ends gRPC's own pauses between connection attempts, which grow to two minutes. */
  synchronized void reconnect() {
    connections.values().forEach(connection -> connection.channel().resetConnectBackoff());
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

  /** Returns the node to publish at: the leader if it is known, otherwise the current node. */
  synchronized String toPublishAt() {
    return leader == null ? current() : leader;
  }

  /**
   * Publishes at the leader from now on, because other nodes only forward to it. Returns false if
   * that is not possible: a node whose address the client was not given, or to which it is not
   * connected, may be out of reach. {@code named} is empty if the node that answered leads.
   */
  synchronized boolean follow(String named) {
    if (closed || !addresses.contains(named)) {
      return false;
    }
    // If it is not connected yet, this connects it, and a later answer names it again.
    boolean connected = channel(named).getState(true) == ConnectivityState.READY;
    if (connected) {
      leader = named;
    }
    return connected;
  }

  /** Tries all other nodes before this one, and then this one on a new connection. */
  void failed(String node) {
    Connection used;
    synchronized (this) {
      if (node.equals(leader)) {
        leader = null;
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
  synchronized ManagedChannel channel(String node) {
    if (closed) {
      throw BrokerClientException.of(
          Status.CANCELLED.withDescription("the client is closed").asRuntimeException(), node);
    }
    return connections.computeIfAbsent(node, connect).channel();
  }

  /** Cancels all calls. */
  @Override
  public synchronized void close() {
    closed = true;
    connections.values().forEach(connection -> connection.channel().shutdownNow());
  }
}

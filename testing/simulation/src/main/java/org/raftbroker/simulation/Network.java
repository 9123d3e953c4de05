package org.raftbroker.simulation;

import static java.time.Duration.ofSeconds;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * Simulates TCP between hosts. Each direction of a link can be cut. Data on a cut link is buffered,
 * and arrives late unless the connection is reset. A connection delivers data in order, and breaks
 * when one of its processes dies.
 */
final class Network {
  private static final Duration CALL_TIMEOUT = ofSeconds(4);

  private final World world;
  private final Map<List<String>, Direction> directions = new LinkedHashMap<>();
  private final Set<Connection> connections = new LinkedHashSet<>();

  Network(World world) {
    this.world = world;
  }

  private final class Direction {
    final Queue<Runnable> waiting = new ArrayDeque<>();
    int cuts;
    long lastNanos;

    void send(Runnable arrive) {
      if (cuts > 0) {
        waiting.add(arrive);
        return;
      }
      Duration latency = world.between(0.1, world.chance(0.01) ? 80 : 2);
      lastNanos = Math.max(lastNanos, world.nanos() + latency.toNanos());
      world.at(lastNanos, arrive);
    }
  }

  private Direction direction(String from, String to) {
    return directions.computeIfAbsent(List.of(from, to), hosts -> new Direction());
  }

  boolean isOpen(String from, String to) {
    return direction(from, to).cuts == 0;
  }

  void cut(String from, String to, Duration duration) {
    Direction direction = direction(from, to);
    direction.cuts++;
    world.after(
        duration,
        () -> {
          direction.cuts--;
          while (direction.cuts == 0 && !direction.waiting.isEmpty()) {
            direction.send(direction.waiting.remove());
          }
        });
  }

  /** Resets all connections of a host, and drops the data in flight. */
  void reset(String host) {
    connections.stream()
        .filter(each -> each.client.host.equals(host) || each.server.host.equals(host))
        .toList()
        .forEach(Connection::close);
  }

  void kill(SimulatedProcess process) {
    process.kill();
    reset(process.host);
  }

  /** Runs a task in another process, preserving the send order. */
  void send(SimulatedProcess from, SimulatedProcess to, Runnable task) {
    direction(from.host, to.host).send(() -> to.main.execute(task));
  }

  /** Calls another process. After a failure, the call may or may not have taken effect. */
  <T> CompletableFuture<T> call(
      SimulatedProcess from, SimulatedProcess to, Supplier<CompletableFuture<T>> call) {
    CompletableFuture<T> response = new CompletableFuture<>();
    Connection connection =
        new Connection(
            from, to, () -> response.completeExceptionally(new IOException("connection reset")));
    connection.toServer(() -> {
      var _ =
          call.get()
              .whenComplete((result, failure) ->
                  connection.toClient(() -> {
                    connections.remove(connection);
                    var _ =
                        failure == null
                            ? response.complete(result)
                            : response.completeExceptionally(failure);
                  }));
    });
    return from.main.within(CALL_TIMEOUT, response);
  }

  /** A bidirectional stream. Close notifications travel over the network like data. */
  final class Connection {
    private final SimulatedProcess client;
    private final SimulatedProcess server;
    private final Runnable onEndAtClient;
    private Runnable onEndAtServer = () -> {};
    private boolean open = true;

    Connection(SimulatedProcess client, SimulatedProcess server, Runnable onEndAtClient) {
      this.client = client;
      this.server = server;
      this.onEndAtClient = onEndAtClient;
      connections.add(this);
      if (!server.isAlive()) {
        close();
      }
    }

    void onEndAtServer(Runnable task) {
      onEndAtServer = task;
    }

    void toServer(Runnable task) {
      send(client, server, whileOpen(task));
    }

    void toClient(Runnable task) {
      send(server, client, whileOpen(task));
    }

    private Runnable whileOpen(Runnable task) {
      return () -> {
        if (open) {
          task.run();
        }
      };
    }

    /** Closes the connection and drops the data in flight. */
    void close() {
      if (open) {
        open = false;
        connections.remove(this);
        send(server, client, onEndAtClient);
        send(client, server, onEndAtServer);
      }
    }
  }
}

package org.raftbroker.simulation;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * Injects faults. Each simulation uses a random half of the fault kinds, so that frequent faults do
 * not mask the effects of others (Groce et al., Swarm Testing, 2012).
 */
final class Faults {
  /** The maximum duration of a fault. */
  static final int MAX_MILLIS = 9_000;

  private final Cluster cluster;
  private final Clients clients;
  private final World world;
  private final List<Runnable> kinds = new ArrayList<>();

  Faults(Cluster cluster, Clients clients) {
    this.cluster = cluster;
    this.clients = clients;
    this.world = cluster.world;
    Stream.<Runnable>of(
            this::crash,
            this::pause,
            this::isolate,
            this::cutOneWay,
            this::cutClient,
            this::reset,
            this::stall,
            this::transferLeadership,
            this::setClock,
            clients::replaceWorker,
            clients::purge,
            clients::reserveIds,
            clients::pauseGroup)
        .filter(kind -> world.chance(0.5))
        .forEach(kinds::add);
    if (cluster.tier != null) {
      SimulatedArchive archive = cluster.tier.archive;
      kinds.add(() -> archive.fail(randomDuration()));
      kinds.add(() -> archive.loseRows(randomDuration()));
    }
    if (world.chance(0.4)) {
      world.after(world.between(0, 8_000), this::split);
      world.after(world.between(8_000, 16_000), this::split);
    }
  }

  /** Doubles the shard count, and in each split phase publishes messages and injects a fault. */
  private void split() {
    cluster.doubleShards();
    cluster.onSplit =
        () -> {
          // Target each split phase: store cloning, the new shard's election, and pruning.
          for (int stepMillis : new int[] {3, 1_500, 3_000}) {
            world.after(world.between(0, stepMillis), () -> clients.publishNow(4));
            world.after(world.between(0, stepMillis), () -> injectOne(0.5));
          }
        };
  }

  /** Stops injecting faults. A split in progress continues. */
  void end() {
    kinds.clear();
    cluster.onSplit = () -> {};
  }

  void injectOne(double probability) {
    if (!kinds.isEmpty() && world.chance(probability)) {
      world.anyOf(kinds).run();
    }
  }

  private Duration randomDuration() {
    return world.between(50, world.chance(0.5) ? 2_000 : MAX_MILLIS);
  }

  private void crash() {
    Node node = world.anyOf(cluster.nodes);
    if (node.process().isAlive()) {
      world.trace(node.id, "crashes");
      cluster.network.kill(node.process());
      world.after(
          randomDuration(),
          () -> {
            world.trace(node.id, "starts");
            node.start();
          });
    }
  }

  private void pause() {
    Node node =
        world.chance(0.5) ? cluster.node(clients.publishersNode()) : world.anyOf(cluster.nodes);
    Duration duration = randomDuration();
    world.trace(node.id, "stands still for", duration);
    node.process().pause(duration);
  }

  /** Partitions a node from the other nodes, but not from its clients. */
  private void isolate() {
    String host = world.anyOf(Node.IDS);
    Duration duration = randomDuration();
    for (String other : Node.IDS) {
      cut(host, other, duration);
      cut(other, host, duration);
    }
  }

  private void cutOneWay() {
    cut(world.anyOf(Node.IDS), world.anyOf(Node.IDS), randomDuration());
  }

  private void cutClient() {
    String client = world.anyOf(clients.hosts());
    boolean outward = world.chance(0.5);
    Duration duration = world.between(50, MAX_MILLIS);
    Node.IDS.forEach(node -> cut(outward ? client : node, outward ? node : client, duration));
    if (world.chance(0.5)) {
      transferLeadership();
    }
  }

  private void cut(String from, String to, Duration duration) {
    if (!from.equals(to)) {
      world.trace("cut", from, "->", to, "for", duration);
      cluster.network.cut(from, to, duration);
    }
  }

  private void reset() {
    String host = world.anyOf(world.chance(0.5) ? Node.IDS : clients.hosts());
    world.trace("reset", host);
    cluster.network.reset(host);
  }

  private void stall() {
    Duration duration = randomDuration();
    world.trace("commits stall for", duration);
    world.anyOf(cluster.logs).stall(duration);
  }

  /**
   * Transfers leadership while publishing, so that publishes reach the old leader before it notices
   * the change.
   */
  private void transferLeadership() {
    world.anyOf(cluster.logs).transferLeadership();
    world.after(world.between(0, 20), () -> clients.publishNow(2));
  }

  private void setClock() {
    Node node = world.anyOf(cluster.nodes);
    Duration skew = world.between(-20_000, 20_000);
    world.trace(node.id, "clock is off by", skew);
    node.setClock(skew);
    world.after(
        randomDuration(),
        () -> {
          world.trace(node.id, "clock is correct again");
          node.setClock(Duration.ZERO);
        });
  }
}

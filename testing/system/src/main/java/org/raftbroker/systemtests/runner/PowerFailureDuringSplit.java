package org.raftbroker.systemtests.runner;

import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.raftbroker.systemtests.PoweredCluster;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;

/** Doubles the shard count, and cuts the power during the split of each shard. */
final class PowerFailureDuringSplit implements Step.Action {
  /** Bounds the wait for a split phase, which may end before the power failure is armed. */
  private static final Duration PHASE_TIMEOUT = Duration.ofSeconds(20);

  /** The timeout for reaching a split phase when failed nodes must restart first. */
  private static final Duration RESTART_AND_PHASE_TIMEOUT = Duration.ofMinutes(1);

  /** The phases of a split, identified by the files that are fsynced; %s is the new shard. */
  private enum Phase {
    COPY("staging/%s.work", 12),
    RECORD("bootstrap", 2),
    START("store/%s/", 6),
    ELECTION("term/%s", 2),
    PRUNING("/log_", 40);

    final String paths;
    final int fsyncs;

    Phase(String paths, int fsyncs) {
      this.paths = paths;
      this.fsyncs = fsyncs;
    }
  }

  /** What happens to the other nodes when the power of one node fails. */
  private enum Others {
    CONTINUE,
    ARE_KILLED,
    LOSE_POWER
  }

  private record Variant(Phase phase, Others others) {}

  private final Deck<Variant> variants =
      new Deck<>(
          Stream.of(Phase.values())
              .flatMap(
                  phase -> Stream.of(Others.values()).map(others -> new Variant(phase, others)))
              .toList());

  @Override
  public boolean run(Testbed testbed, Random random) {
    int shards = testbed.cluster().shardsNow();
    if (2 * shards > Operation.MAX_SHARDS) {
      return false;
    }
    List<List<Integer>> holders =
        IntStream.range(0, shards).mapToObj(testbed.brokers()::holdersOf).toList();
    for (int parent = 0; parent < shards; parent++) {
      int victim = holders.get(parent).get(random.nextInt(holders.get(parent).size()));
      interrupt(testbed, shards, shards + parent, victim, random);
    }
    testbed.cluster().restoreAllNodes();
    testbed.nodeClients().forEach(NodeClient::reconnectNow);
    testbed.brokers().awaitSplit(2 * shards);
    return true;
  }

  /** Cuts the power during the split that creates {@code child}. Failed nodes stay down. */
  private void interrupt(Testbed testbed, int shards, int child, int victim, Random random) {
    LocalCluster cluster = testbed.cluster();
    PoweredCluster power = testbed.brokers().power();
    Variant variant = variants.draw(random);
    Phase phase = variant.phase;
    Runnable arm =
        () ->
            power
                .disk(victim)
                .cutPowerDuringFsync(
                    1 + random.nextInt(phase.fsyncs), phase.paths.replace("%s", "" + child));
    if (phase != Phase.PRUNING) {
      arm.run();
    }
    boolean isFirst = child == shards;
    if (isFirst) {
      testbed.brokers().requestSplit(2 * shards);
    } else {
      // Restart the failed nodes. The next split starts automatically once all nodes are up.
      testbed.brokers().all().stream()
          .map(cluster::node)
          .filter(node -> !node.isRunning())
          .forEach(BrokerProcess::start);
    }
    if (phase == Phase.PRUNING) {
      Wait.until("shard " + child + " exists", () -> cluster.replica(victim, child).isPresent());
      arm.run();
    }
    boolean isInTime =
        power.disk(victim).awaitPowerCut(isFirst ? PHASE_TIMEOUT : RESTART_AND_PHASE_TIMEOUT);
    power.failPower(
        variant.others == Others.LOSE_POWER ? testbed.brokers().all() : List.of(victim));
    if (variant.others == Others.ARE_KILLED) {
      cluster.killAll();
    }
    testbed.report.print(
        "shard %s, %s %s: n%s loses power, the others %s"
            .formatted(child, isInTime ? "during" : "after", phase, victim, variant.others)
            .toLowerCase(Locale.ROOT)
            .replace('_', ' '));
  }
}

package org.raftbroker.systemtests.runner;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.raftbroker.systemtests.cluster.BrokerProcess;

/** Broker process faults. Each method is a {@link Step.Action}. */
final class BrokerFaults {
  private static final int MIN_OUTAGE_MILLIS = 500;
  private static final int MAX_OUTAGE_MILLIS = 2_000;

  /** The maximum pause, chosen so that only some pauses outlast an election. */
  private static final int MAX_PAUSE_MILLIS = 8_000;

  private BrokerFaults() {}

  static boolean kill(Testbed testbed, Random random) throws InterruptedException {
    int victim = testbed.brokers().pick(random);
    testbed.report.print("killing node n" + victim);
    testbed.cluster().node(victim).kill();
    Thread.sleep(random.nextInt(MIN_OUTAGE_MILLIS, MAX_OUTAGE_MILLIS)); // outage duration
    testbed.restart(victim);
    return true;
  }

  static boolean killLeader(Testbed testbed, Random random) {
    int shard = random.nextInt(testbed.cluster().shardsNow());
    int victim = testbed.cluster().killLeader(shard);
    testbed.report.print("killed n%s, the leader of shard %s".formatted(victim, shard));
    testbed.restart(victim);
    return true;
  }

  static boolean pause(Testbed testbed, Random random) throws InterruptedException {
    BrokerProcess victim = testbed.cluster().node(testbed.brokers().pick(random));
    int millis = random.nextInt(MIN_OUTAGE_MILLIS, MAX_PAUSE_MILLIS);
    testbed.report.print("pausing %s for %s ms".formatted(victim.id(), millis));
    victim.pause();
    Thread.sleep(millis); // outage duration
    testbed.cluster().restoreAllNodes();
    return true;
  }

  /** Pauses all but one replica of a shard. Publishes stall, so the health check must fail. */
  static boolean loseQuorum(Testbed testbed, Random random)
      throws IOException, InterruptedException {
    testbed.brokerctl().awaitHealthy();
    int shard = random.nextInt(testbed.cluster().shardsNow());
    List<Integer> victims = new ArrayList<>(testbed.brokers().holdersOf(shard));
    victims.remove(/* index */ random.nextInt(victims.size()));
    testbed.report.print("pausing nodes %s, a majority of shard %s".formatted(victims, shard));
    victims.forEach(n -> testbed.cluster().node(n).pause());
    Brokerctl.Result check = testbed.brokerctl().check();
    testbed.report.require(
        !check.succeeded(),
        "brokerctl cluster --check succeeds without a quorum:\n" + check.output());
    testbed.cluster().restoreAllNodes();
    return true;
  }
}

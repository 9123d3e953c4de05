package org.raftbroker.systemtests.runner;

import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;
import org.awaitility.Awaitility;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.disk.ForgetfulDisk;
import org.raftbroker.systemtests.runner.PowerCut.Moment;

/** Cuts the power of one node or of all nodes, and checks that they recover in time. */
final class PowerFailure implements Step.Action {
  /** The maximum wait for an fsync. A healthy node under load fsyncs much sooner. */
  private static final Duration FSYNC_TIMEOUT = Duration.ofMinutes(1);

  private static final Duration SNAPSHOT_POLL = Duration.ofMillis(10);
  private static final int MAX_DELAY_MILLIS = 6_000;

  private final Deck<PowerCut> cuts = new Deck<>(PowerCut.all());

  @Override
  public boolean run(Testbed testbed, Random random) throws InterruptedException {
    Brokers brokers = testbed.brokers();
    PowerCut cut = cuts.draw(random);
    List<Integer> holders = brokers.holdersOf(random.nextInt(testbed.cluster().shardsNow()));
    int victim = holders.get(random.nextInt(holders.size()));
    int shards = testbed.cluster().shardsNow();
    testbed.report.print("power failure: n%s is %s".formatted(victim, cut));
    awaitMoment(testbed, victim, cut, random);
    List<Integer> failing = cut.everywhere() ? brokers.all() : List.of(victim);
    brokers.power().failPower(failing);

    Path disks = brokers.power().copyDisks(failing, "after-power-failure");
    failing.forEach(n -> testbed.cluster().node(n).start());
    Wait.until(
        "every shard has a quorum after a power failure",
        Duration.ofSeconds(testbed.plan.maxOutageSeconds),
        () -> countQuorums(brokers.replicas()) == shards);
    testbed.cluster().awaitAllReplicas();
    testbed.nodeClients().forEach(NodeClient::reconnectNow);
    List<String> quarantines = brokers.quarantines();
    if (!quarantines.isEmpty()) {
      throw new IllegalStateException(quarantines + "; the disks are in " + disks);
    }
    DirectoryTree.delete(disks);
    return true;
  }

  /** Waits until it is time to cut the victim's power, or a scheduled cut has occurred. */
  private static void awaitMoment(Testbed testbed, int victim, PowerCut cut, Random random)
      throws InterruptedException {
    Moment moment = cut.moment();
    BrokerProcess node = testbed.cluster().node(victim);
    if (moment == Moment.START) {
      node.kill();
    } else if (moment == Moment.ARRIVAL) {
      testbed.brokers().killAndErase(victim);
    }
    ForgetfulDisk disk = testbed.brokers().power().disk(victim);
    if (cut.duringFsync()) {
      disk.cutPowerDuringFsync(1 + random.nextInt(moment.fsyncs), moment.fsyncedPaths);
    }
    if (!node.isRunning()) {
      node.start();
    }
    if (cut.duringFsync()) {
      if (!disk.awaitPowerCut(FSYNC_TIMEOUT)) {
        testbed.report.print("no fsync happened; cutting the power now");
      }
    } else if (moment == Moment.SNAPSHOT) {
      int before = node.log().length();
      Awaitility.await("a snapshot of n" + victim)
          .atMost(Wait.WAIT_LIMIT)
          .pollInterval(SNAPSHOT_POLL)
          .until(() -> node.log().indexOf("snapshot taken", before) >= 0);
    } else {
      Thread.sleep(random.nextInt(MAX_DELAY_MILLIS)); // randomize the time of the cut
    }
  }

  /** Counts the shards whose leader is recognized by at least one other voter. */
  private static long countQuorums(List<Replica> replicas) {
    return replicas.stream()
        .filter(replica -> !replica.getLeaderId().isEmpty())
        .collect(
            Collectors.groupingBy(
                Replica::getShard, Collectors.mapping(Replica::getRole, Collectors.toSet())))
        .values()
        .stream()
        .filter(roles -> roles.containsAll(EnumSet.of(Replica.Role.LEADER, Replica.Role.FOLLOWER)))
        .count();
  }
}

package org.raftbroker.server.membership.jgroups;

import java.io.IOException;
import java.util.List;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.time.SystemScheduler;

/**
 * A process with a single member. It exits when stdin is closed, so that it never outlives its
 * test.
 */
final class GossipProcess {
  static final String STARTED = "started";

  private GossipProcess() {}

  public static void main(String[] args) throws IOException {
    Member member =
        new Member(
            args[0],
            Address.parse(args[1]),
            Address.parse(args[2]),
            Address.parse(args[3]),
            Address.parse(args[4]),
            args[5]);
    JGroupsSource source =
        GossipFleet.source(
            member, Address.parse(args[4]), List.of(Address.parse(args[6])), GossipFleet.CLUSTER);
    GossipFleet.membership(member, source).start(SystemScheduler.create("membership", 1));
    System.out.println(STARTED);
    while (System.in.read() >= 0) {
      // ignore the input
    }
    Runtime.getRuntime().halt(0);
  }
}

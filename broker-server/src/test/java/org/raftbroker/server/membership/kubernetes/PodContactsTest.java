package org.raftbroker.server.membership.kubernetes;

import static org.awaitility.Awaitility.await;

import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.server.membership.jgroups.JGroupsConfig;
import org.raftbroker.server.membership.jgroups.JGroupsSource;
import org.raftbroker.time.SystemScheduler;
import org.raftbroker.tls.NodeCredentials;

/** Tests real gossip with the pods as the only contacts. */
@Tag("slow")
class PodContactsTest {
  private static final Duration MINUTE = Duration.ofMinutes(1);

  @TempDir Path certificate;
  @TempDir Path directory;

  @Test
  void membersDiscoverEachOtherThroughPods() throws Exception {
    SmallApiServer.makeCertificate(certificate);
    List<Membership> members = new ArrayList<>();
    try (SmallApiServer api = SmallApiServer.start(directory, certificate);
        PortBlock ports = PortBlock.reserve()) {
      int gossip = ports.port(1);
      api.scale("b", 3);
      api.pod("b-0", "127.0.0.2");
      api.pod("b-1", "127.0.0.3");
      api.pod("b-2", ""); // not scheduled yet
      try {
        members.add(member(api, 0, new Address("127.0.0.2", gossip)));
        members.add(member(api, 1, new Address("127.0.0.3", gossip)));

        for (Membership membership : members) {
          membership.start(SystemScheduler.create("membership", 1));
        }

        for (Membership membership : members) {
          await()
              .atMost(Duration.ofSeconds(30))
              .until(() ->
                  membership.members().stream()
                          .filter(view -> view.presence() == Presence.UP)
                          .count()
                      == 2);
        }
      } finally {
        members.forEach(Membership::close);
      }
    }
  }

  private static Membership member(SmallApiServer api, int ordinal, Address gossip) {
    String id = "b-" + ordinal;
    Address unused = new Address("127.0.0.1", 1);
    KubernetesSource pods = new KubernetesSource(api.config("b", MINUTE), id, System::nanoTime);
    Member self = new Member(id, unused, unused, unused, gossip, "");
    JGroupsSource peers =
        new JGroupsSource(
            self,
            gossip,
            new NodeCredentials("pods", "pod", null),
            new JGroupsConfig(List.of(), Duration.ofSeconds(3)),
            () -> pods.contacts(gossip.port()));
    return new Membership(
        new AddressBook(self, List.of(), System::nanoTime),
        Presence.UNSEEN,
        InstantSource.system(),
        List.of(pods, peers));
  }
}

package org.raftbroker.server;

import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.Supplier;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.server.cluster.CurrentMap;
import org.raftbroker.server.config.NodeConfig;
import org.raftbroker.server.membership.MemberSource;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.server.membership.jgroups.JGroupsSource;
import org.raftbroker.server.membership.kubernetes.KubernetesSource;
import org.raftbroker.server.membership.serf.SerfSource;
import org.raftbroker.tls.NodeCredentials;

/** Creates the membership from the configured sources and the cluster map. */
final class MembershipProvider {
  private MembershipProvider() {}

  static Membership of(
      NodeConfig config, Member self, NodeCredentials credentials, CurrentMap map) {
    List<MemberSource> sources = new ArrayList<>();
    Supplier<List<Address>> contacts = List::of;
    if (config.kubernetes().enabled()) {
      KubernetesSource kubernetes =
          new KubernetesSource(config.kubernetes(), self.id(), System::nanoTime);
      sources.add(kubernetes);
      Address gossip = self.gossip();
      contacts = () -> gossip == null ? List.of() : kubernetes.contacts(gossip.port());
    }
    String cluster = config.cluster().name();
    // A static member list provides no liveness information, so members are up until probes fail.
    Presence unseen = Presence.UNSEEN;
    switch (config.membership().provider()) {
      case STATIC -> unseen = Presence.UP;
      case JGROUPS ->
          sources.add(
              new JGroupsSource(
                  self,
                  Objects.requireNonNull(config.listen().gossip()),
                  credentials,
                  config.jgroups(),
                  contacts));
      case SERF -> sources.add(new SerfSource(self, cluster, config.serf()));
    }
    Membership membership =
        new Membership(
            new AddressBook(self, config.cluster().members(), System::nanoTime),
            unseen,
            InstantSource.system(),
            sources);
    map.watch(known ->
        membership.reportMapped(known.members().values().stream().map(Member::of).toList()));
    return membership;
  }
}

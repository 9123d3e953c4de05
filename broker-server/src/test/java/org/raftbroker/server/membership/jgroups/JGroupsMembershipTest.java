package org.raftbroker.server.membership.jgroups;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.util.List;
import java.util.Objects;
import org.jgroups.JChannel;
import org.jgroups.protocols.DISCARD;
import org.jgroups.protocols.TP;
import org.jgroups.stack.ProtocolStack;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.server.membership.DynamicMembershipTest;
import org.raftbroker.server.membership.Fleet;
import org.raftbroker.server.membership.MemberView;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.server.membership.RecordedChanges;

/** Tests gossip between members in this JVM and in other processes. */
@Tag("slow")
final class JGroupsMembershipTest extends DynamicMembershipTest {
  @Override
  protected Fleet newFleet() {
    return new GossipFleet();
  }

  private GossipFleet gossip() {
    return (GossipFleet) fleet();
  }

  @Test
  void clustersWithDifferentNamesStaySeparate() throws Exception {
    Membership one = gossip().start(gossip().member("n1"));
    Membership other = gossip().start(gossip().member("n2"), "another");
    Member three = gossip().member("n3");
    gossip().start(three);

    awaitUp(one, three);
    assertThat(ids(one)).containsExactly("n1", "n3");
    assertThat(ids(other)).containsExactly("n2");
  }

  @Test
  void discoversMemberThatStartedBeforeItsSeedNode() throws Exception {
    Member contact = gossip().member("n1");
    Member two = gossip().member("n2");
    gossip().contactIs(contact);
    Membership early = gossip().start(two);
    Membership late = gossip().start(contact);

    awaitUp(early, contact);
    awaitUp(late, two);
  }

  @Test
  void viewsConvergeAfterAPartition() throws Exception {
    Member two = gossip().member("n2");
    Member three = gossip().member("n3");
    Member first = gossip().member("n1");
    Membership a = gossip().start(first);
    Membership b = gossip().start(two);
    Membership c = gossip().start(three);
    awaitUp(a, two, three);
    awaitUp(c, first, two);
    awaitUp(b, three);
    RecordedChanges changes = RecordedChanges.of(a);

    List<DISCARD> cuts = List.of(cut(c, a, b), cut(a, c), cut(b, c));

    awaitPresence(a, "n3", Presence.FAILED);
    awaitPresence(b, "n3", Presence.FAILED);
    awaitPresence(c, "n1", Presence.FAILED);
    awaitPresence(c, "n2", Presence.FAILED);
    assertThat(a.members()).contains(new MemberView(two, Presence.UP));

    cuts.forEach(DISCARD::resetIgnoredMembers);

    awaitUp(a, two, three);
    awaitUp(b, first, three);
    awaitUp(c, first, two);
    changes.expect("n3 DOWN failed", "n3 JOINED up");
  }

  /** Drops all messages that {@code at} receives from the members in {@code from}. */
  private DISCARD cut(Membership at, Membership... from) throws Exception {
    JChannel channel = gossip().channel(at);
    DISCARD discard = new DISCARD();
    for (Membership other : from) {
      discard.addIgnoreMember(gossip().channel(other).getAddress());
    }
    channel.getProtocolStack().insertProtocol(discard, ProtocolStack.Position.ABOVE, TP.class);
    return discard;
  }

  /** As in a container: the member listens on all interfaces, and advertises one address. */
  @Test
  void memberBoundToAllInterfacesIsFoundAtItsAdvertisedAddress() throws Exception {
    Member one = gossip().member("n1");
    Member two = gossip().member("n2");
    Member three = gossip().member("n3");
    Membership everywhere = gossip().startEverywhere(one);
    Membership second = gossip().startEverywhere(two);
    Membership third = gossip().start(three);

    awaitUp(everywhere, two, three);
    awaitUp(second, one, three);
    awaitUp(third, one, two);
    second.close();
    awaitPresence(third, "n2", Presence.STOPPED);
  }

  @Test
  void reportsGossipPortInUse() throws Exception {
    Member member = gossip().member("n1");
    int port = Objects.requireNonNull(member.gossip()).port();
    try (ServerSocket taken = new ServerSocket()) {
      taken.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), port));

      assertThatThrownBy(() -> gossip().start(member))
          .isInstanceOf(IOException.class)
          .hasMessageStartingWith("gossip cannot listen on 127.0.0.1:" + port)
          .hasMessageContaining("listen.gossip");
    }
  }

  private static List<String> ids(Membership membership) {
    return membership.members().stream().map(MemberView::id).toList();
  }
}

package org.raftbroker.server.membership.serf;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.server.membership.DynamicMembershipTest;
import org.raftbroker.server.membership.Fleet;
import org.raftbroker.server.membership.MemberView;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;

/** Tests membership with real Serf agents. */
@Tag("slow")
final class SerfMembershipTest extends DynamicMembershipTest {
  @TempDir Path logs;

  @Override
  protected Fleet newFleet() {
    SerfProgram.assumeInstalled();
    return new SerfFleet(logs);
  }

  private SerfFleet serf() {
    return (SerfFleet) fleet();
  }

  @Test
  void memberIsOnlyDownWhileItsAgentHasLeft() throws Exception {
    Member two = serf().member("n2");
    Membership here = serf().start(serf().member("n1"));
    serf().start(two);
    awaitUp(here, two);

    here.reportMapped(List.of(here.self(), two));
    SerfProgram.run(
        "leave", "-rpc-addr=" + serf().agent("n2").rpc(), "-rpc-auth=" + SerfAgent.AUTH_KEY);

    awaitPresence(here, "n2", Presence.STOPPED);
  }

  @Test
  void restoresTagsThatTheAgentHasLost() throws Exception {
    Member two = serf().member("n2");
    Membership here = serf().start(serf().member("n1"));
    serf().start(two);
    awaitUp(here, two);

    SerfProgram.run(
        "tags",
        "-delete=cluster",
        "-rpc-addr=" + serf().agent("n2").rpc(),
        "-rpc-auth=" + SerfAgent.AUTH_KEY);

    awaitUp(serf().start(serf().member("n3")), two);
  }

  @Test
  void membershipSurvivesAgentOutage() throws Exception {
    Member one = serf().member("n1");
    Member two = serf().member("n2");
    Membership there = serf().start(two);
    Membership here = serf().start(one);
    awaitUp(here, two);
    awaitUp(there, one);

    serf().agent("n1").kill();

    awaitPresence(there, "n1", Presence.FAILED);
    assertThat(here.members())
        .containsExactly(new MemberView(one, Presence.UP), new MemberView(two, Presence.UP));

    serf().startAgent("n1");

    awaitUp(there, one);
    there.close();
    awaitPresence(here, "n2", Presence.STOPPED);
  }

  @Test
  void ignoresAgentsWithoutAMemberOfThisCluster() throws Exception {
    Member two = serf().member("n2");
    Membership here = serf().start(serf().member("n1"));
    serf().startAgent("other");
    String rpc = "-rpc-addr=" + serf().agent("other").rpc();
    Awaitility.await("the agent takes tags")
        .atMost(TIMEOUT)
        .ignoreExceptions()
        .untilAsserted(() ->
            SerfProgram.run(
                "tags", "-set=role=web", "-set=id=n9", rpc, "-rpc-auth=" + SerfAgent.AUTH_KEY));
    serf().start(two);

    awaitUp(here, two);

    assertThat(here.members()).extracting(MemberView::id).containsExactly("n1", "n2");
  }

  @Test
  void keepsRetryingWithAWrongAuthKey() throws Exception {
    Member one = serf().member("n1");
    Member two = serf().member("n2");
    Membership here = serf().start(two);
    serf().startAgent("n1");
    try (Membership rejected = serf().membership(one, "another-key")) {
      rejected.start(SystemScheduler.create("membership", 1));

      Awaitility.await()
          .during(Duration.ofSeconds(2))
          .atMost(10, TimeUnit.SECONDS)
          .untilAsserted(
              () -> assertThat(here.members()).extracting(MemberView::id).containsExactly("n2"));
      assertThat(rejected.members()).extracting(MemberView::id).containsExactly("n1");
    }
  }

  @Test
  void rejectsAddressesTooLongForSerfAtStartup() {
    String host = "h".repeat(150) + ".example";
    Member far = new Member("n1", new Address(host, 1), new Address(host, 2), new Address(host, 3));

    assertThatThrownBy(
            () -> serf().membership(far, "").start(SystemScheduler.create("membership", 1)))
        .isInstanceOf(IOException.class)
        .hasMessageStartingWith("this node's tags total 5")
        .hasMessageContaining("the Serf limit is 512; use shorter host names");
  }

  /** Regression test: the nodes overwrote each other's tags every second. */
  @Test
  void secondNodeReportsAClaimedAgentUntilItsOwnerIsGone() throws Exception {
    Scheduler scheduler = SystemScheduler.create("membership", 1);
    Membership observer = serf().start(serf().member("n3"));
    Member second = serf().member("n2");
    try (Membership late = serf().membership(second, "n1", SerfAgent.AUTH_KEY)) {
      try (ServerSocket port = new ServerSocket(0)) {
        Address address = new Address("127.0.0.1", port.getLocalPort());
        Membership owner = serf().start(new Member("n1", address, address, address));
        awaitUp(observer, owner.self());

        late.start(scheduler);

        Awaitility.await()
            .atMost(TIMEOUT)
            .until(() ->
                scheduler.tasks().problems().toString().contains("belongs to the running node n1"));
        assertThat(observer.members()).extracting(MemberView::id).containsExactly("n1", "n3");
        owner.close();
      }
      awaitUp(observer, second);
    }
  }
}

package org.raftbroker.server.membership;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.ConnectException;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.cluster.address.Reachability;
import org.raftbroker.config.Address;
import org.raftbroker.proto.cluster.BootstrapResponse;

final class PeerProberTest {
  private static final Member PEER = member("n2");

  private final Membership membership = StaticMembership.of(member("n1"), List.of(PEER));
  private final Map<String, String> dns = new HashMap<>();
  private String working = ""; // any address
  private boolean othersRespond;

  @Test
  void followsDnsAfterAFailureAndKeepsTheLastAddressDuringAnOutage() {
    PeerProber prober = prober(Runnable::run);
    dns.put("n2", "10.0.0.1");
    prober.step();
    dns.put("n2", "10.0.0.2");
    prober.step();
    assertThat(membership.addresses().endpoint(PEER.raft()).host()).isEqualTo("10.0.0.1");
    membership.addresses().failed(PEER, "connection refused");
    prober.step();

    dns.clear();
    prober.step();

    assertThat(membership.addresses().endpoint(PEER.raft())).isEqualTo(new Address("10.0.0.2", 2));
  }

  /** Regression test: only the first address of a name was ever tried. */
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void triesEachAddressOfANameAndStaysWithOneThatResponds(boolean isStale) {
    othersRespond = isStale;
    working = "10.0.0.3";
    PeerProber prober = prober(Runnable::run);

    for (String order :
        List.of(
            "10.0.0.1 10.0.0.2 10.0.0.3",
            "10.0.0.1 10.0.0.3 10.0.0.2",
            "10.0.0.2 10.0.0.1 10.0.0.3")) {
      dns.put("n2", order);
      prober.step();
    }
    membership.addresses().moveOnFrom(PEER.raft(), new Address(working, 2));
    prober.step();

    assertThat(membership.addresses().reachability("n2")).isEqualTo(Reachability.REACHABLE);
    assertThat(membership.addresses().endpoint(PEER.raft()).host()).isEqualTo(working);
  }

  @Test
  void hungLookupsNeitherAccumulateNorDelayProbes() {
    List<Runnable> hung = new ArrayList<>();
    PeerProber prober = prober(hung::add);

    prober.step();
    prober.step();

    assertThat(hung).hasSize(2);
    assertThat(membership.addresses().reachability("n2")).isEqualTo(Reachability.REACHABLE);
  }

  @ParameterizedTest
  @EnumSource
  void gossipCannotHideAMemberThatResponds(Presence reported) {
    prober(Runnable::run).step();

    membership.report(PEER, reported);

    assertThat(membership.members()).contains(new MemberView(PEER, Presence.UP));
  }

  private PeerProber prober(Executor lookups) {
    return new PeerProber(
        membership,
        target ->
            !working.isEmpty()
                    && !membership.addresses().endpoint(target.grpc()).host().equals(working)
                ? elsewhere()
                : CompletableFuture.completedFuture(
                    BootstrapResponse.newBuilder()
                        .setMemberId(target.id())
                        .setBootstrapped(true)
                        .build()),
        host ->
            Optional.ofNullable(dns.get(host))
                .map(ips -> List.of(ips.split(" ", -1)))
                .orElseThrow(() -> new UnknownHostException(host)),
        lookups);
  }

  private CompletableFuture<BootstrapResponse> elsewhere() {
    return othersRespond
        ? CompletableFuture.completedFuture(
            BootstrapResponse.newBuilder().setMemberId("n3").build())
        : CompletableFuture.failedFuture(new ConnectException("refused"));
  }

  private static Member member(String id) {
    return new Member(id, new Address(id, 1), new Address(id, 2), new Address(id, 3));
  }
}

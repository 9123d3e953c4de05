package org.raftbroker.server.membership.kubernetes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.Presence;
import org.raftbroker.server.membership.RecordedChanges;
import org.raftbroker.time.BackgroundTasks;
import org.raftbroker.time.SystemScheduler;

/** Tests the Kubernetes membership source against a fake API server. */
@Tag("slow")
class KubernetesSourceTest {
  private static final Duration GONE_AFTER = Duration.ofMinutes(1);

  @TempDir static Path certificate;
  @TempDir Path directory;

  private final Membership membership =
      new Membership(
          new AddressBook(member(0), List.of(), System::nanoTime),
          Presence.UNSEEN,
          InstantSource.system(),
          List.of());
  private final AtomicLong nanos = new AtomicLong();
  private SmallApiServer api;
  private KubernetesSource source;

  @BeforeAll
  static void makeCertificate() throws Exception {
    SmallApiServer.makeCertificate(certificate);
  }

  @BeforeEach
  void fivePods() throws Exception {
    api = SmallApiServer.start(directory, certificate);
    source = new KubernetesSource(api.config("b", GONE_AFTER), "b-0", nanos::get);
    api.scale("b", 5);
    for (int i = 0; i < 5; i++) {
      api.pod("b-" + i, "10.0.0." + i);
      membership.report(member(i), Presence.UP);
    }
    poll();
  }

  @AfterEach
  void stop() {
    source.close(false);
    api.close();
  }

  @Test
  void distinguishesAMissingZoneLabelFromAFailedLookup() throws Exception {
    ZoneLabel label = new ZoneLabel(api.config("b", GONE_AFTER));
    assertThatThrownBy(label::read).hasMessageContaining("node m1 (not found");

    api.node("");
    assertThat(label.read()).isEmpty();

    api.node("\"topology.kubernetes.io/zone\":\"east\"");
    assertThat(label.read()).isEqualTo("east");

    api.outage(true);
    assertThatThrownBy(label::read).hasMessageContaining("status 503");
  }

  private static Member member(int ordinal) {
    Address address = new Address("10.0.0." + ordinal, 9091);
    return new Member("b-" + ordinal, address, address, address);
  }

  private String contacts() {
    return source.contacts(9291).stream().map(Address::host).collect(Collectors.joining(" "));
  }

  private String presences() {
    return membership.members().stream()
        .map(view ->
            membership.scaledAway().contains(view.id()) ? "gone" : view.presence().toString())
        .collect(Collectors.joining(" "));
  }

  private void poll() {
    new BackgroundTasks(nanos::get).register("kubernetes").run(() -> source.poll(membership));
  }

  private void pollAfter(Duration time) {
    nanos.addAndGet(time.toNanos());
    poll();
  }

  private void scaleToThree() {
    api.scale("b", 3);
    for (int i : List.of(4, 3)) {
      api.deletePod("b-" + i);
      membership.report(member(i), Presence.STOPPED);
    }
    poll();
  }

  @Test
  void expectedIdsIncludeDesiredPodsThatAreNotRunning() {
    api.deletePod("b-4");
    poll();

    assertThat(source.expectedIds()).contains(Set.of("b-0", "b-1", "b-2", "b-3", "b-4"));
  }

  @Test
  void scaledDownMemberLeavesOnlyAfterTheGracePeriod() {
    RecordedChanges changes = RecordedChanges.of(membership);

    scaleToThree();

    assertThat(contacts()).isEqualTo("10.0.0.1 10.0.0.2");
    pollAfter(GONE_AFTER.minusSeconds(1));
    assertThat(presences()).isEqualTo("up up up stopped stopped");
    pollAfter(Duration.ofSeconds(1));
    assertThat(presences()).isEqualTo("up up up gone gone");
    changes.expect("b-4 DOWN stopped", "b-3 DOWN stopped");
  }

  @Test
  void restartingPodRemainsAMember() {
    api.deletePod("b-1");
    membership.report(member(1), Presence.STOPPED);
    poll();
    pollAfter(GONE_AFTER.multipliedBy(100));

    assertThat(contacts()).isEqualTo("10.0.0.2 10.0.0.3 10.0.0.4");
    assertThat(presences()).isEqualTo("up stopped up up up");
  }

  @Test
  void memberIsDownAfterScaleUpUntilItStarts() {
    scaleToThree();
    pollAfter(GONE_AFTER);
    RecordedChanges changes = RecordedChanges.of(membership);

    api.scale("b", 4);
    poll();
    membership.report(member(3), Presence.UP);

    assertThat(presences()).isEqualTo("up up up up gone");
    changes.expect("b-3 JOINED up");
  }

  @Test
  void unlabelledPodRemainsAMember() {
    api.scale("b", 4);
    api.unlabel("b-4");
    membership.report(member(4), Presence.FAILED);
    poll();
    pollAfter(GONE_AFTER);

    assertThat(contacts()).isEqualTo("10.0.0.1 10.0.0.2 10.0.0.3");
    assertThat(api.requests()).last().asString().endsWith("/pods/b-4");
    assertThat(presences()).isEqualTo("up up up up failed");
  }

  @Test
  void ignoresPodListThatOmitsTheLocalPod() {
    api.unlabel("b-0");
    scaleToThree();
    pollAfter(GONE_AFTER);

    assertThat(contacts()).isEqualTo("10.0.0.1 10.0.0.2");
    assertThat(presences()).isEqualTo("up up up stopped stopped");
  }

  @Test
  void deletingTheStatefulSetRemovesNoMembers() {
    scaleToThree();
    api.deleteStatefulSet("b");
    poll();
    pollAfter(GONE_AFTER);

    assertThat(presences()).isEqualTo("up up up stopped stopped");
  }

  @Test
  void outageKeepsKnownStateAndRestartsTheGracePeriod() {
    scaleToThree();

    api.outage(true);
    pollAfter(GONE_AFTER.multipliedBy(2));

    assertThat(presences()).isEqualTo("up up up stopped stopped");
    assertThat(contacts()).isEqualTo("10.0.0.1 10.0.0.2");
    api.outage(false);
    poll();
    assertThat(presences()).isEqualTo("up up up stopped stopped");
    pollAfter(GONE_AFTER);
    assertThat(presences()).isEqualTo("up up up gone gone");
  }

  @Test
  void usesRotatedToken() throws Exception {
    api.accept("second");
    api.deletePod("b-4");
    poll();
    assertThat(contacts()).isEqualTo("10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4");

    Files.writeString(directory.resolve("token"), "second\n");
    poll();

    assertThat(contacts()).isEqualTo("10.0.0.1 10.0.0.2 10.0.0.3");
  }

  @Test
  void rejectsServerUntilItsCertificateIsTrusted() throws Exception {
    Path elsewhere = Files.createDirectory(directory.resolve("elsewhere"));
    SmallApiServer.makeCertificate(elsewhere);
    Path ca = directory.resolve("ca.crt");
    String right = Files.readString(ca);
    Files.copy(elsewhere.resolve("ca.crt"), ca, StandardCopyOption.REPLACE_EXISTING);
    int before = api.requests().size();
    poll();
    assertThat(api.requests()).hasSize(before);

    Files.writeString(ca, right);
    poll();

    assertThat(api.requests()).hasSizeGreaterThan(before);
  }

  @Test
  void reportsUnusableServiceAccountFilesAtStartup() throws Exception {
    Files.writeString(directory.resolve("ca.crt"), "no certificate\n");
    assertThatThrownBy(() -> source.start(membership, SystemScheduler.create("membership", 1)))
        .isInstanceOf(IOException.class)
        .hasMessageContaining("ca.crt is not a list");

    Files.delete(directory.resolve("token"));
    assertThatThrownBy(() -> source.start(membership, SystemScheduler.create("membership", 1)))
        .isInstanceOf(IOException.class)
        .hasMessageContaining("token does not exist");

    Files.writeString(directory.resolve("namespace"), "\n");
    assertThatThrownBy(() -> source.start(membership, SystemScheduler.create("membership", 1)))
        .isInstanceOf(IOException.class)
        .hasMessageContaining("namespace is empty");
  }
}

package org.raftbroker.server.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;

final class MembershipTest {
  private static final Member SELF = member("n2", 1);

  private Instant now = Instant.EPOCH;
  private final List<String> changes = new ArrayList<>();
  private final Membership membership =
      new Membership(
          new AddressBook(SELF, List.of(member("n1", 1), SELF, member("n3", 1)), System::nanoTime),
          Presence.UNSEEN,
          () -> now,
          List.of());

  MembershipTest() {
    membership.watch(change ->
        changes.add(
            change.now().id() + " " + change.kind().name() + " " + change.now().presence()));
  }

  @Test
  void listsConfiguredMembersBeforeDiscovery() {
    assertThat(membership.members())
        .containsExactly(
            new MemberView(member("n1", 1), Presence.UNSEEN),
            new MemberView(SELF, Presence.UP),
            new MemberView(member("n3", 1), Presence.UNSEEN));
  }

  @Test
  void duplicateReportsProduceOneChange() {
    membership.report(member("n1", 1), Presence.UP);
    membership.report(member("n1", 1), Presence.UP);
    membership.report(member("n1", 1), Presence.FAILED);
    membership.report(member("n1", 1), Presence.FAILED);

    assertThat(changes).containsExactly("n1 JOINED up", "n1 DOWN failed");
  }

  @Test
  void reportsAnAddressChangeOnceItIsVerified() {
    membership.report(member("n1", 2), Presence.UP);
    assertThat(membership.member("n1")).isEqualTo(member("n1", 1));

    membership.addresses().responded(member("n1", 2), member("n1", 2), true);
    membership.update();

    assertThat(changes).containsExactly("n1 JOINED up", "n1 UPDATED up");
    assertThat(membership.member("n1")).isEqualTo(member("n1", 2));
  }

  @Test
  void gracefullyStoppedMemberIsNotMarkedFailed() {
    membership.report(member("n1", 1), Presence.UP);
    membership.report(member("n3", 1), Presence.UP);
    membership.report(member("n1", 1), Presence.STOPPED);
    membership.report(member("n3", 1), Presence.LEFT);
    membership.reportAll(List.of());

    assertThat(changes)
        .containsExactly("n1 JOINED up", "n3 JOINED up", "n1 DOWN stopped", "n3 LEFT left");
  }

  @Test
  void acceptsALateGoodbyeMessage() {
    membership.report(member("n1", 1), Presence.UP);
    membership.reportAll(List.of());
    membership.report(member("n1", 1), Presence.STOPPED);
    membership.report(member("n1", 1), Presence.LEFT);
    membership.report(member("n1", 1), Presence.STOPPED);

    assertThat(changes)
        .containsExactly("n1 JOINED up", "n1 DOWN failed", "n1 DOWN stopped", "n1 LEFT left");
  }

  @Test
  void departedMemberMayRejoin() {
    membership.report(member("n1", 1), Presence.LEFT);
    membership.report(member("n1", 2), Presence.UP);

    assertThat(changes).containsExactly("n1 LEFT left", "n1 JOINED up");
  }

  @Test
  void expiresOnlyMembersAbsentFromConfiguration() {
    membership.report(member("n1", 1), Presence.FAILED);
    membership.report(member("n7", 1), Presence.UP);
    membership.report(member("n8", 1), Presence.UP);
    membership.report(member("n9", 1), Presence.LEFT);
    membership.report(member("n8", 1), Presence.FAILED);
    changes.clear();
    now = now.plus(Duration.ofHours(23));
    membership.forget();
    assertThat(changes).isEmpty();
    now = now.plus(Duration.ofHours(2));

    membership.forget();

    assertThat(changes).containsExactly("n8 FORGOTTEN failed", "n9 FORGOTTEN left");
    assertThat(membership.members())
        .extracting(MemberView::id)
        .containsExactly("n1", "n2", "n3", "n7");
  }

  @Test
  void onlyTheMapDecidesWhoHasLeft() {
    membership.report(member("n7", 1), Presence.LEFT);
    membership.reportMapped(List.of(SELF, member("n3", 1), member("n7", 2)));

    now = now.plus(Duration.ofDays(2));
    membership.forget();

    assertThat(membership.members())
        .contains(
            new MemberView(member("n1", 1), Presence.LEFT),
            new MemberView(member("n7", 2), Presence.STOPPED));
    assertThat(membership.scaledAway()).isEmpty();
  }

  @Test
  void listsScaledAwayMembersUnlessTheyStillRespond() {
    membership.addresses().responded(member("n1", 1), member("n1", 1), true);

    membership.reportScaledAway(Set.of("n1", "n3", "n10"));

    assertThat(membership.scaledAway()).containsExactly("n10", "n3");
  }

  @Test
  void staticMembersAreAssumedUp() {
    Membership fixed = StaticMembership.of(SELF.withDisk("d"), List.of(member("n3", 1), SELF));
    fixed.reportMapped(List.of(member("n3", 2), member("n4", 2)));

    assertThat(fixed.members())
        .containsExactly(
            new MemberView(SELF.withDisk("d"), Presence.UP),
            new MemberView(member("n3", 2), Presence.UP),
            new MemberView(member("n4", 2), Presence.UP));
  }

  @Test
  void ignoresReportsAboutTheLocalNode() {
    membership.report(member("n2", 9), Presence.LEFT);
    membership.reportAll(List.of());

    assertThat(changes).isEmpty();
    assertThat(membership.members().get(1)).isEqualTo(new MemberView(SELF, Presence.UP));
  }

  @Test
  void failingListenerDoesNotAffectOtherListeners() {
    membership.watch(change -> {
      throw new IllegalStateException("a defect");
    });
    List<String> later = new ArrayList<>();
    membership.watch(change -> later.add(change.now().id()));

    membership.report(member("n1", 1), Presence.UP);
    membership.report(member("n3", 1), Presence.UP);

    assertThat(later).containsExactly("n1", "n3");
  }

  @Test
  void limitsDiskIdLength() {
    assertThatThrownBy(() -> SELF.withDisk("x".repeat(37)))
        .hasMessageContaining("is longer than 36 characters");
  }

  private static Member member(String id, int port) {
    return new Member(
        id, new Address("h", port), new Address("h", port + 100), new Address("h", port + 200));
  }
}

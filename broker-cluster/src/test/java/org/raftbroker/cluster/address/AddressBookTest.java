package org.raftbroker.cluster.address;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.raftbroker.config.Address;

final class AddressBookTest {
  private static final Member OLD = member("n2", "old", "disk");
  private static final Member MOVED = member("n2", "new", "disk");

  private long nanos;
  private final AddressBook book =
      new AddressBook(member("n1", "self", ""), List.of(OLD), () -> nanos);

  @Test
  void usesAHintOnlyAfterTheMemberHasRespondedThere() {
    book.follow(List.of(OLD));
    book.hint(MOVED);
    assertThat(book.peers()).containsExactly(OLD);
    assertThat(book.probeTargets("n2")).containsExactly(OLD, MOVED);

    book.responded(MOVED, MOVED, true);

    assertThat(book.peers()).containsExactly(MOVED);
    assertThat(book.raftAddresses()).containsEntry("n2", MOVED.raft());
  }

  @Test
  void rejectsAnotherNodeAnotherDiskAndANodeWithoutACluster() {
    book.recall(List.of(OLD));

    book.responded(MOVED, member("n3", "new", "disk"), true);
    book.responded(MOVED, MOVED.withDisk("replaced"), true);
    book.responded(MOVED, MOVED, false);

    assertThat(book.peers()).containsExactly(OLD);
  }

  @Test
  void outdatedMapDoesNotReplaceAVerifiedAddress() {
    book.responded(MOVED, MOVED, true);

    book.follow(List.of(OLD));

    assertThat(book.peers()).containsExactly(MOVED);
  }

  @Test
  void followsTheMapToAReplacementDisk() {
    book.responded(OLD, OLD, true);

    book.follow(List.of(MOVED.withDisk("next")));

    assertThat(book.peers()).containsExactly(MOVED.withDisk("next"));
  }

  @Test
  void keepsAnAddressUntilItIsUnreachable() {
    book.responded(OLD, OLD, true);
    book.failed(OLD, "timeout");
    book.responded(MOVED, MOVED, true);
    assertThat(book.peers()).containsExactly(OLD);
    assertThat(book.unreachable()).isEmpty();

    nanos += Duration.ofSeconds(3).toNanos();
    book.failed(OLD, "timeout");
    assertThat(book.unreachable()).containsEntry("n2", "n2 is unreachable at old:1: timeout");
    book.responded(MOVED, MOVED, true);

    assertThat(book.peers()).containsExactly(MOVED);
    assertThat(book.unreachable()).isEmpty();
  }

  @Test
  void reportsAndNeverAdoptsACopyThatRunsBesideTheMember() {
    book.responded(OLD, OLD, true);
    book.announced(MOVED);
    assertThat(book.duplicates()).isEmpty();
    book.responded(OLD, OLD, true);

    for (int i = 0; i < 100; i++) {
      nanos += Duration.ofSeconds(1).toNanos();
      book.failed(OLD, "timeout");
      book.announced(MOVED);
      book.responded(MOVED, MOVED, true);
    }

    assertThat(book.peers()).containsExactly(OLD);
    assertThat(book.duplicates().get("n2")).contains("new:1", "n2");
    nanos += Duration.ofMinutes(1).toNanos();
    assertThat(book.duplicates()).isEmpty();
  }

  /** Regression test: a node that had first met a replaced disk never accepted the member. */
  @Test
  void nodeWithoutAMapAdoptsAnotherDiskOnceTheFirstIsUnreachable() {
    Member replacement = MOVED.withDisk("next");
    book.responded(OLD, OLD, true);
    book.announced(replacement);
    book.responded(OLD, OLD, true);

    book.failed(OLD, "timeout");
    nanos += Duration.ofSeconds(3).toNanos();
    book.failed(OLD, "timeout");
    book.responded(replacement, replacement, true);

    assertThat(book.peers()).containsExactly(replacement);
  }

  @Test
  void adoptsANewNameAlthoughTheOldNameStillWorks() {
    book.responded(OLD, OLD, true);
    book.announced(MOVED);

    book.responded(OLD, MOVED, true);
    book.probeTargets("n2").forEach(target -> book.responded(target, MOVED, true));

    assertThat(book.peers()).containsExactly(MOVED);
    assertThat(book.duplicates()).isEmpty();
  }

  @Test
  void boundsTheHints() {
    for (int i = 0; i < 2_000; i++) {
      book.hint(member("n2", "host" + i, "disk"));
      book.hint(member("node" + i, "host", "disk"));
    }

    assertThat(book.probeTargets("n2")).hasSize(5);
    assertThat(book.peers()).hasSize(1_024);
  }

  private static Member member(String id, String host, String disk) {
    return new Member(
        id, new Address(host, 1), new Address(host, 2), new Address(host, 3), null, disk);
  }
}

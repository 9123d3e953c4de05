package org.raftbroker.raft.transfer;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

final class SnapshotLeasesTest {
  private static final Path SNAPSHOT = Path.of("snapshot.1_5");
  private static final long HALF_A_MINUTE = TimeUnit.SECONDS.toNanos(30);

  private long nanos;
  private final SnapshotLeases leases = new SnapshotLeases(() -> nanos);

  @Test
  void leaseEndsWhenTheReaderDisappears() {
    leases.renew(SNAPSHOT);

    nanos += HALF_A_MINUTE;
    assertThat(leases.holds(SNAPSHOT)).isTrue();
    nanos += HALF_A_MINUTE;
    assertThat(leases.holds(SNAPSHOT)).isFalse();
  }

  @Test
  void onlyAReaderThatCannotResumeDelaysTheErasureBeyondItsDeadline() {
    leases.renew(SNAPSHOT);
    leases.expireWithin(HALF_A_MINUTE);

    nanos += HALF_A_MINUTE;
    leases.expireWithin(HALF_A_MINUTE);
    leases.renew(SNAPSHOT);
    assertThat(leases.holds(SNAPSHOT)).isFalse();

    leases.renewIndefinitely(SNAPSHOT);
    leases.expireWithin(0);
    assertThat(leases.holds(SNAPSHOT)).isTrue();
  }

  @Test
  void nextReaderDoesNotInheritAnIndefiniteLease() {
    leases.renewIndefinitely(SNAPSHOT);
    assertThat(leases.hasIndefinite()).isTrue();
    nanos += 2 * HALF_A_MINUTE;
    assertThat(leases.hasIndefinite()).isFalse();

    leases.renew(SNAPSHOT);
    leases.expireWithin(0);

    assertThat(leases.holds(SNAPSHOT)).isFalse();
  }
}

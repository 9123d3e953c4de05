package org.raftbroker.raft.transfer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import java.io.IOException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

final class SnapshotReservationsTest {
  private long nanos;
  private final SnapshotReservations reservations =
      new SnapshotReservations(() -> 100, () -> nanos);

  @Test
  void snapshotsThatFitOnlyIndividuallyTakeTurns() throws IOException {
    reservations.reserve(0, 60);

    assertThatIOException()
        .isThrownBy(() -> reservations.reserve(1, 60))
        .withMessageContaining("has room for 40");
    assertThat(reservations.reservedByOthers(0)).isZero();

    assertThat(reservations.release(0)).isTrue();
    reservations.reserve(1, 60);
  }

  @Test
  void reservationShrinksWithEachChunkAndExpiresWithoutOne() throws IOException {
    reservations.reserve(0, 60);
    nanos += TimeUnit.MINUTES.toNanos(1);
    assertThat(reservations.reservedByOthers(1)).isZero();

    reservations.received(0, 10);
    assertThat(reservations.reservedByOthers(1)).isEqualTo(50);
  }
}

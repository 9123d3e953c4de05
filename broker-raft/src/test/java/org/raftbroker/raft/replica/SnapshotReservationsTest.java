package org.raftbroker.raft.replica;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import java.io.IOException;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

final class SnapshotReservationsTest {
  private long nanos;
  private final SnapshotReservations<String> reservations =
      new SnapshotReservations<>(() -> 100, () -> nanos);

  @Test
  void snapshotsThatFitOnlyIndividuallyTakeTurns() throws IOException {
    reservations.reserve("a", 60);

    assertThatIOException()
        .isThrownBy(() -> reservations.reserve("b", 60))
        .withMessageContaining("has room for 40");
    assertThat(reservations.reservedByOthers("a")).isZero();

    assertThat(reservations.release("a")).isTrue();
    reservations.reserve("b", 60);
  }

  @Test
  void reservationShrinksWithEachChunkAndExpiresWithoutOne() throws IOException {
    reservations.reserve("a", 60);
    nanos += TimeUnit.MINUTES.toNanos(1);
    assertThat(reservations.reservedByOthers("b")).isZero();

    reservations.received("a", 10);
    assertThat(reservations.reservedByOthers("b")).isEqualTo(50);
  }
}

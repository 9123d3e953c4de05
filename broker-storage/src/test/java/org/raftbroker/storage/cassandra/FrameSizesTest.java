package org.raftbroker.storage.cassandra;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.RangeSize;

final class FrameSizesTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final int WANTED_BYTES = 512 * 1024;

  private final FrameSizes sizes = new FrameSizes();

  /** Regression test: after a restart, responses were up to 64 times the requested size. */
  @Test
  void firstReadAssumesMaximumRowSize() {
    assertThat(sizes.rows(ORDERS, WANTED_BYTES, RangeSize.UNKNOWN) * Buckets.INLINE_BYTES)
        .isEqualTo(WANTED_BYTES);
  }

  @Test
  void laterReadsUseTheObservedSize() {
    sizes.read(ORDERS, 4096);

    assertThat(sizes.rows(ORDERS, WANTED_BYTES, RangeSize.UNKNOWN)).isEqualTo(128);
  }

  /** Regression test: large messages after small messages made a response of 64 MiB. */
  @Test
  void smallMessagesLimitHowFarAResponseCanExceedItsReservation() {
    sizes.read(ORDERS, 1);

    int rows = sizes.rows(ORDERS, WANTED_BYTES, RangeSize.UNKNOWN);

    assertThat(rows * Buckets.INLINE_BYTES).isEqualTo(16 << 20);
    assertThat(sizes.responseBytes(ORDERS, rows, RangeSize.UNKNOWN)).isEqualTo(2 << 20);
  }
}

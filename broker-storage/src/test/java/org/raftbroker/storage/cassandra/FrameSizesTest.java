package org.raftbroker.storage.cassandra;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.raftbroker.message.Subject;

final class FrameSizesTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final int WANTED_BYTES = 512 * 1024;

  private final FrameSizes sizes = new FrameSizes();

  /** Regression test: after a restart, responses were up to 64 times the requested size. */
  @Test
  void firstReadAssumesMaximumRowSize() {
    assertThat(sizes.rows(ORDERS, WANTED_BYTES) * Buckets.INLINE_BYTES).isEqualTo(WANTED_BYTES);
  }

  @Test
  void laterReadsUseTheObservedSize() {
    sizes.read(ORDERS, 1024);

    assertThat(sizes.rows(ORDERS, WANTED_BYTES)).isEqualTo(512);
  }
}

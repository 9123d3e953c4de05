package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.ByteBuffer;
import java.util.Random;
import org.junit.jupiter.api.Test;

class EntryMaskTest {
  @Test
  void entriesOfAnyLengthRoundTrip() {
    Random random = new Random(3);
    for (int length = 0; length < 100; length++) {
      byte[] entry = new byte[length];
      random.nextBytes(entry);

      assertThat(EntryMask.show(EntryMask.hide(entry))).isEqualTo(ByteBuffer.wrap(entry));
    }
  }

  @Test
  void masksZeroBytes() {
    byte[] masked = EntryMask.hide(new byte[1 << 20]);

    int zeros = 0;
    int longest = 0;
    for (byte b : masked) {
      zeros = b == 0 ? zeros + 1 : 0;
      longest = Math.max(longest, zeros);
    }
    assertThat(longest).isLessThan(16);
  }
}

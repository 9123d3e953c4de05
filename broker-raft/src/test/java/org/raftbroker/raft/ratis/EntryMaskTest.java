package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.google.protobuf.BytesValue;
import java.nio.ByteBuffer;
import java.util.Random;
import org.junit.jupiter.api.Test;

class EntryMaskTest {
  @Test
  void entriesOfAnyLengthRoundTrip() {
    Random random = new Random(3);
    for (int length = 0; length < 100; length++) {
      byte[] body = new byte[length];
      random.nextBytes(body);
      BytesValue entry = BytesValue.of(ByteString.copyFrom(body));

      assertThat(EntryMask.show(EntryMask.hide(entry)))
          .isEqualTo(ByteBuffer.wrap(entry.toByteArray()));
    }
  }

  @Test
  void masksZeroBytes() {
    byte[] masked = EntryMask.hide(BytesValue.of(ByteString.copyFrom(new byte[1 << 20])));

    int zeros = 0;
    int longest = 0;
    for (byte b : masked) {
      zeros = b == 0 ? zeros + 1 : 0;
      longest = Math.max(longest, zeros);
    }
    assertThat(longest).isLessThan(16);
  }
}

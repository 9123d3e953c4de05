package org.raftbroker.message;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.util.Map;
import org.junit.jupiter.api.Test;

final class ContentHashTest {
  /** Hashes are stored, so a change would reject retries during an upgrade. */
  @Test
  void matchesTheHashOfEarlierReleases() {
    var message =
        NewMessages.of(
            new Subject("orders"),
            ByteString.copyFromUtf8("body"),
            70_000,
            Map.of("b", "2", "a", "1"),
            null);

    assertThat(ContentHash.of(message)).isEqualTo(0x90392E7DDDBC7207L);
  }
}

package org.raftbroker.storage;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;

final class EvictedRangeTest {
  @Test
  void mergesOnlyConsecutiveMessagesOfTheSameExpiryWindow() {
    List<StoredMessage> messages =
        List.of(
            message(1, 0),
            message(2, 0),
            message(4, 0),
            message(5, 1_024),
            message(6, 1_087),
            message(7, 1_088));

    assertThat(EvictedRange.of(messages))
        .containsExactly(
            range(1, 2, EvictedRange.NEVER),
            range(4, 4, EvictedRange.NEVER),
            range(5, 6, 1_088),
            range(7, 7, 1_152));
  }

  @Test
  void archiveKeepsAMessageForAsLongAsItsRangeRequiresIt() {
    StoredMessage message = message(1, 1_030);
    EvictedRange range = EvictedRange.of(List.of(message)).get(0);

    long keptUntil = EvictedRange.keptUntilMillis(message);

    assertThat(range.mustExistAt(keptUntil - 1)).isTrue();
    assertThat(range.mustExistAt(keptUntil)).isFalse();
    assertThat(EvictedRange.keptUntilMillis(message(1, 0))).isZero();
  }

  @Test
  void skippedRangeIsNeitherRequiredNorRead() {
    EvictedRange skipped = EvictedRange.of(range(1, 2, 9).skipped().toProto());

    assertThat(skipped.mustExistAt(0)).isFalse();
    assertThat(skipped.mayExistAt(0)).isFalse();
  }

  private static EvictedRange range(long fromId, long toId, long expiresMillis) {
    return new EvictedRange(fromId, toId, expiresMillis, expiresMillis, false);
  }

  private static StoredMessage message(long id, long expiresAtMillis) {
    var message = NewMessages.of(new Subject("orders"), ByteString.EMPTY, 0, Map.of(), null);
    return StoredMessage.ofFrame(
        message.subject(), MessageFrame.encode(message, id, 0, expiresAtMillis, 0, 0));
  }
}

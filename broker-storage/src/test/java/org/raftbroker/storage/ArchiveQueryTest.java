package org.raftbroker.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.storage.EvictedRange.NEVER;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;

final class ArchiveQueryTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final long HOUR = 3_600_000;

  @Test
  void messagesWithSimilarExpiryShareARange() {
    List<StoredMessage> messages =
        List.of(
            message(1, 0), message(2, 0), message(3, HOUR), message(4, HOUR + 1), message(6, 0));

    assertThat(EvictedRange.of(messages))
        .extracting(range -> range.fromId() + "-" + range.toId())
        .containsExactly("1-2", "3-4", "6-6");
  }

  @Test
  void expectsMessagesUntilArchiveRetentionEnds() {
    StoredMessage message = message(1, HOUR);
    EvictedRange range = EvictedRange.of(List.of(message)).get(0);

    assertThat(range.mustExistAt(HOUR - 1)).isTrue();
    assertThat(range.expiresFromMillis())
        .isEqualTo(EvictedRange.keptUntilMillis(message))
        .isLessThan(HOUR + HOUR / 16);
  }

  @Test
  void expectsRowsWithExactTtlUntilShortlyBeforeExpiry() {
    EvictedRange range = EvictedRange.withExactTtl(message(1, HOUR));

    assertThat(range.mustExistAt(HOUR - HOUR / 16)).isTrue();
    assertThat(range.mustExistAt(HOUR)).isFalse();
    assertThat(range.mayExistAt(HOUR - 1)).isTrue();
  }

  @Test
  void reportsOnlyRequiredMessagesWithinResponseRangeAsLost() {
    ArchiveQuery query =
        new ArchiveQuery(
            ORDERS,
            2,
            30,
            List.of(
                new EvictedRange(1, 5, NEVER, NEVER, false),
                new EvictedRange(6, 9, HOUR, 2 * HOUR, false),
                EvictedRange.unknown(10, 14),
                new EvictedRange(20, 30, NEVER, NEVER, false)));
    MessageRange response = new MessageRange(List.of(message(3, 0), message(22, 0)), 22);

    assertThat(query.lost(response, HOUR))
        .containsExactly(
            new LostRange(ORDERS, 2, 2),
            new LostRange(ORDERS, 4, 5),
            new LostRange(ORDERS, 20, 21));
    assertThat(query.lost(response, HOUR - 1)).contains(new LostRange(ORDERS, 6, 9));
  }

  private static StoredMessage message(long id, long expiresAtMillis) {
    NewMessage message = NewMessages.of(ORDERS, ByteString.EMPTY, 0, Map.of(), null);
    return new StoredMessage(
        ORDERS,
        id,
        expiresAtMillis,
        MessageFrame.encode(message, id, 1, expiresAtMillis, id - 1, 0));
  }
}

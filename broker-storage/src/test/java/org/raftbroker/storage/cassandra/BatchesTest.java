package org.raftbroker.storage.cassandra;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.storage.cassandra.Messages.NEVER;
import static org.raftbroker.storage.cassandra.Messages.message;
import static org.raftbroker.storage.cassandra.Messages.messages;

import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;

final class BatchesTest {
  private static final Subject ORDERS = new Subject("orders");

  @Test
  void tenSmallPartitionsShareABatch() {
    assertThat(Batches.of(partitions(25, 10), any -> Set.of("a")))
        .map(List::size)
        .containsExactly(10, 10, 5);
  }

  @Test
  void sharedBatchStaysBelowCassandrasWarningSize() {
    assertThat(Batches.of(partitions(5, 2_000), any -> Set.of("a")))
        .map(List::size)
        .containsExactly(2, 2, 1);
  }

  @Test
  void onlyPartitionsWithTheSameReplicasShareABatch() {
    var batches = Batches.of(partitions(4, 10), one -> Set.of("a", one.id() % 2));

    assertThat(batches)
        .map(batch -> batch.stream().map(StoredMessage::id).toList())
        .containsExactly(List.of(1L, 3L), List.of(2L, 4L));
  }

  @Test
  void partitionsWithUnknownReplicasShareNoBatch() {
    assertThat(Batches.of(partitions(3, 10), any -> Set.of())).hasSize(3);
  }

  @Test
  void longPartitionIsDividedByRows() {
    assertThat(Batches.of(List.of(messages(ORDERS, 1, 450)), any -> Set.of("a")))
        .map(List::size)
        .containsExactly(200, 200, 50);
  }

  @Test
  void partitionIsDividedByBytesExcludingBodiesThatAreWrittenInParts() {
    List<StoredMessage> partition =
        IntStream.of(30_000, 1 << 20, 30_000, 30_000)
            .mapToObj(bytes -> message(ORDERS, 1, 1, NEVER, bytes))
            .toList();

    assertThat(Batches.of(List.of(partition), any -> Set.of("a")))
        .map(List::size)
        .containsExactly(3, 1);
  }

  private static List<List<StoredMessage>> partitions(int count, int bodyBytes) {
    return IntStream.rangeClosed(1, count)
        .mapToObj(n -> List.of(message(new Subject("s" + n), n, n, NEVER, bodyBytes)))
        .toList();
  }
}

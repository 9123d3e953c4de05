package org.raftbroker.raft.read;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.time.ManualScheduler;

final class ReadAheadCacheTest {
  private static final int MAX_BYTES = 4 << 20;
  private static final int FRAME_BYTES = 300;
  private static final Subject ORDERS = new Subject("orders");

  private final ManualScheduler timer = new ManualScheduler();
  private final ReadAheadCache cache = new ReadAheadCache(MAX_BYTES, timer);
  private final List<Integer> windows = new ArrayList<>();

  /** Regression test: a wildcard replay of evicted history sent one query per message. */
  @Test
  void readsOfManySubjectsInTurnShareFewQueries() {
    replayInTurn("a", 100, 200);

    assertThat(windows).hasSizeLessThan(100 * 200 / 30);
  }

  @Test
  void staysWithinItsMemoryIfThereAreTooManySubjects() {
    replayInTurn("a", 20_000, 2);

    assertThat(windows.getLast()).as("the last window").isLessThan(3 * FRAME_BYTES);
  }

  @Test
  void windowGrowsToItsLimitEvenAfterManyFinishedReplays() {
    replayInTurn("a", 1_000, 3);

    replayInTurn("b", 1, 10_000);

    assertThat(windows).endsWith(1 << 20);
  }

  /** Regression test: a verification passed on cached messages that the archive had lost. */
  @Test
  void secondReplayReadsTheArchiveAgain() {
    replayInTurn("a", 1, 10);
    replayInTurn("a", 1, 10);

    assertThat(windows).hasSize(2);
  }

  /** Regression test: each read renewed a chunk, so it hid a loss indefinitely. */
  @Test
  void chunkExpiresEvenIfItIsUsed() {
    for (int second = 0; second < 60; second++) {
      read(ORDERS, 1, 10).join();
      timer.advance(Duration.ofSeconds(1));
    }

    assertThat(windows).hasSize(2);
  }

  @Test
  void freesUnusedChunks() {
    replayInTurn("a", 10, 3);

    timer.advance(Duration.ofMinutes(1));

    assertThat(cache.heapBytes()).isZero();
  }

  @Test
  void failureAtAnEarlierMessageMakesAWaitingReaderTryAgain() {
    var pending = new CompletableFuture<MessageRange>();
    var first = cache.read(ORDERS, 1, FRAME_BYTES, bytes -> new ReadAheadCache.Read(pending, 9));
    var second = read(ORDERS, 5, 9);

    pending.completeExceptionally(new IllegalStateException("message 1 is lost"));

    assertThat(first).isCompletedExceptionally();
    assertThat(second).isCompletedWithValue(new MessageRange(List.of(), 4));
    assertThat(read(ORDERS, 5, 9).join().messages()).first().returns(5L, StoredMessage::id);
  }

  private void replayInTurn(String prefix, int subjects, int messages) {
    for (long id = 1; id <= messages; id++) {
      for (int n = 0; n < subjects; n++) {
        Subject subject = new Subject(prefix + "." + n);
        MessageRange range = read(subject, id, messages).join();
        assertThat(range.messages().get(0))
            .returns(subject, StoredMessage::subject)
            .returns(id, StoredMessage::id);
        assertThat(range.completeTo()).isEqualTo(id);
        assertThat(cache.heapBytes()).isLessThanOrEqualTo(MAX_BYTES);
      }
    }
  }

  private CompletableFuture<MessageRange> read(Subject subject, long fromId, long lastId) {
    return cache.read(
        subject,
        fromId,
        FRAME_BYTES,
        bytes -> {
          windows.add(bytes);
          long toId = Math.min(lastId, fromId + (bytes - 1) / FRAME_BYTES);
          var found =
              LongStream.rangeClosed(fromId, toId).mapToObj(id -> message(subject, id)).toList();
          return new ReadAheadCache.Read(
              CompletableFuture.completedFuture(new MessageRange(found, toId)), lastId);
        });
  }

  private static StoredMessage message(Subject subject, long id) {
    var message =
        NewMessages.of(subject, ByteString.copyFrom(new byte[FRAME_BYTES]), 0, Map.of(), null);
    return StoredMessage.ofFrame(subject, MessageFrame.encode(message, id, 1, 0, 0, 0));
  }
}

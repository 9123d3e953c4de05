package org.raftbroker.engine.queue.dispatch;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.raftbroker.engine.queue.dispatch.SubjectQueue.IMMEDIATELY;
import static org.raftbroker.group.Cursor.MAX_OPEN;

import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.engine.queue.dispatch.SubjectQueue.Delivery;
import org.raftbroker.engine.queue.dispatch.SubjectQueue.TimerWork;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.storage.SubjectState;

final class UnorderedQueueTest {
  private static final Subject JOBS = new Subject("jobs");
  private static final LogGroupSettings SETTINGS =
      LogGroupSettings.newBuilder().addSubjects("jobs").setUnordered(true).build();
  private static final Group GROUP = new Group("g", SETTINGS, 1, 1, 1, 1, 0, Progress.NONE);
  private static final long NOW = 1_000;
  private static final long LATER = 2_000;

  private final Cursor stored = new Cursor();

  @Test
  void prefersDueRedeliveriesThenDueTimersThenNewMessages() {
    retry(1, 1, LATER);
    defer(2, LATER - 1);

    UnorderedQueue queue = load(1, 3);

    assertThat(queue.next(LATER)).isEqualTo(new Delivery(1, LATER));
    assertThat(queue.next(LATER - 1)).isEqualTo(new TimerWork(LATER - 1));
    assertThat(queue.next(NOW)).isEqualTo(new Delivery(3, IMMEDIATELY));
  }

  @Test
  void dueTimerWaitsWhileLeasesFillTheSlots() {
    defer(1, NOW);
    UnorderedQueue queue = load(1, MAX_OPEN + 1);

    LongStream.rangeClosed(2, MAX_OPEN).forEach(queue::take);
    assertThat(queue.next(NOW)).isEqualTo(new TimerWork(NOW));
    assertThat(queue.isAtLimit()).isFalse();
    queue.take(MAX_OPEN + 1);

    assertThat(queue.next(NOW)).isNull();
    assertThat(queue.isAtLimit()).isTrue();
  }

  @Test
  void retriesThatFillTheSlotsAreDeferredOnlyForOtherWork() {
    retry(1, MAX_OPEN, LATER);

    assertThat(load(1, MAX_OPEN).next(NOW)).isEqualTo(new Delivery(1, LATER));
    assertThat(load(1, MAX_OPEN + 1).next(NOW)).isEqualTo(new TimerWork(IMMEDIATELY));
  }

  @Test
  void dueAndLeasedMessagesAreNotDeferrable() {
    retry(1, 1, NOW);
    retry(2, 3, LATER);
    UnorderedQueue queue = load(1, 3);
    assertThat(queue.next(NOW)).isNotNull();

    queue.take(2);

    assertThat(queue.deferrable(NOW)).map(Cursor.Open::id).containsExactly(3L);
  }

  @Test
  void newMessageWaitsUntilItsSlotIsCommitted() {
    UnorderedQueue queue = load(1, 1);

    queue.uncommittedReach = MAX_OPEN;
    assertThat(queue.next(NOW)).isNull();
    assertThat(queue.awaitsReach()).isTrue();
    queue.uncommittedReach--;

    assertThat(queue.next(NOW)).isEqualTo(new Delivery(1, IMMEDIATELY));
    assertThat(queue.awaitsReach()).isFalse();
  }

  @Test
  void leasedMessageStaysOpenWhenTheStateMachineDefersIt() {
    assertThat(stored.apply(GROUP, Step.ack(JOBS, 1, 1))).isTrue();
    UnorderedQueue queue = load(1, 3);
    queue.take(1);
    queue.take(2);
    defer(2, LATER);
    defer(3, LATER);

    queue.adoptTimers(stored);

    assertThat(queue.cursor.open(1)).map(Cursor.Open::id).containsExactly(2L);
    assertThat(queue.next(NOW)).isEqualTo(new TimerWork(LATER));
  }

  @Test
  void removalEndsTheDelayOfOnlyTheRemovedMessages() {
    retry(1, 2, LATER);
    UnorderedQueue queue = load(1, 2);
    assertThat(queue.next(NOW)).isEqualTo(new Delivery(1, LATER));

    queue.learn(subject(2, 2), NOW);

    assertThat(queue.next(NOW)).isEqualTo(new Delivery(1, IMMEDIATELY));
    queue.take(1);
    assertThat(queue.next(NOW)).isEqualTo(new Delivery(2, LATER));
  }

  @Test
  void timerOfARemovedMessageIsReadAtOnce() {
    defer(1, LATER);
    UnorderedQueue queue = load(1, 1);
    assertThat(queue.next(NOW)).isEqualTo(new TimerWork(LATER));

    queue.learn(subject(2, 1), NOW);

    assertThat(queue.next(NOW)).isEqualTo(new TimerWork(IMMEDIATELY));
    assertThat(load(2, 1).next(NOW)).isEqualTo(new TimerWork(IMMEDIATELY));
  }

  @Test
  void delayReplacesAnEarlierDelayOfTheSameMessage() {
    UnorderedQueue queue = load(1, 2);
    queue.delay(1, NOW);
    queue.delay(2, LATER);

    queue.delay(1, LATER + 1);

    assertThat(queue.next(NOW)).isEqualTo(new Delivery(2, LATER));
  }

  @ParameterizedTest
  @CsvSource({"100, 1000, 0", "100, 1001, 1001", "1, 1000, 1000"})
  void largeCursorServesWhatWasDueWhenItWasLoadedFirst(
      int retries, long dueMillis, long sinceMillis) {
    retry(1, retries, dueMillis);

    assertThat(load(1, retries).dueSince(new Delivery(1, dueMillis))).isEqualTo(sinceMillis);
  }

  @Test
  void invariantDetectsAMessageThatWouldNeverBeDelivered() {
    defer(1, LATER);
    UnorderedQueue queue = load(1, 1);
    assertThat(queue.next(NOW)).isNotNull();

    queue.cursor.resume(Cursor.Open.untried(1)); // bypasses the queue

    assertThatThrownBy(() -> queue.checkInvariants(GROUP))
        .hasMessageContaining("neither new, taken nor returned");
  }

  private void retry(long fromId, long toId, long dueMillis) {
    for (long id = fromId; id <= toId; id++) {
      assertThat(stored.apply(GROUP, Step.retry(JOBS, id, 1, dueMillis, ""))).isTrue();
    }
  }

  private void defer(long id, long dueMillis) {
    assertThat(stored.apply(GROUP, Step.defer(JOBS, id, dueMillis))).isTrue();
    stored.setTimers(stored.timers().with(Cursor.Open.untried(id).dueAt(dueMillis)));
  }

  private UnorderedQueue load(long firstId, long lastId) {
    var queue = new UnorderedQueue(GROUP, JOBS, Cursor.decode(stored.encode()), NOW, () -> true);
    queue.learn(subject(firstId, lastId), NOW);
    return queue;
  }

  private static SubjectState subject(long firstId, long lastId) {
    return SubjectState.first(1, NOW)
        .withMessage(lastId, 0, 1, NOW)
        .keptFrom(firstId, lastId - firstId + 1);
  }
}

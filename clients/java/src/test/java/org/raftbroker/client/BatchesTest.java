package org.raftbroker.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.proto.Settlement.Action.ACK;
import static org.raftbroker.proto.Settlement.Action.EXTEND;
import static org.raftbroker.proto.Settlement.Action.RELEASE;
import static org.raftbroker.proto.Settlement.Action.RETRY;
import static org.raftbroker.proto.Settlement.Action.START;

import com.google.rpc.Status;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.Batch;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.SettleResult;
import org.raftbroker.proto.Settlement;

class BatchesTest {
  private static final long TOKEN = 7;
  private static final long SECOND = 1_000_000_000;

  private final List<String> warnings = new ArrayList<>();
  private final Batches batches =
      new Batches(
          1,
          Duration.ofSeconds(100),
          Duration.ofSeconds(5),
          new Warnings("billing", warnings::add));
  private long now = -5 * SECOND; // the clock's origin is arbitrary
  private int signals;

  @Test
  void handlerFailureDropsTheRestOfTheBatch() {
    receive(batch(4));

    process(RETRY);

    assertThat(batches.canStart(now)).isFalse();
    assertThat(sent()).containsExactly(settlement(1, RETRY));
    batches.response(result(1), now);
    assertThat(batches.isEmpty()).isTrue();
  }

  @Test
  void reconnectRestoresLeasesAndPendingSettlements() {
    receive(batch(4));
    process(ACK);
    process(ACK);
    start();
    sent();
    batches.response(result(1), now);

    assertThat(batches.resume(now)).containsExactly(lease(2), lease(3), lease(4));
    assertThat(sent()).containsExactly(settlement(2, ACK), settlement(3, EXTEND));
    assertThat(Objects.requireNonNull(batches.response(rejection(2), now)).sends).isEqualTo(2);
    assertThat(warnings).as("the first copy may have taken effect").isEmpty();
  }

  @Test
  void renewsLeaseAfterAThirdOfItsDuration() {
    receive(batch(2));
    pass(10);
    assertThat(sent()).as("while it waits").containsExactly(settlement(1, EXTEND));

    pass(5);
    process(ACK);
    start();
    pass(9);
    assertThat(sent()).containsExactly(settlement(1, ACK));

    pass(1);
    pass(9);
    assertThat(sent()).containsExactly(settlement(2, EXTEND));
  }

  @Test
  void timedOutHandlerCountsAsStuckUntilItReturns() {
    receive(batch(2));
    Batches.Run run = start();

    pass(100);

    ConsumeRequest frame = batches.nextFrame().build();
    assertThat(frame.getStuckHandlers()).isEqualTo(1);
    assertThat(frame.getSettlementsList()).map(Settlement::getAction).containsExactly(RETRY);
    assertThat(signals).isEqualTo(1);
    assertThat(warnings).singleElement().asString().contains("handlerTimeout", "subject=a id=1");

    batches.response(result(1), now);
    batches.resume(now);
    assertThat(batches.nextFrame().getStuckHandlers()).as("on a new stream").isEqualTo(1);

    batches.finish(run, settlement(1, ACK), now);
    assertThat(batches.nextFrame().build())
        .isEqualTo(ConsumeRequest.newBuilder().setStuckHandlers(0).build());
  }

  @Test
  void lostBatchIsReleasedImmediatelyAndNotReportedOnReconnect() {
    receive(batch(4));
    Batches.Run run = start();

    lose();
    batches.finish(run, settlement(1, ACK), now);

    assertThat(run.isStopped()).isTrue();
    assertThat(batches.resume(now)).isEmpty();
    assertThat(sent()).containsExactly(settlement(1, RELEASE));
    batches.response(rejection(1), now);
    assertThat(warnings).hasSize(1);
    assertThat(batches.isEmpty()).isTrue();
  }

  @Test
  void releasesNextMessageWhenAQueuedBatchLosesItsLease() {
    receive(batch(4));
    process(ACK);

    lose();

    assertThat(batches.canStart(now)).isFalse();
    assertThat(sent()).containsExactly(settlement(1, ACK), settlement(2, RELEASE));
  }

  @Test
  void releasesBatchesQueuedBehindAStuckHandler() {
    receive(batch(1));
    start();
    lose();
    sent();
    batches.response(rejection(1), now);

    receive(batch(1));
    pass(1);

    assertThat(sent()).containsExactly(settlement(1, RELEASE));
  }

  @Test
  void rateLimitsWarningsAboutRejectedSettlements() {
    receive(batch(1000));
    for (int id = 1; id <= 1000; id++) {
      process(ACK);
    }
    sent();

    for (int id = 1; id < 1000; id++) {
      batches.response(rejection(id), now);
    }
    batches.response(rejection(1000), now + 10 * SECOND);

    assertThat(warnings).hasSize(11).last().asString().endsWith("id=1000 suppressed=989");
  }

  @Test
  void expiredDeadlineStopsProcessingWithoutCountingAnAttempt() {
    receive(batch(3));
    holdFor(6);
    Batches.Run first = start();

    pass(6);
    batches.finish(first, settlement(1, ACK), now);
    assertThat(first.isStopped()).isTrue();
    assertThat(batches.canStart(now)).isFalse();
    assertThat(batches.resume(now)).containsExactly(lease(1), lease(2), lease(3));

    holdFor(6);
    Batches.Run second = start();
    pass(6);
    batches.finish(second, settlement(2, RETRY), now);
    assertThat(sent()).startsWith(settlement(1, ACK)).endsWith(settlement(2, RELEASE));
  }

  @Test
  void failsOverBeforeTheDeadlineOnlyWhileHoldingMessages() {
    batches.resume(now);
    holdFor(7);
    pass(3);
    assertThat(batches.mustMove(now + SECOND)).isFalse();

    receive(batch(1));
    assertThat(batches.mustMove(now)).isFalse();
    pass(1);
    assertThat(batches.mustMove(now)).isTrue();

    batches.resume(now);
    assertThat(batches.mustMove(now + SECOND)).isFalse();
    assertThat(batches.mustMove(now + 2 * SECOND)).isTrue();
    assertThat(batches.mustMove(now + 3 * SECOND)).as("too late to hurry").isFalse();
  }

  @Test
  void suspectMessageWaitsForStartConfirmation() {
    receive(batch(1).setAlone(true));
    assertThat(sent()).containsExactly(settlement(1, START));

    assertThat(batches.resume(now)).containsExactly(lease(1));
    assertThat(sent()).startsWith(settlement(1, START));
    assertThat(batches.canStart(now)).isFalse();

    batches.response(result(1), now);
    assertThat(batches.canStart(now)).isTrue();
  }

  @Test
  void marksBatchAsLostWhenStartIsRejected() {
    receive(batch(1).setAlone(true));
    sent();

    batches.response(rejection(1), now);

    assertThat(batches.canStart(now)).isFalse();
    assertThat(sent()).containsExactly(settlement(1, RELEASE));
  }

  @Test
  void drainReleasesUnstartedMessagesAfterCurrentHandlerFinishes() {
    receive(batch(4));
    Batches.Run run = start();

    batches.drain();
    batches.finish(run, settlement(1, ACK), now);

    assertThat(batches.canStart(now)).isFalse();
    assertThat(sent()).containsExactly(settlement(1, ACK), settlement(2, RELEASE));
  }

  private void receive(Batch.Builder batch) {
    batches.receive(ConsumeResponse.newBuilder().addBatches(batch).build(), now);
  }

  private void lose() {
    batches.receive(ConsumeResponse.newBuilder().addLost(TOKEN).build(), now);
  }

  private void holdFor(int seconds) {
    batches.receive(ConsumeResponse.newBuilder().setHeldMillis(1000L * seconds).build(), now);
  }

  private void pass(int seconds) {
    now += seconds * SECOND;
    batches.tick(now);
  }

  private Batches.Run start() {
    assertThat(batches.canStart(now)).isTrue();
    return batches.start(now, () -> signals++);
  }

  private void process(Settlement.Action action) {
    Batches.Run run = start();
    batches.finish(run, Settlements.of(run.message.getLease(), action), now);
  }

  private List<Settlement> sent() {
    return batches.nextFrame().getSettlementsList();
  }

  private static Batch.Builder batch(int messages) {
    Batch.Builder batch = Batch.newBuilder().setLeaseMillis(30_000);
    for (int id = 1; id <= messages; id++) {
      batch.addMessagesBuilder().setLease(lease(id));
    }
    return batch;
  }

  private static Lease lease(long id) {
    return Lease.newBuilder().setSubject("a").setToken(TOKEN).setId(id).build();
  }

  private static Settlement settlement(long id, Settlement.Action action) {
    return Settlements.of(lease(id), action);
  }

  private static SettleResult result(long id) {
    return SettleResult.newBuilder().setToken(TOKEN).setId(id).build();
  }

  private static SettleResult rejection(long id) {
    return result(id).toBuilder().setError(Status.getDefaultInstance()).build();
  }
}

package org.raftbroker.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.proto.Settlement.Action.ACK;
import static org.raftbroker.proto.Settlement.Action.EXTEND;
import static org.raftbroker.proto.Settlement.Action.RELEASE;
import static org.raftbroker.proto.Settlement.Action.RETRY;

import java.util.Objects;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.Batch;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.SettleResult;
import org.raftbroker.proto.Settlement;

class BatchesTest {
  private static final long TOKEN = 7;

  private final Batches batches = new Batches();

  @BeforeEach
  void receiveFourMessages() {
    Batch.Builder batch = Batch.newBuilder();
    for (int id = 1; id <= 4; id++) {
      batch.addMessagesBuilder().setLease(lease(id));
    }
    batches.add(batch.build());
  }

  @Test
  void aFailureDropsTheRestOfItsBatch() {
    process(RETRY);

    assertThat(batches.hasWaiting()).isFalse();
    assertThat(batches.takeUnsent()).containsExactly(settlement(1, RETRY));
    batches.answer(result(1));
    assertThat(batches.isEmpty()).isTrue();
  }

  @Test
  void aNewStreamStatesAndRepeatsWhatHasNoResult() {
    process(ACK);
    process(ACK);
    batches.start();
    batches.extend(settlement(3, EXTEND));
    batches.takeUnsent();
    batches.answer(result(1));

    assertThat(batches.resume()).containsExactly(lease(2), lease(3), lease(4));
    assertThat(batches.takeUnsent()).containsExactly(settlement(2, ACK), settlement(3, EXTEND));
    assertThat(Objects.requireNonNull(batches.answer(result(2))).sends).isEqualTo(2);
  }

  @Test
  void aLostBatchSettlesOnlyItsMessageInProgressAndIsNotStated() {
    batches.start();

    batches.lose(TOKEN);
    batches.finish(settlement(1, ACK));

    assertThat(batches.hasWaiting()).isFalse();
    assertThat(batches.resume()).isEmpty();
    assertThat(batches.takeUnsent()).containsExactly(settlement(1, ACK));
  }

  @Test
  void aLostBatchThatWaitsReleasesItsNextMessage() {
    process(ACK);

    batches.lose(TOKEN);

    assertThat(batches.hasWaiting()).isFalse();
    assertThat(batches.takeUnsent()).containsExactly(settlement(1, ACK), settlement(2, RELEASE));
  }

  @Test
  void drainingReleasesTheRestAfterTheMessageInProgress() {
    batches.start();

    batches.drain();
    batches.finish(settlement(1, ACK));

    assertThat(batches.hasWaiting()).isFalse();
    assertThat(batches.takeUnsent()).containsExactly(settlement(1, ACK), settlement(2, RELEASE));
  }

  private void process(Settlement.Action action) {
    batches.finish(settlement(batches.start().getLease().getId(), action));
  }

  private static Lease lease(long id) {
    return Lease.newBuilder().setToken(TOKEN).setId(id).build();
  }

  private static Settlement settlement(long id, Settlement.Action action) {
    return Settlement.newBuilder().setLease(lease(id)).setAction(action).build();
  }

  private static SettleResult result(long id) {
    return SettleResult.newBuilder().setToken(TOKEN).setId(id).build();
  }
}

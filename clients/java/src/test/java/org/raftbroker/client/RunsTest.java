package org.raftbroker.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.proto.Settlement.Action.DONE;
import static org.raftbroker.proto.Settlement.Action.EXTEND;
import static org.raftbroker.proto.Settlement.Action.RELEASE;
import static org.raftbroker.proto.Settlement.Action.RETRY;

import java.util.Objects;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Run;
import org.raftbroker.proto.SettleResult;
import org.raftbroker.proto.Settlement;

class RunsTest {
  private static final long TOKEN = 7;

  private final Runs runs = new Runs();

  @BeforeEach
  void receiveFourMessages() {
    Run.Builder run = Run.newBuilder();
    for (int id = 1; id <= 4; id++) {
      run.addMessagesBuilder().setLease(lease(id));
    }
    runs.add(run.build());
  }

  @Test
  void aFailureDropsTheRestOfItsRun() {
    process(RETRY);

    assertThat(runs.hasWaiting()).isFalse();
    assertThat(runs.takeUnsent()).containsExactly(settlement(1, RETRY));
    runs.answer(result(1));
    assertThat(runs.isEmpty()).isTrue();
  }

  @Test
  void aNewStreamStatesAndRepeatsWhatHasNoResult() {
    process(DONE);
    process(DONE);
    runs.start();
    runs.extend(settlement(3, EXTEND));
    runs.takeUnsent();
    runs.answer(result(1));

    assertThat(runs.resume()).containsExactly(lease(2), lease(3), lease(4));
    assertThat(runs.takeUnsent()).containsExactly(settlement(2, DONE), settlement(3, EXTEND));
    assertThat(Objects.requireNonNull(runs.answer(result(2))).sends).isEqualTo(2);
  }

  @Test
  void aLostRunSettlesOnlyItsMessageInProgressAndIsNotStated() {
    runs.start();

    runs.lose(TOKEN);
    runs.finish(settlement(1, DONE));

    assertThat(runs.hasWaiting()).isFalse();
    assertThat(runs.resume()).isEmpty();
    assertThat(runs.takeUnsent()).containsExactly(settlement(1, DONE));
  }

  @Test
  void aLostRunThatWaitsReleasesItsNextMessage() {
    process(DONE);

    runs.lose(TOKEN);

    assertThat(runs.hasWaiting()).isFalse();
    assertThat(runs.takeUnsent()).containsExactly(settlement(1, DONE), settlement(2, RELEASE));
  }

  @Test
  void drainingReleasesTheRestAfterTheMessageInProgress() {
    runs.start();

    runs.drain();
    runs.finish(settlement(1, DONE));

    assertThat(runs.hasWaiting()).isFalse();
    assertThat(runs.takeUnsent()).containsExactly(settlement(1, DONE), settlement(2, RELEASE));
  }

  private void process(Settlement.Action action) {
    runs.finish(settlement(runs.start().getLease().getId(), action));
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

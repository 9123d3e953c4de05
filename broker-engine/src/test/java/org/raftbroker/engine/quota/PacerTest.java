package org.raftbroker.engine.quota;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.time.ManualScheduler;

final class PacerTest {
  private static final Duration SECOND = Duration.ofSeconds(1);
  private static final Sender QUIET = new Sender("quiet", 1);
  private static final Sender GREEDY = new Sender("greedy", 1);

  private final ManualScheduler time = new ManualScheduler();
  private final Pacer pacer = new Pacer(time);
  private final Map<Sender, Long> passed = new HashMap<>();
  private RateLimit limit = new RateLimit(100, 10_000);

  @Test
  void burstIsOneSecondEvenAfterALongPause() {
    assertThat(pacer.tryPay(cost(1, 0))).isTrue();
    time.advance(SECOND.multipliedBy(5));

    assertThat(pacer.tryPay(cost(100, 10_001))).isFalse();
    assertThat(pacer.tryPay(cost(100, 10_000))).isTrue();
    assertThat(pacer.tryPay(cost(1, 0))).isFalse();
    assertThat(pacer.tryPay(cost(0, 1))).isFalse();
  }

  @ParameterizedTest
  @CsvSource({"1, 1, 6100", "250, 1, 6000", "1, 1000, 610"})
  void tighterUnitSetsTheRate(int messages, int bytes, long expected) {
    flood(GREEDY, messages, bytes);

    time.advance(SECOND.multipliedBy(60));

    assertThat(passed.get(GREEDY)).isBetween(expected - 2, expected);
  }

  @Test
  void clientsGetEqualSharesWhateverTheirStreamsAndBatchSizes() {
    flood(QUIET, 1, 0);
    IntStream.range(0, 16).forEach(stream -> flood(new Sender("greedy", stream), 10, 0));

    time.advance(SECOND.multipliedBy(60));

    assertThat(passed.get(QUIET)).isBetween(3_040L, 3_050L);
    assertThat(passed.get(GREEDY)).isBetween(180L, 190L);
  }

  /** Regression test: one batch put a tenant into debt, and its other clients failed for 100 s. */
  @Test
  void smallRequestPassesALargeBatch() {
    enqueue(GREEDY, 2_000, 0);
    time.advance(SECOND);

    pacer.requirePayable(QUIET, cost(1, 0), Duration.ofMillis(50));
    enqueue(QUIET, 1, 0);
    time.advance(Duration.ofMillis(50));

    assertThat(passed).containsOnlyKeys(QUIET);
    assertThat(pacer.isDelaying("greedy")).isTrue();
    assertThat(pacer.isDelaying("quiet")).isFalse();
  }

  @Test
  void newRequestsCannotTakeTheTokensOfWaitingRequests() {
    enqueue(QUIET, 200, 0);

    assertThat(pacer.tryPay(cost(1, 0))).isFalse();
  }

  @Test
  void cancelledRequestLeavesItsSavingsToTheNext() {
    Pacer.Ticket first = enqueue(GREEDY, 400, 0);
    enqueue(GREEDY, 299, 0);
    time.advance(SECOND);

    first.cancel();
    time.advance(SECOND.plusMillis(10));

    assertThat(passed).containsEntry(GREEDY, 299L);
  }

  @Test
  void waitingRequestsFollowANewLimit() {
    enqueue(GREEDY, 1_000_000, 0);
    time.advance(SECOND);

    limit = RateLimit.NONE;
    time.advance(SECOND);
    assertThat(passed).containsKey(GREEDY);

    limit = new RateLimit(1, 0);
    assertThat(pacer.tryPay(cost(2, 0))).isFalse();
  }

  @Test
  void rejectsACallWhoseOwnQueueOutlastsItsDeadline() {
    enqueue(GREEDY, 500, 0);

    pacer.requirePayable(GREEDY, cost(1, 0), SECOND.multipliedBy(5));
    assertThatThrownBy(() -> pacer.requirePayable(GREEDY, cost(1, 0), SECOND.multipliedBy(4)))
        .hasMessageContaining("tenant shop is limited to 100 messages per second")
        .extracting(BrokerException::reasonOf)
        .isEqualTo(Reason.RATE_LIMITED);
  }

  @ParameterizedTest
  @CsvSource({"3001, 0, BATCH_INVALID, 3000", "1, 300001, BODY_TOO_LARGE, 300000"})
  void rejectsACallThatCanNeverPass(int messages, int bytes, Reason reason, int most) {
    pacer.requirePayable(GREEDY, cost(3_000, 300_000), Duration.ofSeconds(30));
    pacer.requirePayable(GREEDY, cost(messages, bytes), Duration.ofHours(1));

    assertThatThrownBy(
            () -> pacer.requirePayable(GREEDY, cost(messages, bytes), Duration.ofSeconds(30)))
        .hasMessageContaining("send at most " + most + " at a time")
        .extracting(BrokerException::reasonOf)
        .isEqualTo(reason);
  }

  @Test
  void forgetsOnlyIdleLimits() {
    for (int client = 0; client < 1_000; client++) {
      assertThat(
              pacer.tryPay(
                  List.of(new Charge(Charge.Scope.CLIENT, "c" + client, () -> limit, 100, 0))))
          .isTrue();
    }
    time.advance(SECOND.multipliedBy(10));
    assertThat(pacer.tryPay(cost(100, 0))).isTrue();
    time.advance(Duration.ofMillis(100));

    assertThat(pacer.tryPay(cost(100, 0))).isFalse();
    assertThat(pacer.bucketCount()).isEqualTo(2);
  }

  private void flood(Sender sender, int messages, int bytes) {
    for (int i = 0; i < 7_000 / messages; i++) {
      enqueue(sender, messages, bytes);
    }
  }

  private Pacer.Ticket enqueue(Sender sender, long messages, int bytes) {
    return pacer.enqueue(
        sender, cost(messages, bytes), () -> passed.merge(sender, messages, Long::sum));
  }

  private List<Charge> cost(long messages, int bytes) {
    return List.of(new Charge(Charge.Scope.TENANT, "shop", () -> limit, messages, bytes));
  }
}

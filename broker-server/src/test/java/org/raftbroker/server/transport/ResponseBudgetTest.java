package org.raftbroker.server.transport;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.BrokerException;
import org.raftbroker.server.transport.ResponseBudget.Flow;
import org.raftbroker.server.transport.ResponseBudget.Reservation;
import org.raftbroker.time.ManualScheduler;

final class ResponseBudgetTest {
  private static final long MAX_BYTES = 54 << 20;
  private static final int LARGEST = 4 << 20;

  private final ManualScheduler timer = new ManualScheduler();
  private final ResponseBudget budget = new ResponseBudget(MAX_BYTES, timer);

  /**
   * Regression test: the budget was divided per connection, so twelve connections using one API key
   * exhausted it.
   */
  @Test
  void limitsClientToAboutHalfTheBudgetAcrossConnections() {
    for (int i = 0; i < 100; i++) {
      fill(new Flow("greedy"));
    }

    assertThat(budget.bytes()).isBetween(MAX_BYTES / 3, MAX_BYTES / 2 + LARGEST);
  }

  @Test
  void stalledConnectionDoesNotStarveOtherConnectionsOfSameClient() {
    fill(new Flow("shop"));

    assertThat(open(new Flow("shop")).tryGrowTo(LARGEST)).isTrue();
  }

  @Test
  void servesActiveClientWhileOtherClientsStall() {
    for (int i = 0; i < 80; i++) {
      fill(new Flow("greedy" + i / 10));
    }

    assertThat(open(new Flow("shop")).tryGrowTo(LARGEST)).isTrue();
  }

  @Test
  void waitingResponseProceedsWhenEarlierResponsesAreRead() {
    Flow flow = new Flow("shop");
    List<Reservation> earlier = fill(flow);
    Reservation waiting = open(flow);
    CompletableFuture<Boolean> granted = new CompletableFuture<>();
    waiting.await(LARGEST, () -> granted.complete(true), null);
    assertThat(waiting.waitReason()).hasMessageContaining("shop has not read");

    earlier.forEach(reservation -> reservation.shrinkTo(0));

    timer.advance(Duration.ofSeconds(1));
    assertThat(granted).isDone();
    waiting.close();
    assertThat(budget.bytes()).isZero();
  }

  /** Regression test: stalled subscriptions kept their client's whole share forever. */
  @Test
  void resetsStalledCallsOfAStarvedClientOnly() {
    Reservation bystander = open(new Flow("other"));
    assertThat(bystander.tryGrowTo(LARGEST)).isTrue();
    for (int i = 0; i < 10; i++) {
      fill(new Flow("shop"));
    }
    CompletableFuture<Boolean> granted = new CompletableFuture<>();

    open(new Flow("shop")).await(LARGEST, () -> granted.complete(true), null);

    timer.advance(Duration.ofSeconds(6));
    assertThat(granted).isDone();
    assertThat(budget.problem()).startsWith("shop has stopped reading");
    assertThat(bystander.capacity()).isEqualTo(LARGEST);
  }

  /** Regression test: such a subscriber was reset after a short pause, and lost messages. */
  @Test
  void callsThatCannotResumeMayPauseWithoutBlockingOtherKindsOfCalls() {
    Flow flow = new Flow("shop");
    Reservation starved = fillWithoutResumption(flow);
    long held = budget.bytes();

    starved.await(LARGEST, () -> {}, null);
    timer.advance(Duration.ofSeconds(29));

    assertThat(budget.problem()).isNotNull();
    assertThat(starved.waitReason()).isNotNull();
    assertThat(budget.bytes()).isEqualTo(held);
    assertThat(open(flow).tryGrowTo(LARGEST)).isTrue();
  }

  /** Regression test: stalled subscribers silenced the healthy subscribers of their client. */
  @Test
  void callsThatCannotResumeAreResetOnlyWhileOthersStarve() {
    Reservation starved = fillWithoutResumption(new Flow("shop"));
    long held = budget.bytes();
    timer.advance(Duration.ofHours(1));
    assertThat(budget.bytes()).isEqualTo(held);

    starved.await(LARGEST, () -> {}, null);
    timer.advance(Duration.ofSeconds(2));

    assertThat(starved.capacity()).isEqualTo(LARGEST);
    assertThat(budget.bytes()).as("one call has made room").isEqualTo(held);
  }

  /** Returns the first call for which no memory is left. */
  private Reservation fillWithoutResumption(Flow flow) {
    Reservation last;
    do {
      last = open(flow);
      last.markNotResumable();
    } while (last.tryGrowTo(LARGEST));
    return last;
  }

  private Reservation open(Flow flow) {
    CompletableFuture<BrokerException> reset = new CompletableFuture<>();
    Reservation reservation = budget.open(flow, reset::complete);
    var _ = reset.thenRunAsync(reservation::close, timer);
    return reservation;
  }

  private List<Reservation> fill(Flow flow) {
    List<Reservation> held = new ArrayList<>();
    for (int size : new int[] {LARGEST, 100_000}) {
      for (Reservation next = open(flow); next.tryGrowTo(size); next = open(flow)) {
        held.add(next);
      }
    }
    return held;
  }
}

package org.raftbroker.server.transport;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.BrokerException;
import org.raftbroker.server.transport.ResponseBudget.Flow;
import org.raftbroker.server.transport.ResponseBudget.Reservation;

final class ResponseBudgetTest {
  private static final long MAX_BYTES = 54 << 20;
  private static final int LARGEST = 4 << 20;

  private final EventLoops loops = new EventLoops(1);
  private final ResponseBudget budget = new ResponseBudget(MAX_BYTES, loops);

  @AfterEach
  void stop() {
    loops.close(Duration.ofSeconds(5));
  }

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

    assertThat(granted).succeedsWithin(Duration.ofSeconds(20));
    waiting.close();
    assertThat(budget.bytes()).isZero();
  }

  /** Regression test: stalled subscriptions kept their client's whole share forever. */
  @Test
  @Tag("slow")
  void resetsStalledCallsOfAStarvedClientOnly() {
    Reservation bystander = open(new Flow("other"));
    assertThat(bystander.tryGrowTo(LARGEST)).isTrue();
    for (int i = 0; i < 10; i++) {
      fill(new Flow("shop"));
    }
    CompletableFuture<Boolean> granted = new CompletableFuture<>();

    open(new Flow("shop")).await(LARGEST, () -> granted.complete(true), null);

    assertThat(granted).succeedsWithin(Duration.ofSeconds(30));
    assertThat(budget.problem()).startsWith("shop has stopped reading");
    assertThat(bystander.capacity()).isEqualTo(LARGEST);
  }

  /** Regression test: a subscriber that cannot resume was reset, and lost messages. */
  @Test
  @Tag("slow")
  void reportsStalledExemptCallsWithoutResettingThemOrBlockingOthers() {
    Flow flow = new Flow("shop");
    Reservation last;
    do {
      last = open(flow);
      last.exemptFromReset();
    } while (last.tryGrowTo(LARGEST));
    long held = budget.bytes();

    last.await(LARGEST, () -> {}, null);

    Awaitility.await()
        .during(Duration.ofSeconds(1))
        .atMost(Duration.ofSeconds(30))
        .until(() -> budget.problem() != null);
    assertThat(last.waitReason()).isNotNull();
    assertThat(budget.bytes()).isEqualTo(held);
    assertThat(open(flow).tryGrowTo(LARGEST)).isTrue();
  }

  private Reservation open(Flow flow) {
    CompletableFuture<BrokerException> reset = new CompletableFuture<>();
    Reservation reservation = budget.open(flow, reset::complete);
    var unused = reset.thenRunAsync(reservation::close, loops.next());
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

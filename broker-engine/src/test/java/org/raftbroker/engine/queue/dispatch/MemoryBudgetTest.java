package org.raftbroker.engine.queue.dispatch;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

final class MemoryBudgetTest {
  private static final long HEAP = 28 << 20;

  /**
   * Regression test: each group had its own minimum, so many groups together used up the whole
   * budget.
   */
  @Test
  void tenantWithManyGroupsCannotExhaustBudget() {
    MemoryBudget budget = new MemoryBudget(HEAP, 64 << 10);
    List<MemoryBudget.Account> accounts =
        Stream.generate(() -> budget.open("acme")).limit(2_000).toList();

    for (MemoryBudget.Account account : accounts) {
      while (!account.isFull()) {
        account.add(100);
      }
    }

    assertThat(budget.open("other").limitBytes()).isGreaterThan(HEAP / 10);
  }
}

package org.raftbroker.cluster.leadership;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

final class LeadershipControllerTest {
  private final LeadershipController controller = new LeadershipController();

  @Test
  void backsOffAfterEachFailedTakeover() {
    List<Long> waits = new ArrayList<>();
    for (int attempt = 0; attempt < 4; attempt++) {
      waits.add(millisUntilRequest());
      controller.follow(false, true, 0, 0);
    }

    assertThat(waits).containsExactly(2_000L, 10_000L, 20_000L, 40_000L);
  }

  @Test
  void doesNotBackOffAfterASuccessfulTakeover() {
    Health healthy = new Health(100, 1, false, 0, true, false, false);
    millisUntilRequest();
    controller.follow(false, true, 0, 0);

    controller.lead(
        new ShardHealth("n1", healthy, 0, Map.of(), 3),
        false,
        LeadershipController.Transfer.FINISHED);

    assertThat(millisUntilRequest()).isEqualTo(2_000);
  }

  private long millisUntilRequest() {
    long millis = LeadershipController.PERIOD_MILLIS;
    while (!controller.follow(true, true, 0, 0)) {
      millis += LeadershipController.PERIOD_MILLIS;
    }
    return millis;
  }
}

package org.raftbroker.cluster.leadership;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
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

    millisUntilRequest();
    controller.follow(false, true, 0, 0);

    lead(Duration.ofSeconds(1));

    assertThat(millisUntilRequest()).isEqualTo(2_000);
  }

  @Test
  void forgetsFailuresAfterLeadingForALongTime() {
    millisUntilRequest();
    controller.follow(false, true, 0, 0);
    millisUntilRequest();

    lead(Duration.ofHours(1));

    assertThat(millisUntilRequest()).isEqualTo(2_000);
  }

  private void lead(Duration time) {
    var health =
        new ShardHealth("n1", new Health(0, 100, 1, false, 0, true, false, false), 0, Map.of(), 3);
    for (long millis = 0; millis < time.toMillis(); millis += LeadershipController.PERIOD_MILLIS) {
      controller.lead(health, false, LeadershipController.Transfer.FINISHED);
    }
  }

  private long millisUntilRequest() {
    long millis = LeadershipController.PERIOD_MILLIS;
    while (!controller.follow(true, true, 0, 0)) {
      millis += LeadershipController.PERIOD_MILLIS;
    }
    return millis;
  }
}

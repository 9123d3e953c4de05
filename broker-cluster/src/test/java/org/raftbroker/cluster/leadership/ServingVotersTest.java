package org.raftbroker.cluster.leadership;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

final class ServingVotersTest {
  private static final Health HEALTHY = new Health(0, 1_000, 100, false, 1, true, false, false);
  private static final long GRACE_PERIODS = 3_000 / LeadershipController.PERIOD_MILLIS;

  private final ServingVoters voters = new ServingVoters();

  @Test
  void silentVoterIsMissingAfterTheGracePeriod() {
    observe(GRACE_PERIODS - 1, Map.of());
    assertThat(voters.ids()).containsExactly("n1", "n2");

    observe(1, Map.of());

    assertThat(voters.ids()).containsExactly("n1");
  }

  @Test
  void recoveredVoterServesAgain() {
    observe(GRACE_PERIODS, Map.of());

    observe(1, Map.of("n2", HEALTHY));

    assertThat(voters.ids()).containsExactly("n1", "n2");
  }

  private void observe(long periods, Map<String, Health> followers) {
    for (long i = 0; i < periods; i++) {
      voters.observe(List.of("n1", "n2"), new ShardHealth("n1", HEALTHY, 0, followers, 2));
    }
  }
}

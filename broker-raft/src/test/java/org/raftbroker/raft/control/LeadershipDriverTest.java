package org.raftbroker.raft.control;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.Test;
import org.raftbroker.cluster.leadership.Health;
import org.raftbroker.cluster.leadership.LeadershipController;
import org.raftbroker.cluster.leadership.ShardHealth;
import org.raftbroker.cluster.replica.RaftMembership;

/** Tests a leader whose Raft group rejects every transfer to the preferred leader. */
class LeadershipDriverTest {
  private static final List<String> VOTERS = List.of("n1", "n2");
  private static final ShardHealth HEALTH =
      new ShardHealth("n1", health(false), 0, Map.of("n2", health(true)), 2);

  private List<String> learners = List.of();
  private long nanos;

  /** Regression test: a long copy to a new replica was reported as a failing transfer. */
  @Test
  void reportsAFailingTransferOnlyAfterTheLearnerHasJoined() throws TimeoutException {
    var driver =
        new LeadershipDriver(
            rejectingLeader(ControlledReplica.class),
            rejectingLeader(Voters.class),
            id -> completedFuture(id),
            () -> completedFuture(true),
            () -> false,
            Runnable::run,
            () -> nanos);

    learners = List.of("n3");
    checkForTwoMinutes(driver);

    learners = List.of();
    assertThatThrownBy(() -> checkForTwoMinutes(driver)).hasMessageContaining("keeps failing");
  }

  private void checkForTwoMinutes(LeadershipDriver driver) throws TimeoutException {
    for (long millis = 0; millis < 120_000; millis += LeadershipController.PERIOD_MILLIS) {
      nanos += TimeUnit.MILLISECONDS.toNanos(LeadershipController.PERIOD_MILLIS);
      driver.check();
    }
  }

  private <T> T rejectingLeader(Class<T> type) {
    return type.cast(
        Proxy.newProxyInstance(
            type.getClassLoader(),
            new Class<?>[] {type},
            (self, method, arguments) ->
                switch (method.getName()) {
                  case "number" -> 0;
                  case "isLeader", "signal" -> true;
                  case "voterIds" -> VOTERS;
                  case "sample" -> new ControlledReplica.Sample(HEALTH, false, false, 9);
                  case "describe" -> new RaftMembership("n1", VOTERS, false, learners, 9);
                  case "transferLeadership" ->
                      CompletableFuture.failedFuture(new IOException("rejected"));
                  default -> throw new UnsupportedOperationException(method.getName());
                }));
  }

  private static Health health(boolean wantsToLead) {
    return new Health(0, 1_000, 100, false, 1, true, wantsToLead, false);
  }
}

package org.raftbroker.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.cluster.clock.ClusterTime;
import org.raftbroker.proto.cluster.ReadClockRequest;

/**
 * Simulates the clocks of a whole cluster. A simultaneous jump of all clocks used to be adopted
 * immediately, which deleted messages and left future timestamps in the log. Every node's
 * timestamps are checked, so the results hold for any leader.
 */
final class ClockJumpTest {
  private static final long START = 1_800_000_000_000L;
  private static final long MONTH = Duration.ofDays(30).toMillis();

  @TempDir Path directory;
  private final Map<String, ClusterClock> nodes = new TreeMap<>();
  private List<String> ids = List.of();
  private long trueMillis = START;
  private long errorMillis;

  @ParameterizedTest
  @CsvSource({"1, 1", "1, -1", "3, 1", "3, -1"})
  void ignoresAndReportsATemporaryJumpAcrossRestarts(int size, int months) throws Exception {
    startCluster(size);

    errorMillis = months * MONTH;
    assertTime(trueMillis);
    run(Duration.ofSeconds(15));
    start("n0");
    run(Duration.ofMinutes(1));
    assertTime(trueMillis);
    startAll();
    run(Duration.ofMinutes(1));

    assertTime(trueMillis);
    assertThat(nodes.values())
        .allSatisfy(node -> {
          assertThat(node.problem()).contains("have jumped");
          assertThat(node.skewMillis()).isEqualTo(errorMillis);
          assertThat(node.wallTime().toEpochMilli()).isEqualTo(trueMillis + errorMillis);
        });
    errorMillis = 0;
    run(Duration.ofSeconds(1));
    assertConverged();
  }

  @ParameterizedTest
  @CsvSource({"1, 1", "1, -1", "3, 1", "3, -1"})
  void ignoresTemporaryClockJumpDuringFullClusterOutage(int size, int months) throws Exception {
    startCluster(size);

    errorMillis = months * MONTH;
    startAll();
    run(Duration.ofSeconds(15));

    assertThat(nodes.values())
        .allSatisfy(node -> {
          assertThat(node.millis()).isBetween(START, trueMillis);
          assertThatThrownBy(node::stampMillis).hasMessageContaining("confirming");
        });
    errorMillis = 0;
    run(Duration.ofSeconds(1));
    assertConverged();
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 3})
  void startsAfterAMonthOfDowntime(int size) throws Exception {
    startCluster(size);

    trueMillis += MONTH;
    startAll();
    run(ClusterTime.CONFIRMATION);

    assertConverged();
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 2, 3, 9})
  void adoptsPermanentForwardClockJump(int size) throws Exception {
    startCluster(size);

    errorMillis = MONTH;
    run(ClusterTime.HOLD);
    assertTime(trueMillis);
    run(Duration.ofSeconds(2));

    assertConverged();
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 3})
  void slewsClusterTimeAfterPermanentBackwardClockJump(int size) throws Exception {
    startCluster(size);

    errorMillis = -60_000;
    run(ClusterTime.HOLD.plusSeconds(101));
    assertTime(trueMillis - 10_000);
    run(Duration.ofMinutes(7));

    assertConverged();
  }

  @Test
  void nodeWithNewDiskAdoptsClusterTimeDuringClockJump() throws Exception {
    startCluster(3);
    errorMillis = MONTH;

    Files.delete(directory.resolve("n0"));
    start("n0");
    run(Duration.ofSeconds(1));

    assertTime(trueMillis);
  }

  @Test
  void ignoresCorruptSavedTimeFile() throws Exception {
    startCluster(1);
    byte[] saved = Files.readAllBytes(directory.resolve("n0"));
    saved[1] ^= 1;
    Files.write(directory.resolve("n0"), saved);

    startAll();
    run(Duration.ofSeconds(1));

    assertConverged();
  }

  @Test
  void followsAJumpThatAMajorityHasAcceptedButHoldsTheNext() throws Exception {
    startCluster(3);
    errorMillis = MONTH;
    run(Duration.ofSeconds(2));

    nodes.values().stream().limit(2).forEach(ClusterClock::acceptJump);
    run(Duration.ofSeconds(2));

    assertConverged();
    errorMillis = 2 * MONTH;
    run(Duration.ofMinutes(1));
    assertTime(trueMillis + MONTH);
  }

  /** Regression test: after a laptop slept, new messages got old timestamps and expired early. */
  @Test
  void developmentClusterFollowsAJumpImmediately() throws Exception {
    startCluster(3);
    nodes.values().forEach(ClusterClock::trustClocks);

    errorMillis = MONTH;
    run(Duration.ofSeconds(1));

    assertConverged();
  }

  private void startCluster(int size) throws Exception {
    ids = IntStream.range(0, size).mapToObj(n -> "n" + n).toList();
    startAll();
    run(Duration.ofSeconds(2));
  }

  private void startAll() throws IOException {
    for (String id : ids) {
      start(id);
    }
  }

  private void start(String id) throws IOException {
    long bootMillis = trueMillis;
    nodes.put(
        id,
        new ClusterClock(
            () -> Instant.ofEpochMilli(trueMillis + errorMillis),
            () -> TimeUnit.MILLISECONDS.toNanos(trueMillis - bootMillis),
            () -> ids.stream().filter(other -> !other.equals(id)).toList(),
            peer ->
                CompletableFuture.completedFuture(
                    Objects.requireNonNull(nodes.get(peer))
                        .reading(ReadClockRequest.getDefaultInstance())),
            () -> START,
            directory.resolve(id)));
  }

  private void run(Duration time) throws Exception {
    for (long second = 0; second < time.toSeconds(); second++) {
      trueMillis += 1_000;
      for (ClusterClock node : nodes.values()) {
        node.compareIfDue();
      }
    }
    for (ClusterClock node : nodes.values()) {
      node.save();
    }
  }

  private void assertTime(long millis) {
    assertThat(nodes.values())
        .allMatch(ClusterClock::isReady)
        .extracting(ClusterClock::stampMillis)
        .containsOnly(millis);
  }

  private void assertConverged() {
    assertTime(trueMillis + errorMillis);
    assertThat(nodes.values()).allSatisfy(node -> assertThat(node.problem()).isNull());
  }
}

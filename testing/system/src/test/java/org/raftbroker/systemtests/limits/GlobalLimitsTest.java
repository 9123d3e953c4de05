package org.raftbroker.systemtests.limits;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestReporter;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.Envoy;
import org.raftbroker.systemtests.support.SharedCluster;
import org.raftbroker.systemtests.support.SteadyPublisher;
import org.raftbroker.systemtests.support.TestLogs;

/**
 * Tests {@code deploy/envoy-global-limits} with two Envoys and a real rate limit service. A
 * client's limit is shared by both Envoys, and is not enforced while the service is down.
 */
@Tag("system")
@Isolated // timing-sensitive
@SharedCluster.Usual
@Tag("slow")
class GlobalLimitsTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(30);
  private static final Path NONE =
      Path.of("../..", "deploy", "helm", "envoy", "global-limits.yaml");
  private static final Path COMPONENT = Path.of("../..", "deploy", "envoy-global-limits");
  private static final int LIMIT = 100;
  private static final int SECONDS = 10;
  private static final String CLIENT = "127.0.0.2";

  @TempDir Path directory;

  @Test
  void globalLimitIsSharedByEnvoysAndFailsOpen(LocalCluster cluster, TestReporter reporter)
      throws IOException {
    Path program = Envoy.programOrSkip();
    RateLimitService.requireOrSkip();
    Path logs = TestLogs.directory("GlobalLimitsTest");
    String limits =
        Files.readString(COMPONENT.resolve("service.yaml"))
            .replace("requests_per_unit: 2000", "requests_per_unit: " + LIMIT);
    try (RateLimitService service =
        RateLimitService.start(limits, directory.resolve("service"), logs)) {
      Map<String, String> changes =
          Map.of(
              Files.readString(NONE),
              Files.readString(COMPONENT.resolve("global-limits.yaml"))
                  .replace("ratelimit:8081", service.address())
                  // Raise the timeout: on a busy machine, Envoy would time out and fail open.
                  .replace("timeout: 0.1s", "timeout: 10s"));
      try (Envoy one = start(program, cluster, changes, "one");
          Envoy two = start(program, cluster, changes, "two");
          NodeClient atOne = one.clientAt(CLIENT);
          NodeClient atTwo = two.clientAt(CLIENT)) {
        long begin = System.nanoTime();
        try (SteadyPublisher left = SteadyPublisher.start(atOne, "limits.global", 2 * LIMIT);
            SteadyPublisher right = SteadyPublisher.start(atTwo, "limits.global", 2 * LIMIT)) {
          awaitSeconds(SECONDS, left, right);
          double offered = secondsSince(begin);
          left.stop();
          right.stop();
          double responded = secondsSince(begin);

          assertThat(left.failures()).isEmpty();
          assertThat(right.failures()).isEmpty();
          double admitted = left.acknowledged().size() + right.acknowledged().size();
          reporter.publishEntry(
              "outcome",
              String.format(
                  "%d/s offered at two Envoys over %.1f s, limit %d/s: %.0f got through",
                  4 * LIMIT, offered, LIMIT, admitted));
          // Allow for partial first and last windows, because the service counts per clock second.
          assertThat(admitted).isBetween(LIMIT * (offered - 2), LIMIT * (responded + 2));
        }

        service.kill();

        try (SteadyPublisher alone = SteadyPublisher.start(atTwo, "limits.alone", 2 * LIMIT)) {
          awaitSeconds(2, alone);
          alone.stop();

          assertThat(alone.limited()).isZero();
          assertThat(alone.failures()).isEmpty();
          assertThat(alone.acknowledged()).hasSizeGreaterThan(2 * LIMIT);
        }
      }
    }
  }

  private Envoy start(
      Path program, LocalCluster cluster, Map<String, String> changes, String name) {
    return Envoy.start(
        program,
        Envoy.Place.IN_FRONT_OF_ALL,
        cluster,
        changes,
        directory.resolve(name),
        TestLogs.directory("GlobalLimitsTest").resolve(name + ".log"));
  }

  /** Waits until each publisher has sent the given number of seconds' worth of messages. */
  private static void awaitSeconds(int seconds, SteadyPublisher... publishers) {
    for (SteadyPublisher publisher : publishers) {
      Awaitility.await("publishes are offered")
          .atMost(TIMEOUT)
          .until(() -> publisher.offered() >= seconds * 2 * LIMIT);
    }
  }

  private static double secondsSince(long nanos) {
    return (System.nanoTime() - nanos) / 1e9;
  }
}

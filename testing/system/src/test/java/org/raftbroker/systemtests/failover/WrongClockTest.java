package org.raftbroker.systemtests.failover;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.admin.DescribeSubjectRequest;
import org.raftbroker.proto.admin.SubjectDescription;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.SharedCluster;

/**
 * Sets the leader's clock ten years ahead. Regression test: within seconds, every node deleted
 * messages that should have been retained for a week.
 */
@Tag("system")
@SharedCluster.Usual
@Tag("slow")
class WrongClockTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);
  private static final int WEEK_SECONDS = 7 * 24 * 60 * 60;

  @TempDir Path directory;
  private Path offset = Path.of("");
  private Path library = Path.of("");

  @BeforeEach
  void findLibrary() throws IOException {
    offset = directory.resolve("offset");
    List<Path> found = new ArrayList<>();
    try (DirectoryStream<Path> architectures = Files.newDirectoryStream(Path.of("/usr/lib"))) {
      architectures.forEach(each -> found.add(each.resolve("faketime/libfaketime.so.1")));
    }
    found.removeIf(path -> !Files.exists(path));
    Program.skipUnless(!found.isEmpty(), "libfaketime (install faketime)");
    library = found.get(0);
  }

  @Test
  void leaderClockTenYearsAheadDeletesNoMessages(LocalCluster cluster) throws IOException {
    assertThat(publish(cluster, "clock.before", "first", "key")).isEqualTo(1);
    cluster.awaitSpreadOver(cluster.size()); // so that the same node leads after a restart
    int wrong = cluster.leaderOf(describe(cluster, "clock.before").getShard());
    BrokerProcess node = cluster.node(wrong);
    restartWithClockOfItsOwn(cluster, wrong);
    Awaitility.await("the same node leads again")
        .atMost(TIMEOUT)
        .until(() -> cluster.leaderOf(describe(cluster, "clock.before").getShard()) == wrong);

    setClock("+3650d");
    Awaitility.await("the node knows that its clock is wrong")
        .atMost(TIMEOUT)
        .until(() -> node.httpStatus("/readyz") == HttpURLConnection.HTTP_UNAVAILABLE);

    assertThat(node.readiness())
        .contains("clock is")
        .contains("ahead of the clocks of other nodes");
    assertThat(node.httpBody("/metrics")).containsPattern("broker_clock_skew_seconds 3\\.15\\d+E8");
    // An entry with a wrong timestamp would also skew the timestamps of all later entries.
    for (int i = 0; i < 50; i++) {
      assertThat(publish(cluster, "clock.during." + i, "x", "")).isEqualTo(1);
    }
    assertThat(publish(cluster, "clock.before", "first", "key")).isEqualTo(1);
    assertThat(publish(cluster, "clock.before", "second", "")).isEqualTo(2);
    for (int n = 1; n <= cluster.size(); n++) {
      assertThat(fetch(cluster, n, "clock.before", 1)).isEqualTo("first");
      assertThat(fetch(cluster, n, "clock.before", 2)).isEqualTo("second");
    }
    for (int i = 0; i < 50; i++) {
      assertThat(describe(cluster, "clock.during." + i).getCreatedAtMillis())
          .isLessThan(System.currentTimeMillis() + TIMEOUT.toMillis());
    }

    setClock("+0");
    node.awaitReady(TIMEOUT);
  }

  private void restartWithClockOfItsOwn(LocalCluster cluster, int n) throws IOException {
    setClock("+0");
    BrokerProcess node = cluster.node(n);
    node.terminate();
    node.awaitEnd(TIMEOUT);
    node.environment()
        .putAll(
            Map.of(
                "LD_PRELOAD", library.toString(),
                "FAKETIME_TIMESTAMP_FILE", offset.toString(),
                "FAKETIME_CACHE_DURATION", "1",
                "FAKETIME_DONT_FAKE_MONOTONIC", "1",
                "FAKETIME_FORCE_MONOTONIC_FIX", "0", // otherwise waiting threads spin
                "NO_FAKE_STAT", "1"));
    cluster.restart(n);
  }

  private void setClock(String ahead) throws IOException {
    Path next = Files.writeString(directory.resolve("next"), ahead);
    Files.move(next, offset, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
  }

  @AfterEach
  void restoreTheClock(LocalCluster cluster) {
    for (int n = 1; n <= cluster.size(); n++) {
      if (!cluster.node(n).environment().isEmpty()) {
        cluster.node(n).environment().clear();
        cluster.node(n).kill();
      }
    }
  }

  private static long publish(LocalCluster cluster, String subject, String body, String key) {
    PublishRequest request =
        PublishRequest.newBuilder()
            .setSubject(subject)
            .setBody(ByteString.copyFromUtf8(body))
            .setExpirationSeconds(WEEK_SECONDS)
            .setIdempotencyKey(key)
            .build();
    return cluster.client(1).broker(TIMEOUT).publish(request).getId();
  }

  private static String fetch(LocalCluster cluster, int n, String subject, long id) {
    FetchRequest request = FetchRequest.newBuilder().setSubject(subject).setId(id).build();
    return cluster.client(n).broker(TIMEOUT).fetch(request).getBody().toStringUtf8();
  }

  private static SubjectDescription describe(LocalCluster cluster, String subject) {
    return cluster
        .client(1)
        .admin(TIMEOUT)
        .describeSubject(DescribeSubjectRequest.newBuilder().setSubject(subject).build());
  }
}

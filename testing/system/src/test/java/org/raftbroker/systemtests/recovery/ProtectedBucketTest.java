package org.raftbroker.systemtests.recovery;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.systemtests.Command;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.ServerProgram;
import org.raftbroker.systemtests.support.OwnCluster;
import org.raftbroker.systemtests.support.Program;

/** Tests backups to buckets that are immutable, restricted, throttled or have lifecycle rules. */
@Tag("system")
@Tag("slow")
@Timeout(value = 8, unit = TimeUnit.MINUTES)
class ProtectedBucketTest {
  private static SeaweedFs s3;

  @RegisterExtension final OwnCluster clusters = new OwnCluster();
  @TempDir Path directory;

  private final String target = "s3://" + SeaweedFs.BUCKET + "/test-" + UUID.randomUUID();
  private BucketProxy bucket;
  private LocalCluster cluster;

  @BeforeAll
  static void startS3(@TempDir Path data) throws IOException {
    Program.requireOrSkip("testing/install-tools", "weed");
    s3 = new SeaweedFs(data);
    s3.awaitReady();
  }

  @AfterAll
  static void stopS3() {
    if (s3 != null) {
      s3.close();
    }
  }

  @BeforeEach
  void start() throws IOException {
    bucket = new BucketProxy(s3.port());
    cluster = clusters.start(new ClusterSpec(1, 2, ""), directory);
    cluster.client(1).publish("orders", "paid");
  }

  @AfterEach
  void stop() {
    bucket.close();
  }

  /** Regression test: uploads had no checksum, which Object Lock requires. */
  @Test
  void uploadsCarryAChecksum() {
    bucket.denies =
        request -> request.is("PUT", "/") && !request.headers().containsKey("x-amz-checksum-crc32");

    assertThat(backup("create")).contains("were sent");
  }

  /** Both shards record the same recovery, so the restore also repeats an upload. */
  @Test
  void backsUpAndRestoresWithoutDeletingOrOverwriting() {
    bucket.denies =
        request ->
            request.is("DELETE", "/")
                || (request.is("PUT", "/") && !request.headers().containsKey("If-None-Match"));

    backup("create");
    assertThatThrownBy(() -> backup("create --keep 1ms"))
        .hasMessageContainingAll("were sent", "DeleteObject " + target + "/", "policy");
    assertThat(backup("verify").lines()).hasSize(2).allMatch(line -> line.endsWith(" ok"));

    assertRestores(false);
    assertThat(bucket.stored).anyMatch(path -> path.contains("/recoveries/"));
  }

  @Test
  void anotherRolePrunesWhatTheWriterCannotDelete() {
    bucket.denies = request -> request.is("DELETE", "/");
    backup("create");
    backup("create");

    bucket.denies = request -> request.is("PUT", "/");

    assertThat(backup("prune --keep 1ms")).contains("deleted backup");
    assertThat(backup("verify").lines()).singleElement().asString().endsWith(" ok");
    assertRestores(true);
  }

  /** Regression test: the third 503 response ended the backup. */
  @Test
  void waitsWhileThrottled() {
    AtomicInteger attempts = new AtomicInteger();
    bucket.throttles = request -> request.is("PUT", "/files/") && attempts.incrementAndGet() <= 5;

    assertThat(backup("create")).contains("were sent");
  }

  /** Regression test: with --keep, a failed backup deleted the parts that it had uploaded. */
  @Test
  void resumesFailedBackup() {
    backup("create");
    cluster.client(1).publish("orders", "shipped");
    bucket.denies = request -> request.is("PUT", "/backups/2");
    assertThatThrownBy(() -> backup("create --keep 7d")).hasMessageContaining("AccessDenied");

    bucket.denies = request -> false;
    Set<String> uploaded = Set.copyOf(bucket.stored);
    bucket.stored.clear();
    backup("create --keep 7d");

    assertThat(bucket.stored).doesNotContainAnyElementsOf(uploaded);
    assertThat(backup("verify").lines()).hasSize(2);
  }

  /** Regression test: new backups shared unreadable parts, and the dry run succeeded. */
  @Test
  void neverReliesOnArchivedObjects() {
    backup("create");
    cluster.configure(1, "restore: {from: '%s'}\n".formatted(target));
    for (String folder : List.of("/logs/", "/files/")) {
      bucket.stored.stream().filter(path -> path.contains(folder)).forEach(bucket.archived::add);
      assertThatThrownBy(this::dryRun)
          .hasMessageContainingAll("GetObject " + target + folder, "lifecycle");
    }

    backup("create");

    assertRestores(false);
  }

  @Test
  void verifiesConcurrently() {
    backup("create");
    Set<String> requested = ConcurrentHashMap.newKeySet();
    bucket.throttles =
        request ->
            request.is("GET", "/files/") && (requested.add(request.path()) || requested.size() < 4);

    assertThat(backup("verify")).endsWith(" ok\n");
  }

  private void assertRestores(boolean isDrill) {
    BrokerProcess node = cluster.node(1);
    node.kill();
    DirectoryTree.delete(node.place().dataDirectory());
    node.environment().putAll(SeaweedFs.environment(bucket.port()));
    cluster.configure(1, "restore: {from: '%s', drill: %s}\n".formatted(target, isDrill));
    cluster.restart(1);
    assertThat(ctl("fetch orders 1")).isEqualTo("paid\n");
  }

  private void dryRun() {
    run(
        List.of(
            "BROKER_NODE_DATADIR=" + directory.resolve("empty"),
            ServerProgram.launcher().toString(),
            "--config=" + cluster.node(1).configFile(),
            "--dry-run"));
  }

  private String backup(String words) {
    return ctl("backup " + words + " " + target);
  }

  private String ctl(String words) {
    String command =
        "../../bin/brokerctl --timeout=1m --server=127.0.0.1:%s %s"
            .formatted(cluster.node(1).place().grpcPort(), words);
    return run(List.of(command.split(" ", -1)));
  }

  private String run(List<String> command) {
    return Command.run(
        Stream.concat(SeaweedFs.commandPrefix(bucket.port()).stream(), command.stream()).toList());
  }
}

package org.raftbroker.systemtests.recovery;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.systemtests.Command;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.DirectoryTree;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodePlace;
import org.raftbroker.systemtests.cluster.ServerProgram;
import org.raftbroker.systemtests.support.OwnCluster;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Shell;
import org.raftbroker.systemtests.support.SteadyPublisher;

/** Tests backup and disaster recovery, with real nodes, the real brokerctl and a real S3 server. */
@Tag("system")
@Tag("slow")
@Timeout(value = 8, unit = TimeUnit.MINUTES)
class BackupTest {
  private static final Duration TIMEOUT = LocalCluster.START_TIMEOUT;
  private static final List<String> SUBJECTS = List.of("load.a", "load.b", "load.c", "load.d");

  @RegisterExtension final OwnCluster clusters = new OwnCluster();
  @TempDir Path directory;

  private List<String> commandPrefix = List.of();

  @Test
  void restoresOnlineBackupOnNewNodesAfterAllDisksAreLost() {
    LocalCluster old = clusters.start(ClusterSpec.DEFAULT, directory.resolve("old"));
    String backups = directory.resolve("backups").toString();
    ctl(old, "groups create jobs --subjects jobs.>");
    ctl(old, "retention set jobs.> --max-messages 100");
    IntStream.rangeClosed(1, 3).forEach(i -> old.client(1).publish("jobs.a", "job" + i));
    assertThat(ctl(old, "consume jobs --count 1 -q")).contains("job1");
    long keyed = publishWithKey(old);
    List<SteadyPublisher> load =
        SUBJECTS.stream()
            .map(subject -> SteadyPublisher.start(old.client(2), subject, 20))
            .toList();
    ctl(old, "backup create " + backups);
    List<Map<Long, String>> before =
        load.stream().map(one -> Map.copyOf(one.acknowledged())).toList();

    ctl(old, "backup create " + backups + " --keep 1s");
    long lostId = old.client(1).publish("created.later", "lost");
    load.forEach(SteadyPublisher::stop);
    assertThat(ctl(old, "backup verify " + backups).lines())
        .singleElement()
        .asString()
        .endsWith(" ok");
    assertThat(old.node(3).httpBody("/metrics"))
        .containsPattern("broker_backup_timestamp_seconds 1\\.");
    old.killAll();
    LocalCluster restored = restore("restore: {from: " + backups + "}\n");

    for (int i = 0; i < SUBJECTS.size(); i++) {
      String subject = SUBJECTS.get(i);
      assertThat(load.get(i).failures()).isEmpty();
      assertThat(before.get(i))
          .isNotEmpty()
          .allSatisfy((id, body) -> assertThat(fetch(restored, subject, id)).isEqualTo(body));
      assertThat(restored.client(1).publish(subject, "new")).isGreaterThan(load.get(i).offered());
    }
    assertThat(restored.client(3).publish("created.later", "new")).isGreaterThan(lostId);
    assertThat(publishWithKey(restored)).isEqualTo(keyed);
    assertThat(ctl(restored, "verify load.a")).contains("verified");
    assertThat(ctl(restored, "retention list")).contains("jobs.>");
    restored.client(1).publish("jobs.a", "job4");

    assertThat(ctl(restored, "backup create " + backups)).contains("were sent");

    // A restored cluster no longer needs the backup to restart or to replace a disk.
    DirectoryTree.delete(Path.of(backups));
    restored.killAll();
    restored.restoreAllNodes();
    restored.replaceDisk(2);
    assertThat(ctl(restored, "groups describe jobs")).contains("paused: yes", "backlog: 3");
    ctl(restored, "groups resume jobs");
    assertThat(ctl(restored, "consume jobs --count 3 -q").lines())
        .containsExactly("jobs.a\tjob2", "jobs.a\tjob3", "jobs.a\tjob4");
  }

  @Test
  void pointInTimeRestoreFromS3UndoesAPurge() throws IOException {
    Program.requireOrSkip("testing/install-tools", "weed");
    try (SeaweedFs s3 = new SeaweedFs(directory.resolve("s3"))) {
      LocalCluster old = clusters.start(ClusterSpec.DEFAULT, directory.resolve("old"));
      s3.awaitReady();
      commandPrefix = s3.commandPrefix();
      String backups = "s3://" + SeaweedFs.BUCKET + "/broker";
      ctl(old, "groups create jobs --subjects jobs");
      old.client(1).publish("jobs", "first");
      Path output = directory.resolve("follow.log");
      Instant beforePurge;
      try (Program follower =
          Program.start(
              output, command(old, "backup create --follow " + backups).toArray(String[]::new))) {
        Awaitility.await()
            .atMost(TIMEOUT)
            .until(() -> Files.readString(output).contains("were sent"));
        old.node(2).kill(); // the log backup fails over to another replica
        ctl(old, "publish jobs second");
        assertThat(ctl(old, "consume jobs --count 1 -q")).contains("first");
        beforePurge = Instant.now();
        ctl(old, "subjects purge jobs --yes");
        Instant purged = Instant.now();
        Awaitility.await()
            .atMost(TIMEOUT)
            .until(() -> latestPointInTime(old, backups).isAfter(purged));
        follower.requireRunning();
      }
      assertThat(ctl(old, "backup verify " + backups)).endsWith(" ok\n");
      old.killAll();

      LocalCluster restored =
          restore("restore: {from: '%s', until: '%s'}\n".formatted(backups, beforePurge));

      assertThat(fetch(restored, "jobs", 1)).isEqualTo("first");
      ctl(restored, "groups resume jobs");
      assertThat(ctl(restored, "consume jobs --count 1 -q")).isEqualTo("jobs\tsecond\n");
    }
  }

  @Test
  void continuousBackupSpansSplitsAndRestoresEveryLayout() throws IOException {
    LocalCluster old = clusters.start(new ClusterSpec(1, 1, ""), directory.resolve("old"));
    String followed = directory.resolve("followed").toString();
    String later = directory.resolve("later").toString();
    Path output = directory.resolve("follow.log");
    Instant beforeSplits;
    try (Program follower =
        Program.start(
            output, command(old, "backup create --follow " + followed).toArray(String[]::new))) {
      Awaitility.await()
          .atMost(TIMEOUT)
          .until(() -> Files.readString(output).contains("were sent"));
      SUBJECTS.forEach(subject -> old.client(1).publish(subject, "of 1"));
      beforeSplits = Instant.now();
      for (int shards : List.of(2, 4)) {
        assertThat(ctl(old, "cluster split --to " + shards))
            .contains("the cluster has " + shards + " shards");
        SUBJECTS.forEach(subject -> old.client(1).publish(subject, "of " + shards));
      }
      Instant end = Instant.now();
      Awaitility.await().atMost(TIMEOUT).until(() -> latestPointInTime(old, followed).isAfter(end));
      follower.requireRunning();
    }
    ctl(old, "backup create " + later);
    old.killAll();

    assertThat(Files.readAllLines(output)).as("one backup, and no warning").hasSize(1);
    assertRestores("{from: '%s', until: '%s'}".formatted(followed, beforeSplits), List.of(1));
    assertRestores("{from: '%s'}".formatted(followed), List.of(1, 2, 4));
    assertRestores("{from: '%s'}".formatted(later), List.of(1, 2, 4));

    // Regression test: a forced recovery had no source for shards that were split off after the
    // checkpoints.
    old.configure(1, "restore: {from: '%s'}\n".formatted(followed));
    assertThat(forceNewCluster(old)).contains("shard 3\n  source: backup");
    old.restart(1);
    assertMessages(old, List.of(1, 2, 4));
  }

  @Test
  void restoresPreviousReleaseBackupWithInt32Ids() throws IOException, InterruptedException {
    Path bin = Path.of(Shell.run("testing/previous-release"), "bin");
    Path backups = directory.resolve("backups");
    LocalCluster old =
        clusters.startBuild(
            bin.resolve("broker-server"), new ClusterSpec(1, 1, ""), directory.resolve("old"));
    old.client(1).publish("orders", "kept");
    List<String> backUp = command(old, "backup create " + backups);
    backUp.set(0, bin.resolve("brokerctl").toString());
    Command.run(backUp);
    old.killAll();

    LocalCluster restored =
        clusters.start(
            new ClusterSpec(1, 1, "restore: {from: " + backups + "}\n"), directory.resolve("new"));

    assertThat(fetch(restored, "orders", 1)).isEqualTo("kept");
    assertThat(restored.client(1).publish("orders", "new")).isEqualTo(100_000_002);
    assertThat(fetch(restored, "orders", 100_000_002)).isEqualTo("new");
  }

  @Test
  void restoreSkipsTheIdsOfAnEarlierForcedRecovery() throws IOException {
    LocalCluster cluster = clusters.start(new ClusterSpec(1, 1, ""), directory.resolve("old"));
    Path backups = directory.resolve("backups");
    ctl(cluster, "backup create " + backups);
    cluster.client(1).publish("orders", "makes the replica newer than the backup");
    cluster.killAll();
    Files.writeString(
        cluster.node(1).configFile(),
        "restore: {from: " + backups + ", skipIds: 500000000}\n",
        StandardOpenOption.APPEND);
    assertThat(forceNewCluster(cluster)).contains("the replica on n1");
    cluster.restart(1);
    long usedId = cluster.client(1).publish("orders", "lost");
    cluster.killAll();

    LocalCluster restored =
        clusters.start(
            new ClusterSpec(1, 1, "restore: {from: " + backups + "}\n"), directory.resolve("new"));

    assertThat(restored.client(1).publish("orders", "new")).isGreaterThan(usedId);
  }

  private static String forceNewCluster(LocalCluster cluster) {
    return Command.run(
        List.of(
            ServerProgram.launcher().toString(),
            "--config=" + cluster.node(1).configFile(),
            "--force-new-cluster",
            "--yes"));
  }

  /**
   * Restores a cluster that went through the given shard counts, with one message per subject
   * published at each count.
   */
  private void assertRestores(String section, List<Integer> counts) throws IOException {
    LocalCluster restored =
        clusters.start(
            new ClusterSpec(1, 1, "restore: " + section + "\n"),
            Files.createTempDirectory(directory, "new"));
    assertMessages(restored, counts);
    restored.killAll();
  }

  private static void assertMessages(LocalCluster restored, List<Integer> counts) {
    assertThat(restored.describeCluster(1).getShardsCount()).isEqualTo(counts.getLast());
    for (String subject : SUBJECTS) {
      for (int i = 0; i < counts.size(); i++) {
        assertThat(fetch(restored, subject, i + 1)).isEqualTo("of " + counts.get(i));
      }
    }
  }

  @Test
  void rejectsCorruptBackupUntilRepaired() throws IOException {
    LocalCluster cluster = clusters.start(new ClusterSpec(1, 1, ""), directory.resolve("one"));
    Path backups = directory.resolve("backups");
    cluster.client(1).publish("orders", "kept");
    ctl(cluster, "backup create " + backups);
    Path file;
    try (Stream<Path> files = Files.list(backups.resolve("files"))) {
      file = files.max(Comparator.comparingLong(each -> each.toFile().length())).orElseThrow();
    }
    byte[] written = Files.readAllBytes(file);
    byte[] flipped = written.clone();
    flipped[flipped.length / 2] ^= 1;
    BrokerProcess node = cluster.node(1);
    node.environment().put("BROKER_RESTORE_FROM", backups.toString());

    Files.write(file, flipped);
    requireRejection(cluster, backups, file.getFileName() + " in " + backups + " is corrupt");
    Files.delete(file);
    requireRejection(cluster, backups, file.getFileName() + " is missing");
    Files.write(file, written);

    cluster.awaitAllReplicas();
    assertThat(fetch(cluster, "orders", 1)).isEqualTo("kept");
  }

  private void requireRejection(LocalCluster cluster, Path backups, String why) {
    assertThatThrownBy(() -> ctl(cluster, "backup verify " + backups))
        .hasMessageContainingAll("exited with code 1", why);
    BrokerProcess node = cluster.node(1);
    node.kill();
    DirectoryTree.delete(node.place().dataDirectory());
    node.start();
    Awaitility.await()
        .atMost(TIMEOUT)
        .untilAsserted(() -> assertThat(node.readiness()).contains(why));
  }

  @Test
  void survivorBootstrapsANewClusterThatRejectsTheOldDisks() {
    LocalCluster cluster = clusters.start(new ClusterSpec(3, 2, ""), directory);
    ctl(cluster, "cluster split");
    for (String subject : SUBJECTS) {
      cluster.client(1).publish(subject, "kept");
      assertThat(fetch(cluster, subject, 1)).isEqualTo("kept"); // waits for node 1 to apply it
    }
    cluster.node(1).kill();
    long lostId = Long.parseLong(ctl(cluster, "publish load.a lost").strip());
    cluster.killAll();

    String reported = forceNewCluster(cluster);
    cluster.restart(1);

    assertThat(reported)
        .contains(
            "shard 2\n  source: the replica on n1\n  recovery point: 20", "not responding: n2, n3");
    SUBJECTS.forEach(subject -> assertThat(fetch(cluster, subject, 1)).isEqualTo("kept"));
    long newId = cluster.client(1).publish("load.a", "new");
    assertThat(newId).isGreaterThan(lostId);

    cluster.node(2).start();
    Awaitility.await()
        .atMost(TIMEOUT)
        .until(() -> cluster.node(2).log().contains("request rejected by a member"));
    cluster.replaceDisk(2);
    cluster.replaceDisk(3);
    cluster.awaitSpreadOver(3);
    cluster.node(1).kill();
    assertThat(ctl(cluster, "fetch load.a " + newId)).isEqualTo("new\n");
  }

  /** Restores into a new cluster with different member names and addresses. */
  private LocalCluster restore(String settings) {
    return clusters.start(
        ClusterSpec.DEFAULT.withSettings(settings),
        directory.resolve("new"),
        place ->
            new NodePlace(
                "restored-" + place.id(),
                place.host(),
                place.clientHost(),
                place.grpcPort(),
                place.raftPort(),
                place.httpPort(),
                place.gossipPort(),
                place.dataDirectory(),
                commandPrefix));
  }

  private Instant latestPointInTime(LocalCluster cluster, String backups) {
    return Instant.parse(
        ctl(cluster, "backup list --output json " + backups)
            .replaceFirst("(?s).*\"until\":\"([^\"]+)\".*", "$1"));
  }

  private static long publishWithKey(LocalCluster cluster) {
    PublishRequest request =
        PublishRequest.newBuilder()
            .setSubject("keyed")
            .setBody(ByteString.copyFromUtf8("once"))
            .setIdempotencyKey("key")
            .build();
    return cluster.client(1).broker(TIMEOUT).publish(request).getId();
  }

  private static String fetch(LocalCluster cluster, String subject, long id) {
    FetchRequest request = FetchRequest.newBuilder().setSubject(subject).setId(id).build();
    return cluster.client(1).broker(TIMEOUT).fetch(request).getBody().toStringUtf8();
  }

  private String ctl(LocalCluster cluster, String words) {
    return Command.run(command(cluster, words));
  }

  private List<String> command(LocalCluster cluster, String words) {
    List<String> command = new ArrayList<>(commandPrefix);
    command.addAll(List.of("../../bin/brokerctl", "--timeout=1m"));
    // List the last node first, because the tests stop the other nodes.
    for (int n = cluster.size(); n >= 1; n--) {
      command.add("--server=127.0.0.1:" + cluster.node(n).place().grpcPort());
    }
    command.addAll(List.of(words.split(" ", -1)));
    return command;
  }
}

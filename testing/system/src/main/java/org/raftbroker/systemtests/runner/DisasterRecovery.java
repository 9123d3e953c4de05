package org.raftbroker.systemtests.runner;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.raftbroker.client.Groups;
import org.raftbroker.client.ReceivedMessage;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.ListRetentionRequest;
import org.raftbroker.proto.admin.RetentionPolicy;
import org.raftbroker.systemtests.Command;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.cluster.ServerProgram;
import org.raftbroker.systemtests.original.BrokerGrpc;
import org.raftbroker.systemtests.original.FetchRequest;
import org.raftbroker.systemtests.original.PublishRequest;

/**
 * Causes a disaster, and recovers with the commands of docs/operations/disaster-recovery.md.
 * Afterwards, a client of the original int32 API must publish and fetch, a worker must resume, and
 * no ID may be reused.
 */
final class DisasterRecovery {
  private static final String GROUP = "recovered";
  private static final String LATE_GROUP = "late";
  private static final String IDLE_GROUP = "idle";
  private static final List<String> IDLE = subjects("recovered.idle.");
  private static final List<String> JOBS = subjects("recovered.jobs.");
  private static final List<String> EVENTS = subjects("recovered.events.");

  private final Testbed testbed;
  private final Random random;
  private final Report report;
  private final LocalCluster cluster;
  private final String backups;
  private final boolean hasDatabases;
  private final Map<FetchRequest, String> published = new LinkedHashMap<>();
  private final Set<FetchRequest> mustSurvive = new HashSet<>();
  private int clientNode = 1;

  DisasterRecovery(Testbed testbed, Random random) {
    this.testbed = testbed;
    this.random = random;
    this.report = testbed.report;
    this.cluster = testbed.cluster();
    this.backups = testbed.directory.resolve("disaster-backups").toString();
    this.hasDatabases = testbed.plan.storage == Plan.Storage.DATABASES;
  }

  private static List<String> subjects(String prefix) {
    return IntStream.range(0, 6).mapToObj(i -> prefix + i).toList();
  }

  void run() throws IOException, InterruptedException {
    Disaster disaster = draw(testbed.plan.disasters);
    for (int nodes = draw(testbed.plan.disasterNodes); cluster.size() < nodes; ) {
      testbed.brokers().add();
    }
    cluster.awaitSpreadOver(cluster.size());
    createState();
    report.print("disaster %s on %s nodes".formatted(disaster, cluster.size()));
    switch (disaster) {
      case QUORUM_LOST -> loseQuorum();
      case DISKS_LOST -> loseDisks();
      case MISTAKEN_PURGE -> purge();
    }
    verifyGroup();
    resumeRetention(disaster);
    mustSurvive.addAll(publishEvents("after the recovery"));
    awaitEvicted();
    verifyMessages();
    testbed.brokerctl().run("backup", "create", backups);
    testbed.brokerctl().awaitHealthy();
    report.print("recovered from " + disaster);
  }

  private <T> T draw(List<T> choices) {
    return choices.get(random.nextInt(choices.size()));
  }

  /** Creates a settled job, a dead letter and a pending job in each job subject. */
  private void createState() throws IOException, InterruptedException {
    testbed
        .client()
        .groups()
        .create(GROUP, GroupSettings.newBuilder().addSubjects("recovered.jobs.>").build())
        .join();
    testbed
        .client()
        .retention()
        .set(
            RetentionPolicy.newBuilder()
                .setSubjects("recovered.jobs.>")
                .setRemoveSettled(true)
                .build())
        .join();
    JOBS.forEach(subject -> publish(subject, "settled"));
    work("settled", ReceivedMessage::ack);
    JOBS.forEach(subject -> publish(subject, "poison"));
    work("poison", job -> job.deadLetter("failed"));
    JOBS.forEach(subject -> publish(subject, "waiting"));
    EVENTS.forEach(subject -> mustSurvive.add(publish(subject, "before the disaster")));
    IDLE.forEach(subject -> publish(subject, "before its group"));
    testbed
        .brokerctl()
        .run("groups", "create", IDLE_GROUP, "--subjects=recovered.idle.>", "--from=now");
    awaitEvicted();
  }

  /** Waits until the events are archived and, with a short local retention, evicted. */
  private void awaitEvicted() {
    if (hasDatabases) {
      testbed.brokers().awaitArchived();
      if (testbed.brokers().evictsMessages()) {
        testbed.awaitEvicted("recovered.events.");
      }
    }
  }

  /** Destroys two of a shard's three replicas. The survivor lacks the latest messages. */
  private void loseQuorum() throws IOException, InterruptedException {
    testbed.brokerctl().run("backup", "create", backups);
    List<Integer> holders = testbed.brokers().holdersOf(random.nextInt(cluster.shardsNow()));
    int survivor = holders.get(0);
    Layout layout = new Layout(cluster.shards(), cluster.shardsNow());
    List<Boolean> isUnaffected =
        IntStream.range(0, layout.count())
            .mapToObj(shard -> Collections.disjoint(testbed.brokers().holdersOf(shard), holders))
            .toList();
    cluster.node(survivor).terminate();
    cluster.node(survivor).awaitEnd(Wait.WAIT_LIMIT);
    clientNode = survivor == 1 ? 2 : 1;
    publishEvents("not on the survivor").stream()
        .filter(key -> isUnaffected.get(layout.shardOf(new Subject(key.getSubject()))))
        .forEach(mustSurvive::add);
    testbed
        .client()
        .groups()
        .create(LATE_GROUP, GroupSettings.newBuilder().addSubjects("recovered.unused").build())
        .join();
    if (hasDatabases) {
      testbed.brokers().awaitArchived();
      testbed.databases().awaitMetadataSnapshots();
    }
    List<Integer> lost = holders.subList(1, holders.size());
    lost.forEach(testbed.brokers()::killAndErase);

    List<Integer> survivors =
        testbed.brokers().all().stream().filter(n -> !lost.contains(n)).toList();
    cluster.node(survivor).start();
    Wait.until("the survivor responds", () -> !cluster.replicas(survivor).isEmpty());
    if (isUnaffected.contains(true)) {
      // The other shard must stay available, except on a restarted node, which needs shard 0 to
      // load the cluster map.
      survivors.stream()
          .filter(n -> n != survivor || isUnaffected.get(0))
          .forEach(n ->
              Wait.until(
                  "n" + n + " is ready, and reports the lost shard",
                  () -> cluster.node(n).readiness().matches("(?s).*\"ready\":true.*leader.*")));
    }
    report.print(brokerServer(survivors.getLast(), "--force-new-cluster", "--yes"));
    for (int n : survivors) {
      cluster.node(n).kill();
      cluster.node(n).start();
    }
    survivors.forEach(n -> cluster.node(n).awaitReady(Wait.WAIT_LIMIT));
    awaitRecovered();
    if (isUnaffected.contains(true)) {
      testbed.brokerctl().run("groups", "describe", LATE_GROUP); // kept by the surviving shard
    }
  }

  /**
   * Destroys all disks and recovers, twice. Embedded storage restores the same backup both times.
   * The database tier recovers from the databases, except that the first recovery uses a backup if
   * the plan has that operation.
   */
  private void loseDisks() throws IOException, InterruptedException {
    boolean hasBackup = !hasDatabases || testbed.plan.operations.contains(Operation.BACKUP);
    if (hasBackup) {
      testbed.brokerctl().run("backup", "create", backups);
    }
    for (int i = 1; i <= 2; i++) {
      boolean fromDatabases = hasDatabases && (i == 2 || !hasBackup);
      if (fromDatabases) {
        testbed.databases().awaitMetadataSnapshots();
      }
      publishEvents("before loss " + i);
      restore(
          hasBackup
              ? "{from: '%s', fromDatabases: %s}"
                  .formatted(backups, fromDatabases ? "auto" : "false")
              : "{fromDatabases: true}");
    }
  }

  private void purge() throws IOException, InterruptedException {
    Path output = testbed.logs().resolve("backup.log");
    Process follower = testbed.brokerctl().start(output, "backup", "create", "--follow", backups);
    testbed.<AutoCloseable>own(follower::destroyForcibly);
    Wait.until("the backup exists", () -> Files.readString(output).contains("were sent"));
    mustSurvive.addAll(publishEvents("only in the backup's log"));
    awaitEvicted();
    Instant beforePurge = Instant.now();
    testbed.brokerctl().run("subjects", "purge", EVENTS.get(0), "--yes");
    publishEvents("after the purge");
    long purgedMillis = System.currentTimeMillis();
    awaitEvicted();
    Wait.until("the backup has the purge", () -> backupMillis() > purgedMillis);
    follower.destroyForcibly().waitFor();
    restore("{from: '%s', until: '%s'}".formatted(backups, beforePurge));
  }

  /** Returns the latest time that the backup can restore. */
  private long backupMillis() throws IOException, InterruptedException {
    String list = testbed.brokerctl().run("backup", "list", "--output=json", backups);
    return Instant.parse(list.replaceFirst("(?s).*\"until\":\"([^\"]+)\".*", "$1")).toEpochMilli();
  }

  private void restore(String settings) {
    testbed.brokers().all().forEach(testbed.brokers()::killAndErase);
    testbed.brokers().installCurrentBuild();
    testbed.brokers().configureAll("restore: " + settings);
    report.print(brokerServer(1, "--dry-run"));
    awaitRecovered();
  }

  private void awaitRecovered() {
    cluster.restoreAllNodes();
    cluster.awaitSpreadOver(cluster.size());
    testbed.nodeClients().forEach(NodeClient::reconnectNow);
    testbed.awaitSidecars();
    report.print("the recovered cluster is ready");
    testbed.workloads(OriginalClientWorkload.class).forEach(client -> client.fetchAll(report));
  }

  private String brokerServer(int n, String... options) {
    return Command.run(
        Stream.concat(
                Stream.of(
                    ServerProgram.launcher().toString(),
                    "--config=" + cluster.node(n).configFile()),
                Stream.of(options))
            .toList());
  }

  private void verifyGroup() throws InterruptedException {
    JOBS.forEach(subject -> publish(subject, "new"));
    Groups groups = testbed.client().groups();
    GroupDescription group = groups.describe(GROUP).join();
    report.require(
        group.getBacklog() == 2L * JOBS.size() && group.getDeadLetters() == JOBS.size(),
        "the recovered group has wrong counts: " + group);
    report.require(
        groups.describe(IDLE_GROUP).join().getBacklog() == 0,
        "a recovered group counts messages from before its start");
    for (String subject : JOBS) {
      report.require(
          groups.readDeadLetter(GROUP, subject, 2).join().toString().contains("poison"),
          "the dead letter of " + subject + " has no body");
    }
    report.require(
        !testbed.client().retention().list().join().isEmpty(), "the retention policy is lost");
    groups.resume(GROUP).join();
    work("waiting", ReceivedMessage::ack);
    work("new", ReceivedMessage::ack);
    Wait.until(
        "the group's backlog is empty", () -> groups.describe(GROUP).join().getBacklog() == 0);
  }

  private void resumeRetention(Disaster disaster) throws IOException, InterruptedException {
    List<FetchRequest> settled =
        JOBS.stream()
            .map(subject -> FetchRequest.newBuilder().setSubject(subject).setId(3).build())
            .toList();
    report.require(
        disaster == Disaster.QUORUM_LOST
            || testbed
                .nodeClients()
                .get(clientNode - 1)
                .admin(Wait.WAIT_LIMIT)
                .listRetention(ListRetentionRequest.getDefaultInstance())
                .getPaused(),
        "retention is not paused after the restore");
    testbed.brokerctl().run("retention", "resume");
    Wait.until(
        "retention has removed the settled jobs",
        () -> settled.stream().allMatch(key -> fetch(key).isEmpty()));
  }

  /** Receives the next job from every subject, and then settles all received jobs. */
  private void work(String expectedBody, Function<ReceivedMessage, CompletableFuture<Void>> settle)
      throws InterruptedException {
    List<ReceivedMessage> jobs = new ArrayList<>();
    while (jobs.size() < JOBS.size()) {
      if (!jobs.addAll(testbed.client().receive(GROUP, 1, Duration.ofMinutes(1)))) {
        throw new IllegalStateException(
            "only %s \"%s\" jobs were delivered".formatted(jobs.size(), expectedBody));
      }
    }
    for (ReceivedMessage job : jobs) {
      report.require(
          job.message().getBody().toStringUtf8().equals(expectedBody),
          "expected a \"%s\" job, but received %s".formatted(expectedBody, job.message()));
      settle.apply(job).join();
    }
  }

  private void verifyMessages() throws IOException, InterruptedException {
    published.forEach((key, body) -> {
      Optional<String> found = fetch(key);
      report.require(
          found.map(body::equals).orElse(!mustSurvive.contains(key)),
          "message %s of %s was \"%s\", and is now %s"
              .formatted(key.getId(), key.getSubject(), body, found));
    });
    // a replay contains no messages from the lost history
    testbed.brokerctl().run("verify", EVENTS.get(0));
  }

  /** Publishes the events, including to a subject that may be missing from the recovered state. */
  private List<FetchRequest> publishEvents(String body) {
    return Stream.concat(EVENTS.stream(), Stream.of("recovered.late"))
        .map(subject -> publish(subject, body))
        .toList();
  }

  private FetchRequest publish(String subject, String body) {
    int id =
        original()
            .publish(
                PublishRequest.newBuilder()
                    .setSubject(subject)
                    .setBody(ByteString.copyFromUtf8(body))
                    .build())
            .getId();
    FetchRequest key = FetchRequest.newBuilder().setSubject(subject).setId(id).build();
    report.require(
        published.put(key, body) == null, "ID %s of %s was reused".formatted(id, subject));
    report.require(
        fetch(key).equals(Optional.of(body)),
        "an int32 client cannot fetch ID %s of %s".formatted(id, subject));
    return key;
  }

  private Optional<String> fetch(FetchRequest key) {
    try {
      return Optional.of(original().fetch(key).getBody().toStringUtf8());
    } catch (StatusRuntimeException e) {
      if (e.getStatus().getCode() != Status.Code.NOT_FOUND) {
        throw e;
      }
      return Optional.empty();
    }
  }

  private BrokerGrpc.BrokerBlockingStub original() {
    return BrokerGrpc.newBlockingStub(testbed.nodeClients().get(clientNode - 1).channel())
        .withWaitForReady()
        .withDeadlineAfter(Wait.WAIT_LIMIT.toSeconds(), TimeUnit.SECONDS);
  }
}

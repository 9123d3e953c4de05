package org.raftbroker.systemtests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;
import static org.raftbroker.systemtests.support.ClientDriver.TIMEOUT;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.condition.EnabledIf;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.jupiter.params.AfterParameterizedClassInvocation;
import org.junit.jupiter.params.BeforeParameterizedClassInvocation;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.GroupStatus;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.Progress;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.ListSubscriptionsRequest;
import org.raftbroker.proto.admin.Tenant;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.Certificates;
import org.raftbroker.systemtests.support.ClientDriver;
import org.raftbroker.systemtests.support.Envoy;
import org.raftbroker.systemtests.support.Inbox;
import org.raftbroker.systemtests.support.LossyProxy;
import org.raftbroker.systemtests.support.SharedCluster;
import org.raftbroker.systemtests.support.TestLogs;

/**
 * Tests each row of the feature table in {@code clients/README.md} against each installed client
 * package. {@link ClientFailoverTest} has the tests that kill nodes.
 */
@Tag("system")
@SharedCluster.Shape(nodes = 3, shards = 1, settings = "groupCommit: {maxPendingBytes: 1MiB}")
@Isolated // timing-sensitive
@ParameterizedClass
@ValueSource(strings = {"java", "go", "python", "python-blocking", "node"})
@Tag("slow")
class ClientBehaviourTest {
  private static final String NOBODY = "127.0.0.1:1";
  private static final Duration AT_ONCE = Duration.ofSeconds(2);
  private static final Duration SHORT_TIMEOUT = Duration.ofMillis(300);
  private static final Duration LONG_LEASE = Duration.ofMinutes(5);
  private static final String TRACE = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

  @SuppressWarnings("NullAway.Init")
  private static ClientDriver client;

  private final String language;
  private LocalCluster cluster;
  private String subject;
  private String group;
  private BrokerClient admin;

  ClientBehaviourTest(String language) {
    this.language = language;
  }

  @BeforeParameterizedClassInvocation
  static void start(String language) throws InterruptedException {
    client = ClientDriver.start(language);
  }

  @AfterParameterizedClassInvocation
  static void stop() {
    if (client != null) {
      client.close();
    }
  }

  @BeforeEach
  void connect(LocalCluster shared, TestInfo test) {
    cluster = shared;
    subject = language + "." + test.getTestMethod().orElseThrow().getName();
    group = language + "-" + Integer.toHexString(subject.hashCode());
    admin = BrokerClient.connect(address(1), address(2), address(3));
    client.connect(address(1));
  }

  @AfterEach
  void disconnect() {
    admin.close();
  }

  @Test
  void publishWithAKeyIsIdempotent() {
    assertThat(client.publish(subject, "a")).isEqualTo("1");
    assertThat(client.ask("publish", subject, "b", "key", 0)).isEqualTo("2");
    assertThat(client.ask("publish", subject, "b", "key", 0)).isEqualTo("2");
    assertThat(client.ask("publish", subject, "c", "key", 0))
        .startsWith("error IDEMPOTENCY_KEY_REUSED");
    assertThat(client.ask("fetch", subject, 2)).isEqualTo("2 b");
    assertThat(client.ask("fetch", subject, 3)).startsWith("error ID_NOT_PUBLISHED");
  }

  @Test
  void roundsAnExpirationUp() {
    // The Java client's requests use whole seconds.
    int millis = language.equals("java") ? 601_000 : 600_001;
    assertThat(client.ask("publish", subject, "a", "", millis)).isEqualTo("1");

    FetchRequest first = FetchRequest.newBuilder().setSubject(subject).setId(1).build();
    MessageResponse message = cluster.client(1).broker(TIMEOUT).fetch(first);
    assertThat(message.getExpiresAtMillis() - message.getPublishedAtMillis()).isEqualTo(601_000);
  }

  /** Regression test: later messages overtook rejected messages. */
  @Test
  void rateQuotaSlowsPublishesWithoutReorderingThem() throws InterruptedException {
    setQuota(Tenant.newBuilder().setMessagesPerSecond(500));
    long began = System.nanoTime();

    assertThat(client.ask("fire", group + ".a", 2_000)).isEqualTo("ok");
    assertThat(client.ask("close", "-")).isEqualTo("ok");

    assertThat(Duration.ofNanos(System.nanoTime() - began)).isGreaterThan(Duration.ofSeconds(2));
    assertStoredInOrder(group + ".a", 2_000);
  }

  @Test
  void throttledCallKeepsItsTimeoutAndDoesNotDelayOtherSubjects() {
    setQuota(Tenant.newBuilder().setBytesPerSecond(1));
    client.connect(address(1), Duration.ofSeconds(3), "");

    assertThat(client.publish(group + ".a", "x".repeat(1_000))).startsWith("error ");

    assertThat(client.publish(subject, "a")).isEqualTo("1");
    setQuota(Tenant.newBuilder().setBytesPerSecond(0));
    assertThat(client.publish(group + ".a", "b")).as("the first is not stored late").isEqualTo("1");
  }

  @Test
  void rejectedSubjectDoesNotDelayOtherSubjects() {
    setQuota(Tenant.newBuilder().setMaxSubjects(1));
    assertThat(client.publish(group + ".first", "a")).isEqualTo("1");
    List<String> before = rejectionCounters();
    assertThat(client.ask("start", group + ".second", 20, 1_000)).isEqualTo("ok");
    Awaitility.await().atMost(TIMEOUT).until(() -> !rejectionCounters().equals(before));

    assertThat(atOnce(() -> client.publish(subject, "a"))).isEqualTo("1");
    assertThat(client.printed("finished")).isEmpty();

    setQuota(Tenant.newBuilder().setMaxSubjects(2));
    assertThat(client.await("finished " + group + ".second", 20)).containsOnly("true");
  }

  /** Regression test: paused messages failed early, to make room. */
  @Test
  void fullWindowMakesTheCallerWaitAndFailsNothing() {
    setQuota(Tenant.newBuilder().setMaxSubjects(1));
    assertThat(client.publish(group + ".first", "a")).isEqualTo("1");
    client.connect(address(1), Duration.ofSeconds(18), "");
    List<String> before = rejectionCounters();
    client.send("track", group + ".second", 0, 1 << 20);
    Awaitility.await().atMost(TIMEOUT).until(() -> !rejectionCounters().equals(before));

    for (int tag = 1; tag < 12; tag++) {
      client.send("track", subject, tag, 0);
      client.send("track", group + ".second", tag, 1 << 20);
    }
    Awaitility.await()
        .during(Duration.ofSeconds(4))
        .atMost(TIMEOUT)
        .until(() -> client.printed("tracked " + group).isEmpty());
    setQuota(Tenant.newBuilder().setMaxSubjects(2));

    assertThat(client.await("tracked " + group + ".second", 12))
        .allMatch(line -> line.endsWith(" stored"));
  }

  @Test
  void rejectedPublishFailsAtItsDeadlineAndIsNotSentAgain() {
    setQuota(Tenant.newBuilder().setMaxSubjects(1));
    assertThat(client.publish(group + ".first", "a")).isEqualTo("1");
    client.connect(address(1), Duration.ofSeconds(1), "");

    assertThat(atOnce(() -> client.publish(group + ".second", "a")))
        .startsWith("error QUOTA_EXCEEDED");

    setQuota(Tenant.newBuilder().setMaxSubjects(2));
    assertThat(client.publish(group + ".second", "b")).isEqualTo("1");
  }

  /** Regression test: overload made clients send each message up to ten times. */
  @Test
  void sendsConcurrentLargePublishesOnce() {
    try (LossyProxy wire = new LossyProxy(cluster.node(cluster.leaderOf(0)).place().grpcPort())) {
      client.connect("127.0.0.1:" + wire.port(), TIMEOUT, "");

      assertThat(client.ask("start", subject, 200, 1 << 20)).isEqualTo("ok");

      assertThat(client.await("finished " + subject, 200)).containsOnly("true");
      assertThat(wire.transferredBytes()).isLessThan(240L << 20);
    }
    admin.subjects().delete(subject).join();
  }

  @Test
  void processesSubjectsConcurrentlyInPerSubjectOrder() {
    List<String> names = List.of("a", "b", "c");
    createGroup(LONG_LEASE);
    for (String name : names) {
      enqueue(name, "hold");
      enqueue(name, numbered("%d", 24).toArray(String[]::new));
    }

    client.consume(group, 8);

    assertThat(client.await("handling", 3)).hasSize(3).allMatch(line -> line.endsWith(" 1 1 "));
    endHolding();
    awaitBacklog(0);
    deleteGroupOfWorker();
    names.forEach(name -> assertThat(handled(client, name)).isEqualTo(numbered("%d 1", 25)));
  }

  @Test
  void retriesReleasesAndDeadLetters() {
    createGroup(LONG_LEASE);
    enqueue("a", "fail", "choose", "next");

    client.consume(group, 2);

    awaitBacklog(0);
    assertThat(admin.groups().deadLetters(group))
        .extracting(
            DeadLetter::getId, DeadLetter::getAttempts, d -> d.getReason().replaceAll(".*: ", ""))
        .containsExactly(tuple(1L, 3, "boom"), tuple(2L, 2, "hopeless"));
    deleteGroupOfWorker();
    assertThat(handled(client, "a"))
        .map(line -> line.replaceAll("\\S+: ", "")) // strip the exception class name
        .containsExactly("1 1", "1 2 boom", "1 3 boom", "2 1", "2 1", "2 2 later", "3 1");
  }

  @Test
  void renewsLeaseUntilTheHandlerTimeout() {
    createGroup(Duration.ofSeconds(1));
    enqueue("a", "hang", "next");

    client.send("consume", group, 1, TIMEOUT.toMillis(), 2000);

    awaitBacklog(0);
    deleteGroupOfWorker();
    assertThat(handled(client, "a"))
        .containsExactly("1 1", "1 2 the handler reached its timeout of 2000 ms", "2 1");
    assertThat(client.warnings("timed out"))
        .singleElement()
        .asString()
        .contains("subject=" + group + ".a id=1");
  }

  /** Regression test: a program that ignored its futures lost all messages and exited with 0. */
  @Test
  void flushAndCloseReportUnreadFailures() {
    String report = "100 of the publisher's messages failed";
    assertThat(client.ask("forget", subject, 100, "close")).isEqualTo("ok");
    for (String ending : List.of("flush", "close")) {
      assertThat(client.ask("forget", "a..b", 100, ending))
          .startsWith("error SUBJECT_INVALID")
          .contains(report);
    }

    client.connect(NOBODY);
    assertThat(client.ask("forget", subject, 100, "close")).contains(report, NOBODY);
    assertThat(client.ask("forget", subject, 100, "client")).contains(report, NOBODY);
  }

  /** Regression test: each retry of a hanging job took another handler, until none was left. */
  @Test
  void deadLettersAHangingJobAndFailsWhenAllHandlersAreStuck() {
    createGroup(LONG_LEASE);
    enqueue("a", "forever", "next");

    client.send("consume", group, 2, 500, 300);

    awaitBacklog(0);
    assertThat(admin.groups().deadLetters(group))
        .extracting(DeadLetter::getId, DeadLetter::getAttempts)
        .containsExactly(tuple(1L, 3));
    assertThat(admin.groups().describe(group).join().getStuckHandlers()).isEqualTo(1);
    assertThat(admin.groups().workers(group).join().get(0).getStuckHandlers()).isEqualTo(1);

    enqueue("a", "forever");

    assertThat(client.response()).startsWith("error").contains("all handlers are stuck");
    assertThat(handled(client, "a")).containsExactly("1 1", "2 1", "3 1");
  }

  @Test
  void handlerContinuesOnlyItsOwnMessagesTrace() {
    createGroup(LONG_LEASE);
    assertThat(client.ask("trace", TRACE)).isEqualTo("ok");
    assertThat(client.publish(group + ".a", "forward")).isEqualTo("1");
    enqueue("a", "forward");
    client.connect(address(1));

    client.consume(group, 1);

    awaitBacklog(0);
    deleteGroupOfWorker();
    assertThat(client.ask("fetch", group, 1)).isEqualTo("1 forwarded " + TRACE);
    assertThat(client.ask("fetch", group, 2)).isEqualTo("2 forwarded");
  }

  @Test
  void settlesMessagesAfterReceiveReturns() {
    createGroup(LONG_LEASE);
    assertThat(client.ask("receive", group, 5, 0, 0)).isEmpty();
    enqueue("a", "first", "second", "third");

    assertThat(receive(5)).isEqualTo("1 first 1");
    assertThat(client.ask("settle", 0, "extend")).isEqualTo("ok");
    assertThat(client.ask("settle", 0, "release")).isEqualTo("ok");
    assertThat(receive(1)).isEqualTo("1 first 1");
    assertThat(client.ask("settle", 0, "retry")).isEqualTo("ok");
    assertThat(receive(5)).isEqualTo("1 first 2later");
    assertThat(client.ask("inspect", group, group + ".a")).isEqualTo("true 1 later 1");
    assertThat(client.ask("settle", 0, "ack")).isEqualTo("ok");

    assertThat(client.ask("settle", 0, "ack")).as("a repeated acknowledgement").isEqualTo("ok");
    assertThat(client.ask("settle", 0, "extend")).startsWith("error LEASE_LOST");
    assertThat(admin.groups().describe(group).join().getBacklog()).isEqualTo(2);
    assertThat(atOnce(() -> client.ask("receive", "unknown", 1, 0, 0)))
        .startsWith("error GROUP_NOT_FOUND");
  }

  @Test
  void receiveHasVisibilityTimeoutSemantics() {
    var settings = GroupSettings.newBuilder().addSubjects(group + ".>").setUnordered(true);
    admin.groups().create(group, settings.setLeaseMillis(LONG_LEASE.toMillis()).build()).join();
    enqueue("a", "job", "job");

    for (int attempt = 1; attempt <= 3; attempt++) {
      assertThat(client.ask("receive", group, 5, TIMEOUT.toMillis(), 1000))
          .contains("1 job " + attempt, "2 job " + attempt);
      Awaitility.await()
          .atMost(TIMEOUT)
          .until(() -> admin.groups().describe(group).join().getInFlight() == 0);
    }

    assertThat(client.ask("settle", 0, "ack")).as("a late acknowledgement").isEqualTo("ok");
    awaitBacklog(1);
  }

  @Test
  void receiveSkipsNodesWithoutPullAndMayOutlastTheCallTimeout() throws IOException {
    createGroup(LONG_LEASE);
    try (ScriptedNode outdated = new ScriptedNode()) {
      client.connect(outdated.address());
      assertThat(receive(1)).startsWith("error").contains("upgrade the nodes");

      client.connect(outdated.address() + "," + address(1), Duration.ofSeconds(1), "");
      assertThat(client.ask("receive", group, 1, 1500, 0)).isEmpty();
    }
  }

  @Test
  void supportsGroupRepairOperations() {
    createGroup(LONG_LEASE);
    enqueue("a", "first", "second");
    for (int id = 1; id <= 2; id++) {
      assertThat(receive(1)).startsWith(id + " ");
      assertThat(client.ask("settle", 0, "dead-letter")).isEqualTo("ok");
    }

    assertThat(client.ask("repair", group, group + ".a")).isEqualTo("true 7 1,2 first 3 false");

    assertThat(admin.groups().deadLetters(group)).isEmpty();
    assertThat(receive(1)).isEqualTo("2 second 1");
  }

  @Test
  void administersRetention() {
    enqueue("a", "first", "second", "third");

    assertThat(client.ask("retain", group + ".>")).isEqualTo("2 1 0");
  }

  @Test
  void drainsAfterSigterm() throws InterruptedException {
    createGroup(LONG_LEASE);
    enqueue("a", "hold", "next");
    try (ClientDriver worker = ClientDriver.start(language)) {
      worker.connect(address(1));
      worker.consume(group, 2);
      worker.await("handling", 1);

      worker.terminate();
      String draining = "" + GroupStatus.Idle.WORKER_BUSY_VALUE; // although one slot is free
      Awaitility.await().atMost(TIMEOUT).until(() -> worker.printed("idle").contains(draining));
      endHolding();

      if (language.equals("go")) { // the application handles the signal
        assertThat(worker.response()).isEqualTo("ok");
      } else {
        assertThat(worker.awaitEnd()).as("of a program that has more to do").isEqualTo(143);
      }
      assertThat(handled(worker, "a")).containsExactly("1 1");
      var left = admin.groups().describe(group).join();
      assertThat(left.getBacklog()).isEqualTo(1);
      assertThat(left.getInFlight()).isZero();
    }
  }

  /** Regression test: a worker swallowed SIGTERM, so its host web server never stopped. */
  @Test
  @EnabledIf(value = "isDynamic", disabledReason = "the others install no handler")
  void passesSigtermToTheProgramsOwnHandler() throws InterruptedException {
    createGroup(LONG_LEASE);
    try (ClientDriver worker = ClientDriver.start(language)) {
      worker.connect(address(1));
      assertThat(worker.ask("trap", "-")).isEqualTo("ok");
      worker.consume(group, 1);
      worker.await("idle", 1);

      worker.terminate();

      assertThat(worker.response()).isEqualTo("ok");
      assertThat(worker.await("trapped", 1)).hasSize(1);
    }
  }

  @Test
  void closingDrainsWorkers() {
    createGroup(LONG_LEASE);
    enqueue("a", "close", "next");
    client.consume(group, 2);
    String draining = "" + GroupStatus.Idle.WORKER_BUSY_VALUE;
    Awaitility.await().atMost(TIMEOUT).until(() -> client.printed("idle").contains(draining));

    endHolding();

    assertThat(client.response()).isEqualTo("ok");
    var left = admin.groups().describe(group).join();
    assertThat(left.getBacklog()).isEqualTo(1);
    assertThat(left.getInFlight()).isZero();
  }

  @Test
  void drainFailsAfterTheDrainTimeout() {
    createGroup(LONG_LEASE);
    enqueue("a", "close");
    client.connect(address(1), TIMEOUT.multipliedBy(2), "");

    assertThat(client.ask("consume", group, 1, 100, TIMEOUT.toMillis()))
        .contains("did not drain in time");
  }

  /**
   * Regression test: calling a generator runs none of its code, yet its messages were acknowledged.
   */
  @Test
  @EnabledIf(value = "isDynamic", disabledReason = "the others have no generators")
  void rejectsAHandlerThatIsAGenerator() {
    createGroup(LONG_LEASE);
    enqueue("a", "first");

    assertThat(client.ask("lazy", group)).startsWith("error").contains("generator");

    client.consume(group, 1);
    awaitBacklog(0);
    deleteGroupOfWorker();
    assertThat(handled(client, "a")).containsExactly("1 1");
  }

  /**
   * Regression test: Go retained the caller's slice, Node truncated typed arrays, and Java replaced
   * unpaired surrogates.
   */
  @Test
  void neverSilentlyAltersPublishedData() {
    assertThat(client.ask("awkward", subject)).isEqualTo("ok");

    MessageResponse stored = admin.fetch(subject, 1).join();
    assertThat(stored.getBody().toStringUtf8()).isEqualTo("abcd");
    assertThat(stored.getHeadersMap()).isEqualTo(Map.of("h", "v"));
  }

  /**
   * Regression test: a forked child waited forever for a thread that existed only in its parent.
   */
  @Test
  @EnabledIf(value = "isBlockingPython", disabledReason = "only Python forks")
  void forkedChildWorksOrFailsWithAClearError() throws InterruptedException {
    try (ClientDriver parent = ClientDriver.start(language)) {
      assertThat(parent.ask("fork", subject, address(1)))
          .startsWith("1 2 3 4 SUBJECT_INVALID 5 this process was forked");
    }
  }

  @Test
  @EnabledIf(value = "isPython", disabledReason = "only Python has a loop")
  void closedClientLeavesNoEventsForItsLoop() throws InterruptedException {
    try (ClientDriver program = ClientDriver.start(language)) {
      assertThat(program.ask("loops", subject, address(1))).isEqualTo("0");
    }
  }

  @Test
  void administersGroups() {
    enqueue("a", "first", "second");

    assertThat(client.ask("group", group, group + ".>")).isEqualTo(group);
    assertThat(client.ask("group", group, group + ".*")).startsWith("error GROUP_EXISTS");
    assertThat(client.ask("backlog", group)).isEqualTo("2");
    assertThat(client.ask("ungroup", group)).isEqualTo("ok");
    assertThat(client.ask("backlog", group)).startsWith("error GROUP_NOT_FOUND");
    assertThat(atOnce(() -> client.ask("consume", group, 1, 1000, 1000)))
        .startsWith("error GROUP_NOT_FOUND");
  }

  @Test
  @EnabledIf(value = "isPython", disabledReason = "only Python has a loop")
  void consumeLoopAcknowledgesUnlessItsBodyThrows() {
    createGroup(LONG_LEASE);
    enqueue("a", "first", "second", "third");

    assertThat(client.ask("leave", group, "raise")).isEqualTo("error  1/1,2/1");
    assertThat(client.ask("leave", group, "break")).isEqualTo("2/2,3/1");

    awaitBacklog(0);
  }

  @Test
  void resumesPatternSubscriptionFromAPosition() {
    enqueue("a", "first");
    enqueue("b", "second");

    assertThat(client.ask("resume", group + ".>").split(" "))
        .containsExactlyInAnyOrder(group + ".a", group + ".b");
  }

  @Test
  void publishesConditionallyAndWithADelay() {
    assertThat(client.ask("conditional", subject, 0, 60_000)).isEqualTo("60000 1");
    assertThat(atOnce(() -> client.ask("conditional", subject, 0, 1)))
        .startsWith("error UNEXPECTED_LAST_ID");
    assertThat(client.ask("conditional", subject, 1, 5)).isEqualTo("5 2");
  }

  @Test
  void appendStoresOrdinaryMessagesWithTheirHeadersAndTheTraceContext() {
    assertThat(client.ask("trace", TRACE)).isEqualTo("ok");

    assertThat(client.ask("append", subject, "a,b=v", "", "")).isEqualTo("2");

    assertThat(client.ask("fetch", subject, 1)).isEqualTo("1 a " + TRACE);
    assertThat(admin.fetch(subject, 2).join().getHeadersMap())
        .isEqualTo(Map.of("h", "v", "traceparent", TRACE));
  }

  @Test
  void appendWithAKeyIsIdempotent() {
    assertThat(client.ask("trace", TRACE)).isEqualTo("ok");
    assertThat(client.ask("append", subject, "a,b", "key", 0)).isEqualTo("2");
    assertThat(client.ask("trace", TRACE.replace('4', '5'))).isEqualTo("ok");

    assertThat(client.ask("append", subject, "a,b", "key", 0)).isEqualTo("2");
    assertThat(client.ask("append", subject, "a,c", "key", 0))
        .startsWith("error IDEMPOTENCY_KEY_REUSED");
  }

  @Test
  void conflictingAppendStoresNothingAndReportsTheLastMessage() {
    assertThat(client.ask("append", subject, "a,b", "", 0)).isEqualTo("2");
    assertThat(client.ask("reserve", subject, 3)).isEqualTo("5");

    assertThat(client.ask("append", subject, "c,d", "", 1)).isEqualTo("conflict 2");

    assertThat(client.ask("append", subject, "c,d", "", 2)).isEqualTo("7");
    assertThat(client.ask("read", subject, 0)).isEqualTo("1,2,6,7");
  }

  @Test
  void appendsKeepTheirOrderAmongPublishesOfAPausedSubject() throws InterruptedException {
    setQuota(Tenant.newBuilder().setMaxSubjects(1));
    assertThat(client.publish(group + ".first", "a")).isEqualTo("1");
    List<String> before = rejectionCounters();
    client.send("mix", group + ".second", 50, 3);
    Awaitility.await().atMost(TIMEOUT).until(() -> !rejectionCounters().equals(before));

    setQuota(Tenant.newBuilder().setMaxSubjects(2));

    assertThat(client.response()).isEqualTo("199");
    assertStoredInOrder(group + ".second", 200);
  }

  @Test
  void appendWhoseResponseWasLostIsStoredOnce() {
    try (LossyProxy wire = new LossyProxy(cluster.node(1).place().grpcPort())) {
      client.connect("127.0.0.1:" + wire.port());
      assertThat(client.publish(subject, "a")).isEqualTo("1");
      wire.loseResponses();
      client.send("append", subject, "b,c", "", 1);
      Awaitility.await()
          .atMost(TIMEOUT)
          .until(() -> admin.subjects().describe(subject).join().getLastId() == 3);

      wire.disconnect();

      assertThat(client.response()).isEqualTo("3");
      assertThat(client.ask("read", subject, 0)).isEqualTo("1,2,3");
    }
  }

  @Test
  void oversizedAppendFailsAlone() {
    String half = "x".repeat(2 << 20);
    assertThat(client.ask("start", subject + ".other", 100, 1_000)).isEqualTo("ok");

    assertThat(client.ask("append", subject, half + "," + half, "", ""))
        .startsWith("error BODY_TOO_LARGE");
    for (int messages : List.of(1_001, 120_000)) {
      assertThat(client.ask("append", subject, ",".repeat(messages - 1), "", ""))
          .startsWith("error BATCH_INVALID");
    }

    assertThat(client.await("finished " + subject + ".other", 100)).containsOnly("true");
    assertThat(client.ask("append", subject, ",".repeat(999), "", 0)).isEqualTo("1000");
  }

  @Test
  void readsASubjectOrPatternToItsEnd() {
    assertThat(client.ask("read", group + ".a", 0)).isEmpty();
    assertThat(client.ask("read", group + ".>", 0)).isEmpty();
    enqueue("a", "first", "second", "third");
    enqueue("b", "first");

    assertThat(client.ask("read", group + ".a", 0)).isEqualTo("1,2,3");
    assertThat(client.ask("read", group + ".a", 3)).isEqualTo("3");
    assertThat(client.ask("read", group + ".a", 4)).isEmpty();
    assertThat(client.ask("read", group + ".>", 0).split(","))
        .containsExactlyInAnyOrder("1", "2", "3", "1");
  }

  @Test
  void readEndsUnderTraffic() {
    enqueue("a", numbered("%d", 500).toArray(String[]::new));
    AtomicBoolean stopped = new AtomicBoolean();
    CompletableFuture<Void> traffic =
        CompletableFuture.runAsync(
            () -> {
              while (!stopped.get()) {
                enqueue("a", "more");
              }
            },
            Thread.ofPlatform().daemon()::start);

    try {
      for (String name : List.of(group + ".a", group + ".>")) {
        List<String> ids = List.of(client.ask("read", name, 0).split(","));
        assertThat(ids).isEqualTo(numbered("%d", Math.max(500, ids.size())));
      }
    } finally {
      stopped.set(true);
      traffic.join();
    }
  }

  @Test
  void readResumesAfterABrokenConnection() {
    for (int i = 0; i < 40; i++) {
      enqueue("a", "x".repeat(100_000));
    }

    for (String name : List.of(group + ".a", group + ".>")) {
      try (LossyProxy wire = new LossyProxy(cluster.node(1).place().grpcPort())) {
        wire.limitTo(1 << 20);
        client.connect("127.0.0.1:" + wire.port(), address(2));
        client.send("read", name, 0);
        Awaitility.await().atMost(TIMEOUT).until(() -> wire.transferredBytes() > 2 << 20);

        wire.cut();

        assertThat(client.response().split(",")).containsExactlyElementsOf(numbered("%d", 40));
      }
    }
  }

  @Test
  void readResumesAStreamThatEndsBeforeItHasCaughtUp() throws IOException {
    assertThat(client.ask("stream", subject, 3)).isEqualTo("1,2,3");
    try (ScriptedNode node = new ScriptedNode()) {
      node.respondToSubscriptions(admin.fetch(subject, 1).join().toBuilder());
      client.connect(node.address(), address(1));

      assertThat(client.ask("read", subject, 0)).isEqualTo("1,2,3");

      node.respondToSubscriptions(
          MessageResponse.newBuilder().setProgress(Progress.newBuilder().setCatchingUp(true)));
      client.connect(node.address(), address(1));

      assertThat(client.ask("read", subject, 0)).isEqualTo("1,2,3");
    }
  }

  @Test
  void readFailsOnANodeThatWouldNeverEndIt() throws IOException {
    try (ScriptedNode outdated = new ScriptedNode()) {
      outdated.respondToSubscriptions(
          MessageResponse.newBuilder().setProgress(Progress.getDefaultInstance()));
      client.connect(outdated.address());

      assertThat(client.ask("read", subject, 0)).startsWith("error").contains("1.4");
    }
  }

  @Test
  void fetchesTheLastMessageIfThereIsOne() {
    assertThat(client.ask("last", subject)).isEqualTo("none");
    assertThat(client.ask("append", subject, "a,b", "", "")).isEqualTo("2");
    assertThat(client.ask("reserve", subject, 3)).isEqualTo("5");

    assertThat(client.ask("last", subject)).isEqualTo("2 b");

    assertThat(client.ask("purge", subject, 2)).isEqualTo("3");
    assertThat(client.ask("last", subject)).isEqualTo("none");
    assertThat(client.ask("last", "a..b")).startsWith("error SUBJECT_INVALID");
  }

  @Test
  void removedMessagesFailAReadAndKeepTheirLastId() {
    assertThat(client.ask("head", subject)).isEqualTo("0");
    assertThat(client.ask("append", subject, "a,b,c", "", 0)).isEqualTo("3");
    assertThat(client.ask("head", subject)).isEqualTo("3");

    assertThat(client.ask("purge", subject, 2)).isEqualTo("3");
    assertThat(client.ask("read", subject, 1))
        .startsWith("error MESSAGE_REMOVED")
        .contains("1 to 2");
    assertThat(client.ask("skim", subject)).isEqualTo("3,end 3");

    assertThat(client.ask("purge", subject, 3)).isEqualTo("4");
    assertThat(client.ask("skim", subject)).isEqualTo("end 3");
    assertThat(client.ask("head", subject)).isEqualTo("3");
    assertThat(client.ask("append", subject, "d", "", 3)).isEqualTo("4");
  }

  @Test
  void reportsOnceThatASubscriptionHasCaughtUp() {
    enqueue("a", "first", "second");
    try (LossyProxy wire = new LossyProxy(cluster.node(1).place().grpcPort())) {
      client.connect("127.0.0.1:" + wire.port());
      client.subscribe(group + ".a", 1);
      client.await("caught-up", 1);
      assertThat(client.printed("received")).hasSize(2);

      wire.disconnect();
      enqueue("a", "third");
      Awaitility.await().atMost(TIMEOUT).until(() -> client.printed("progress").contains("3"));

      assertThat(client.ask("unsubscribe", "-")).isEqualTo("ok");
      assertThat(client.printed("caught-up")).hasSize(1);
    }
  }

  @Test
  void subscribesFromAnIdAndReportsProgress() {
    assertThat(client.ask("stream", subject, 3)).isEqualTo("1,2,3");

    client.subscribe(subject, 2);

    assertThat(client.await("received", 2)).containsExactly("2 2", "3 3");
    assertThat(client.printed("progress")).contains("3");
    assertThat(client.ask("unsubscribe", "-")).isEqualTo("ok");
  }

  @Test
  void broadcastAndReserveUseTheFirstReachableNode() {
    client.connect(NOBODY, address(1));
    assertThat(client.ask("reserve", subject, 10)).isEqualTo("10");
    client.subscribe(subject, 0);

    assertThat(client.ask("broadcast", subject, "a")).isEqualTo("1");
    assertThat(client.await("received", 1)).containsExactly("0 a");
    assertThat(client.publish(subject, "b")).isEqualTo("11");
    assertThat(client.ask("unsubscribe", "-")).isEqualTo("ok");
  }

  @Test
  void administersSubjects() {
    assertThat(client.ask("create", subject, 5)).isEqualTo("0 5");
    assertThat(client.ask("create", subject, 5)).startsWith("error SUBJECT_EXISTS");
    assertThat(client.ask("stream", subject, 3)).isEqualTo("1,2,3");
    assertThat(client.ask("update", subject, 7)).isEqualTo("3 7");
    assertThat(client.ask("describe", subject)).isEqualTo("3 7");
    assertThat(client.ask("purge", subject, 2)).isEqualTo("3");
    assertThat(client.ask("delete", subject)).isEqualTo("4");
    assertThat(client.ask("describe", subject)).startsWith("error SUBJECT_NOT_FOUND");
  }

  @Test
  void listsSubjectsAcrossPages() {
    List<String> names = numbered(subject + ".%03d", 150);
    PublishBatchRequest.Builder batch = PublishBatchRequest.newBuilder();
    names.forEach(name -> batch.addMessagesBuilder().setSubject(name));
    var _ = cluster.client(1).broker(TIMEOUT).publishBatch(batch.build());

    assertThat(client.ask("list", subject)).isEqualTo(String.join(",", names));
  }

  @Test
  void presentsItsCertificateAndItsCurrentToken(@TempDir Path directory) throws IOException {
    Path secrets = directory.resolve("client");
    try (Envoy envoy =
        Envoy.start(
            Envoy.programOrSkip(),
            Envoy.Place.IN_FRONT_OF_ALL,
            cluster,
            Map.of("%DOWNSTREAM_PEER_SUBJECT%", "%DOWNSTREAM_PEER_SUBJECT% %REQ(authorization)%"),
            directory,
            TestLogs.directory("ClientBehaviourTest.envoy-" + language + ".log"))) {
      String address = envoy.uri("").getAuthority();
      Files.writeString(Files.createDirectory(secrets).resolve("token"), "first");
      new Certificates().writeClients(secrets, "stranger");
      client.connect(address, TIMEOUT, secrets.toString());
      assertThat(client.publish(subject, "untrusted")).startsWith("error").contains(address);

      envoy.certificates().writeClients(secrets, "shop");
      client.connect(address, TIMEOUT, secrets.toString());
      assertThat(client.publish(subject, "a")).isEqualTo("1");
      Files.writeString(secrets.resolve("token"), "second");
      assertThat(client.ask("stream", subject, 1)).isEqualTo("2");
      createGroup(LONG_LEASE);
      enqueue("a", "through Envoy");
      client.consume(group, 1);
      awaitBacklog(0);
      deleteGroupOfWorker();
      assertThat(client.ask("close", "-")).isEqualTo("ok"); // Envoy logs a stream when it ends

      Awaitility.await()
          .atMost(TIMEOUT)
          .untilAsserted(() ->
              assertThat(envoy.calls())
                  .map(Envoy.Call::certificate)
                  .containsOnly("CN=shop Bearer first", "CN=shop Bearer second"));
    }
  }

  @Test
  void callsToAnUnresponsiveNodeCanTimeOutOrBeCancelled() throws IOException {
    try (ServerSocket silent = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
      String address = "127.0.0.1:" + silent.getLocalPort();
      client.connect(address, SHORT_TIMEOUT.multipliedBy(3), "");

      assertThat(client.ask("cancel", subject)).isEqualTo("true");
      assertThat(atOnce(() -> client.ask("fetch", subject, 1)))
          .contains(address)
          .containsIgnoringCase("deadline");

      client.connect(address, SHORT_TIMEOUT, "");
      assertThat(atOnce(() -> client.ask("stream", subject, 1))).contains("error", address);

      client.connect(address, address(1));
      assertThat(client.ask("cancel", subject)).isEqualTo("true");
      assertThat(client.publish(subject, "a")).as("after a cancelled publish").isEqualTo("1");
    }
  }

  @Test
  void closesAnIdleSubscriptionImmediately() {
    client.subscribe(subject, 0);

    assertThat(atOnce(() -> client.ask("unsubscribe", "-"))).isEqualTo("ok");

    var all = ListSubscriptionsRequest.getDefaultInstance();
    Awaitility.await()
        .atMost(TIMEOUT)
        .until(() -> cluster.client(1).admin(TIMEOUT).listSubscriptions(all).getTotal() == 0);
  }

  @Test
  void closingEndsSubscriptionsAndRejectsCalls() {
    client.subscribe(subject, 0);

    assertThat(client.ask("close", "-")).isEqualTo("ok");

    assertThat(atOnce(() -> client.await("ended", 1)))
        .singleElement()
        .asString()
        .startsWith("error");
    assertThat(atOnce(() -> client.publish(subject, "a"))).startsWith("error");
  }

  @Test
  void sendsTheCallersTraceContext() {
    assertThat(client.ask("trace", TRACE)).isEqualTo("ok");
    assertThat(client.ask("publish", subject, "a", "key", 0)).isEqualTo("1");
    assertThat(client.ask("stream", subject, 1)).isEqualTo("2");

    assertThat(client.ask("fetch", subject, 1)).isEqualTo("1 a " + TRACE);
    assertThat(client.ask("fetch", subject, 2)).isEqualTo("2 1 " + TRACE);
    assertThat(client.ask("trace", TRACE.replace('4', '5'))).isEqualTo("ok");
    assertThat(client.ask("publish", subject, "a", "key", 0)).as("in another trace").isEqualTo("1");
  }

  @Test
  void reportsAttemptsAndFramesToItsObserver() {
    client.connect(NOBODY, address(1));

    assertThat(client.publish(subject, "a")).isEqualTo("1");
    assertThat(client.ask("fetch", subject, 1)).isEqualTo("1 a");
    assertThat(client.ask("stream", subject, 1)).isEqualTo("2");
    client.subscribe(subject, 2);
    client.await("received", 1);

    Awaitility.await()
        .atMost(TIMEOUT)
        .untilAsserted(() ->
            assertThat(client.printed("event"))
                .containsSubsequence(
                    "PublishStream " + NOBODY + " 0 false false",
                    "PublishStream " + address(1) + " 1 false true",
                    "Fetch " + address(1) + " 1 true true",
                    "PublishStream " + address(1) + " 1 false true",
                    "SubscribeBatches " + address(1) + " 1 false true"));
    assertThat(client.ask("unsubscribe", "-")).isEqualTo("ok");
  }

  @Test
  void usageErrorsFailFastAndIncludeTheAddress() {
    assertThat(client.publish(subject, "a")).isEqualTo("1");
    assertEverythingFails("a..b", "SUBJECT_INVALID", address(1));
    var place = cluster.node(1).place();
    for (int port : List.of(1, place.httpPort(), place.raftPort())) {
      client.connect("127.0.0.1:" + port);
      assertEverythingFails(subject, "error", "127.0.0.1:" + port);
    }
    // Drivers pass this as a single address, which the client must reject.
    assertThat(client.ask("connect", "a:1;b:2", 1000, ""))
        .contains("error", "a:1;b:2", "HOST:PORT");
  }

  boolean isDynamic() {
    return isPython() || language.equals("node");
  }

  boolean isPython() {
    return language.startsWith("python");
  }

  boolean isBlockingPython() {
    return language.equals("python-blocking");
  }

  private void createGroup(Duration lease) {
    GroupSettings.Builder settings = GroupSettings.newBuilder().addSubjects(group + ".>");
    settings
        .setMaxBatchSize(10)
        .setLeaseMillis(lease.toMillis())
        .setMaxAttempts(3)
        .setRetryMinMillis(1);
    admin.groups().create(group, settings.build()).join();
  }

  private void enqueue(String name, String... bodies) {
    PublishBatchRequest.Builder batch = PublishBatchRequest.newBuilder();
    for (String body : bodies) {
      batch
          .addMessagesBuilder()
          .setSubject(group + "." + name)
          .setBody(ByteString.copyFromUtf8(body));
    }
    var _ = cluster.client(1).broker(TIMEOUT).publishBatch(batch.build());
  }

  private String receive(int max) {
    return client.ask("receive", group, max, TIMEOUT.dividedBy(2).toMillis(), 0);
  }

  private List<String> rejectionCounters() {
    return IntStream.rangeClosed(1, cluster.size())
        .mapToObj(n -> cluster.node(n).httpBody("/metrics"))
        .flatMap(String::lines)
        .filter(line -> line.contains("QUOTA_EXCEEDED"))
        .toList();
  }

  /** Sets the quotas of the group's subjects. */
  private void setQuota(Tenant.Builder quotas) {
    var change =
        ChangeAccessRequest.newBuilder()
            .setSetTenant(quotas.setName(group).addSubjects(group + ".>"));
    var _ = cluster.client(1).admin(TIMEOUT).changeAccess(change.build());
  }

  private void assertStoredInOrder(String name, int count) throws InterruptedException {
    var all = SubscribeRequest.newBuilder().setSubject(name).setFromId(1).build();
    try (var stored = Inbox.open(cluster.client(1), BrokerGrpc.getSubscribeMethod(), all)) {
      for (String body : numbered("%d", count)) {
        assertThat(stored.take().getBody().toStringUtf8()).isEqualTo(body);
      }
    }
  }

  private void endHolding() {
    admin.publish(group, ByteString.EMPTY).join();
  }

  private void awaitBacklog(long messages) {
    Awaitility.await()
        .atMost(TIMEOUT)
        .pollInterval(Duration.ofMillis(20))
        .until(() -> admin.groups().describe(group).join().getBacklog(), left -> left == messages);
  }

  private void deleteGroupOfWorker() {
    admin.groups().delete(group).join();
    assertThat(client.response()).startsWith("error GROUP_NOT_FOUND");
  }

  /** Returns the ID, attempt and last failure of each delivery on the given subject. */
  private List<String> handled(ClientDriver worker, String name) {
    return worker.printed("handling " + group + "." + name).stream().map(String::strip).toList();
  }

  private static void assertEverythingFails(String subject, String... words) {
    assertThat(atOnce(() -> client.publish(subject, "a"))).contains(words);
    assertThat(atOnce(() -> client.ask("reserve", subject, 1))).contains(words);
    assertThat(atOnce(() -> client.ask("stream", subject, 1))).contains(words);
    assertThat(client.ask("subscribe", subject, 0)).isEqualTo("ok");
    assertThat(atOnce(() -> client.await("ended", 1)).get(0)).contains(words);
  }

  private static <T> T atOnce(Supplier<T> action) {
    long began = System.nanoTime();
    T result = action.get();
    assertThat(Duration.ofNanos(System.nanoTime() - began)).as("%s", result).isLessThan(AT_ONCE);
    return result;
  }

  private static List<String> numbered(String format, int count) {
    return IntStream.rangeClosed(1, count).mapToObj(format::formatted).toList();
  }

  private String address(int node) {
    return "127.0.0.1:" + cluster.node(node).place().grpcPort();
  }
}

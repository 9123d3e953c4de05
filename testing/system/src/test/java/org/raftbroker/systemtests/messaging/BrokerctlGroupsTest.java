package org.raftbroker.systemtests.messaging;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import java.io.BufferedReader;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.Worker;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.proto.admin.DescribeGroupRequest;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.systemtests.Command;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.SharedCluster;

/**
 * Tests the brokerctl commands for groups, dead letters, patterns and event streams, with real
 * nodes.
 */
@Tag("system")
@SharedCluster.Usual
@Timeout(value = 3, unit = TimeUnit.MINUTES, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
@Tag("slow")
class BrokerctlGroupsTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(60);

  private NodeClient node;
  private String address;

  @BeforeEach
  void useTheFirstNode(LocalCluster cluster) {
    node = cluster.client(1);
    address = "127.0.0.1:" + cluster.node(1).place().grpcPort();
  }

  @Test
  void appendsAndReadsAnEventStream() {
    assertThat(ctl("append ctl.accounts.1 opened paid --expected-last-id 0")).containsExactly("2");

    assertThatThrownBy(() -> ctl("append ctl.accounts.1 late --expected-last-id 1"))
        .hasMessageContaining("UNEXPECTED_LAST_ID");
    assertThat(ctl("read ctl.accounts.1")).containsExactly("opened", "paid");
    assertThat(ctl("read ctl.accounts.* --with-ids"))
        .containsExactly("ctl.accounts.1\t1\topened", "ctl.accounts.1\t2\tpaid");
    assertThat(ctl("last ctl.accounts.1")).containsExactly("paid");
    assertThatThrownBy(() -> ctl("last ctl.accounts.2")).hasMessageContaining("has no messages");
  }

  @Test
  void consumeAcknowledgesOnlyPrintedMessages() throws Exception {
    for (int i = 1; i <= 5; i++) {
      node.publish("ctl.jobs.a", "job" + i);
    }
    assertThat(ctl("groups create ctl-jobs --subjects ctl.jobs.> --batch-size 10 --lease 90s"))
        .containsExactly("group ctl-jobs consumes ctl.jobs.>");
    assertThat(ctl("groups describe ctl-jobs"))
        .contains("subjects: ctl.jobs.>", "batch size: 10", "lease: 90s", "max attempts: 10");

    assertThat(ctl("consume ctl-jobs --count 2 -q"))
        .containsExactly("ctl.jobs.a\tjob1", "ctl.jobs.a\tjob2");
    awaitBacklog("ctl-jobs", 3);

    assertThat(ctl("groups pause ctl-jobs")).contains("paused: yes");
    Process unread = start("consume ctl-jobs");
    try (BufferedReader notes = unread.errorReader(UTF_8)) {
      unread.getInputStream().close();
      awaitLine(notes, "waiting: ctl-jobs is paused");
      ctl("groups resume ctl-jobs");
      assertThat(unread.waitFor()).isZero();
    } finally {
      unread.destroyForcibly();
    }
    assertThat(ctl("consume ctl-jobs --count 1 -q --output json"))
        .singleElement()
        .asString()
        .contains("\"body\":\"am9iMw==\"", "\"attempt\":1");

    Process stopped = start("consume ctl-jobs");
    try (BufferedReader lines = stopped.inputReader(UTF_8)) {
      awaitLine(lines, "ctl.jobs.a\tjob5");
      stopped.toHandle().destroy(); // the JVM treats SIGTERM like Ctrl-C
      assertThat(stopped.waitFor()).isEqualTo(128 + 15);
    } finally {
      stopped.destroyForcibly();
    }
    awaitBacklog("ctl-jobs", 0);

    ctl("groups seek ctl-jobs --subject ctl.jobs.a --id 4");
    awaitBacklog("ctl-jobs", 2);
    assertThat(ctl("groups list")).anyMatch(row -> row.matches("ctl-jobs .* no +ctl.jobs.>"));
    ctl("groups delete ctl-jobs --yes");
    assertThatThrownBy(() -> ctl("consume ctl-jobs"))
        .hasMessageContaining("exited with code 4: error: NOT_FOUND GROUP_NOT_FOUND");
  }

  @Test
  void resendsEachDeadLetterOnceEvenIfItFailsAgain() throws Exception {
    ctl("groups create ctl-poison --subjects ctl.poison");
    node.publish("ctl.poison", "first");
    node.publish("ctl.poison", "second");

    try (BrokerClient client = BrokerClient.connect(address);
        Worker worker = client.consume("ctl-poison", delivery -> delivery.deadLetter("no\ngood"))) {
      awaitDeadLetters(client, 1L, 2L);
      assertThat(ctl("dead-letters resend ctl-poison --all"))
          .containsExactly(
              "resent message 1 of ctl.poison as id 3", "resent message 2 of ctl.poison as id 4");
      awaitDeadLetters(client, 3L, 4L);
      worker.drain();
    }

    assertThat(ctl("dead-letters read ctl-poison ctl.poison 4")).containsExactly("second");
    ctl("dead-letters drop ctl-poison ctl.poison 3 --yes");
    assertThat(ctl("dead-letters list ctl-poison"))
        .hasSize(2)
        .last()
        .asString()
        .matches("ctl.poison +4 .* no good");
  }

  @Test
  void filterFindsDeadLettersBeyondTheScanLimitOfOneCall() throws Exception {
    ctl("groups create ctl-filter --subjects ctl.filter.>");
    try (BrokerClient client = BrokerClient.connect(address);
        Publisher publisher = client.publisher();
        Worker worker =
            client.consume(
                WorkerOptions.of("ctl-filter").withConcurrency(100),
                delivery -> delivery.deadLetter(delivery.message().getBody().toStringUtf8()))) {
      for (int i = 0; i < 1_100; i++) {
        var _ = publisher.publish("ctl.filter.m." + i, ByteString.copyFromUtf8("refused"));
      }
      node.publish("ctl.filter.a.1", "a Timeout");
      node.publish("ctl.filter.z.1", "a Timeout");
      node.publish("ctl.filter.z.2", "refused");
      Awaitility.await()
          .atMost(TIMEOUT)
          .until(() -> client.groups().describe("ctl-filter").join().getDeadLetters() == 1_103);
      worker.drain();
    }

    assertThat(ctl("dead-letters list ctl-filter --subjects ctl.filter.m.>")).hasSize(1 + 1_100);
    assertThat(ctl("dead-letters drop ctl-filter --subjects ctl.*.z.* --reason refused --yes"))
        .containsExactly("dropped message 1 of ctl.filter.z.2");
    assertThat(ctl("dead-letters resend ctl-filter --reason timeOUT"))
        .containsExactly(
            "resent message 1 of ctl.filter.a.1 as id 2",
            "resent message 1 of ctl.filter.z.1 as id 2");
    assertThatThrownBy(() -> ctl("dead-letters drop ctl-filter --reason= --yes"))
        .hasMessageContaining("would match all dead letters");
    assertThatThrownBy(() -> ctl("dead-letters list ctl-filter --subjects ctl.>.z"))
        .hasMessageContaining("misplaced wildcard");
  }

  @Test
  void showsWorkersRetriesAndPositionsOfAGroup() throws Exception {
    ctl("groups create ctl-seen --subjects ctl.seen.>");
    ctl("retention set ctl.seen.> --remove-settled");
    node.publish("ctl.seen.a", "fails");
    node.publish("ctl.seen.b", "hangs");
    CountDownLatch hangs = new CountDownLatch(1);
    CountDownLatch ends = new CountDownLatch(1);
    try (BrokerClient client = BrokerClient.connect(address);
        Worker worker =
            client.consume(
                "ctl-seen",
                delivery -> {
                  if (delivery.message().getBody().toStringUtf8().equals("fails")) {
                    delivery.retry(Duration.ofHours(1), "no\ndatabase");
                  } else {
                    hangs.countDown();
                    ends.await();
                  }
                })) {
      hangs.await();
      List<String> workers = ctl("groups workers ctl-seen");
      ends.countDown();
      assertThat(workers)
          .hasSize(2)
          .last()
          .asString()
          .matches(".* yes +1 +0 +1 +ctl.seen.b +1 +1 .*s");
      awaitBacklog("ctl-seen", 1);
      worker.drain();
    }

    assertThat(ctl("groups retries ctl-seen"))
        .hasSize(2)
        .last()
        .asString()
        .matches("ctl.seen.a +1 +2 .*Z +no database");
    assertThat(ctl("subjects describe ctl.seen.a"))
        .endsWith(
            "retention policy: ctl.seen.> remove-settled",
            "group ctl-seen: next id 1, backlog 1; blocks further removal by remove-settled");
    ctl("subjects purge ctl.seen.a --yes");
    assertThat(ctl("groups describe ctl-seen"))
        .contains("backlog: 0 messages", "settled: 1", "removed before settled: 1");
    ctl("retention delete ctl.seen.>");
  }

  @Test
  void retentionPolicyPreviewsItsRemovals() {
    for (int i = 0; i < 3; i++) {
      node.publish("ctl.kept.a", "x");
    }

    assertThatThrownBy(() -> ctl("retention set ctl.kept.> --max-messages 1"))
        .hasMessageContaining("covers 1 subject, and would remove 2 messages")
        .hasMessageContaining("add --yes");
    ctl("retention set ctl.kept.> --max-messages 1 --yes");

    Awaitility.await()
        .atMost(TIMEOUT)
        .untilAsserted(
            () -> assertThat(ctl("subjects describe ctl.kept.a")).contains("messages: 1"));
    ctl("retention delete ctl.kept.>");
  }

  @Test
  void aPatternResumesAfterAPrintedPosition() {
    ctl("publish ctl.events.a first --expected-last-id 0 --deliver-after 5m");
    assertThatThrownBy(() -> ctl("publish ctl.events.a again --expected-last-id 0"))
        .hasMessageContaining("exited with code 1: error: FAILED_PRECONDITION UNEXPECTED_LAST_ID");

    String first = ctl("subscribe ctl.events.* --from earliest --count 1 -q --output json").get(0);
    node.publish("ctl.events.b", "second");

    assertThat(first)
        .contains("\"body\":\"Zmlyc3Q=\"", "\"subject\":\"ctl.events.a\"")
        .doesNotContain("\"deliverAtMillis\":\"0\"");
    String position = first.replaceFirst(".*\"position\":\"([^\"]+)\".*", "position:$1");
    assertThat(ctl("subscribe ctl.events.* --count 1 -q --from " + position))
        .containsExactly("ctl.events.b\tsecond");
  }

  /** Runs brokerctl, asserts that it succeeds, and returns its output lines. */
  private List<String> ctl(String words) {
    return Command.run(command(words)).lines().toList();
  }

  private Process start(String words) throws IOException {
    return new ProcessBuilder(command(words)).start();
  }

  private List<String> command(String words) {
    // Raise the timeout, because JVM startup on a busy machine can exceed the default.
    String line = "../../bin/brokerctl --timeout 1m --server " + address + " " + words;
    return List.of(line.split(" ", -1));
  }

  private static void awaitLine(BufferedReader output, String start) {
    assertThat(output.lines().filter(line -> line.startsWith(start)).findFirst()).isPresent();
  }

  private void awaitBacklog(String group, long messages) {
    var request = DescribeGroupRequest.newBuilder().setName(group).build();
    Awaitility.await()
        .atMost(TIMEOUT)
        .untilAsserted(() ->
            assertThat(node.admin(TIMEOUT).describeGroup(request))
                .extracting(GroupDescription::getBacklog, GroupDescription::getInFlight)
                .containsExactly(messages, 0L));
  }

  private static void awaitDeadLetters(BrokerClient client, Long... ids) {
    Awaitility.await()
        .atMost(TIMEOUT)
        .untilAsserted(() ->
            assertThat(client.groups().deadLetters("ctl-poison").map(DeadLetter::getId))
                .containsExactly(ids));
  }
}

package org.raftbroker.systemtests.monitoring;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.TestReporter;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.Worker;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishBatchResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.ChangeClusterRequest;
import org.raftbroker.proto.admin.DescribeGroupRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.AccessibilityCheck;
import org.raftbroker.systemtests.support.Browser;
import org.raftbroker.systemtests.support.Shell;
import org.raftbroker.systemtests.support.TestLogs;

/**
 * Tests the console in a real Chromium, with a real cluster. Screenshots are in {@code
 * target/console}; {@code docs/guides/console.md} shows some of them.
 */
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("system")
@Isolated // timing-sensitive
@Tag("slow")
class ConsoleTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(60);
  private static final Duration POLL = Duration.ofMillis(50);

  /** The maximum time until the console shows that a node was killed. */
  private static final Duration SHOWN_WITHIN = Duration.ofSeconds(5);

  private static final int SUBJECTS = 250;
  private static final int PAGE = 50;

  @TempDir static Path directory;

  private static LocalCluster cluster;
  private static Browser browser;

  @BeforeAll
  static void start() {
    Browser.requireOrSkip();
    cluster = LocalCluster.start(ClusterSpec.DEFAULT, directory, TestLogs.directory("ConsoleTest"));
    browser = Browser.start(directory, TestLogs.directory("ConsoleTest.chromedriver.log"));
    publishOnManySubjects();
  }

  @AfterAll
  static void stop() {
    if (browser != null) {
      browser.close();
    }
    if (cluster != null) {
      cluster.close();
    }
  }

  @BeforeEach
  void desktopInTheLight() {
    browser.screen(1280, 900, false);
    browser.scheme("light");
    browser.open("about:blank");
    browser.errorOutput();
  }

  @AfterEach
  void nothingWasWrongWithThePage() {
    // The browser logs every failed request automatically.
    assertThat(browser.errorOutput())
        .filteredOn(line -> !line.contains("Failed to load resource"))
        .isEmpty();
  }

  private static void publishOnManySubjects() {
    PublishBatchRequest.Builder batch = PublishBatchRequest.newBuilder();
    for (int i = 0; i < SUBJECTS; i++) {
      batch.addMessages(message("orders.%03d".formatted(i), "{\"order\": " + i + "}"));
    }
    PublishBatchResponse published = cluster.client(1).broker(TIMEOUT).publishBatch(batch.build());
    assertThat(published.getResultsList()).allMatch(result -> result.getId() == 1);
  }

  private static PublishRequest message(String subject, String body) {
    return PublishRequest.newBuilder()
        .setSubject(subject)
        .setBody(ByteString.copyFromUtf8(body))
        .build();
  }

  @Test
  void showsNodesShardsLeadersAndRates() {
    open(1, "/");
    awaitAllUp();
    await(
        "every shard's leader",
        () -> rows("Shards", 2).stream().allMatch(n -> n.matches("n[123]")));
    await(
        "publishes at another node are in the chart",
        () -> {
          for (int i = 0; i < 5; i++) {
            assertThat(cluster.client(3).publish("orders.charted", "x")).isPositive();
          }
          return browser.text(".tile:nth-child(3) dd").matches("[1-9].*/s")
              && label(".chart:nth-child(1) .plot").matches(".*published [1-9].*")
              && label(".chart:nth-child(2) .plot").matches(".*p99 [1-9].*");
        });

    assertThat(browser.text("#where")).contains("systemtests", "n1", "ready");
    assertThat(rows("Shards", 4)).containsOnly("leader", "follower");
    assertThat(browser.script("return document.querySelectorAll('.plot path').length").number())
        .isEqualTo(8);
    assertThat(rows("Nodes", 3)).allMatch(leads -> leads.matches("[0-3] shards?"));
    screenshot("overview");
    browser.scheme("dark");
    screenshot("overview-dark");
  }

  @Test
  void explainsWhyANodeHasNoReplica() {
    open(1, "/");
    awaitAllUp();

    change(ChangeClusterRequest.newBuilder().setReplicas(2));
    try {
      cluster.awaitSpreadOver(3);
      change(ChangeClusterRequest.newBuilder().setDrain("n3"));
      await(
          "a note", () -> browser.text("#no-replica").contains("n3 has no replica: it is drained"));
      assertThat(browser.text("#no-replica")).doesNotContain("n1", "n2");
      browser.script("document.querySelector('#no-replica').scrollIntoView({block: 'center'})");
      screenshot("no-replica");
      browser.screen(360, 740, true);
      assertFitsAPhoneAndIsLegible("phone-no-replica");
    } finally {
      change(ChangeClusterRequest.newBuilder().setActivate("n3"));
      change(ChangeClusterRequest.newBuilder().setReplicas(3));
      cluster.awaitSpreadOver(3);
    }

    await("the note goes", () -> !text().contains("has no replica"));
  }

  private static void change(ChangeClusterRequest.Builder change) {
    var _ = cluster.client(1).admin(TIMEOUT).changeCluster(change.build());
  }

  /**
   * Must run last: just after a restart, members do not monitor each other's processes yet, so they
   * detect a crash only after membership.jgroups.failureTimeout.
   */
  @Test
  @Order(Integer.MAX_VALUE)
  void aKilledNodeIsShownWithinFiveSeconds(TestReporter reporter) {
    open(1, "/");
    awaitAllUp();

    cluster.node(3).kill();
    long killed = System.nanoTime();
    await("node 3 is shown as failed", () -> nodes().contains("n3 failed"));
    Duration shown = Duration.ofNanos(System.nanoTime() - killed);
    await(
        "the page lists the failure as an event",
        () -> browser.text(".events").contains("n3 has failed"));
    await("others lead", () -> rows("Shards", 2).stream().allMatch(n -> n.matches("n[12]")));

    reporter.publishEntry("a killed node was shown after", shown.toMillis() + " ms");
    assertThat(shown).isLessThan(SHOWN_WITHIN);
    assertThat(browser.text("#announcer")).isNotEmpty();
    screenshot("node-failed");

    cluster.node(1).kill();
    await(
        "the page reports that its own node does not answer",
        () -> browser.text("#banner").contains("Node n1 has not responded for"));
    await("others are offered", () -> browser.text("#banner").contains("Others: n2"));
    screenshot("no-answer");

    cluster.restoreAllNodes();
    awaitAllUp();
    await("the banner goes", () -> browser.text("#banner").isEmpty());
  }

  @Test
  void messagePublishedInTheFormCanBeWatchedAndFetched() {
    open(1, "/subject/console.live");
    await("the subject is new", () -> text().contains("does not exist yet"));
    await("it is watched", () -> browser.text(".watch .hint").contains("Watching from id 1"));

    browser.type("#body", "{\"html\": \"<img src=x onerror=alert(1)>\"}");
    browser.type("#headers", "content-type: application/json");
    browser.type("#expires", "5m");
    browser.click("#publish .primary");
    await("it is published", () -> browser.text("#publish .result").equals("published as id 1"));
    await("it is seen", () -> watched(1).contains("<img src=x onerror=alert(1)>"));
    MessageResponse typed =
        cluster
            .client(1)
            .broker(TIMEOUT)
            .fetch(FetchRequest.newBuilder().setSubject("console.live").setId(1).build());
    assertThat(typed.getExpiresAtMillis() - typed.getPublishedAtMillis()).isEqualTo(300_000);

    // A second, binary message, published through another node.
    PublishRequest bytes =
        message("console.live", "").toBuilder().setBody(ByteString.fromHex("00ff10")).build();
    assertThat(cluster.client(3).broker(TIMEOUT).publish(bytes).getId()).isEqualTo(2);
    await("that is seen in hexadecimal", () -> watched(2).contains("00 ff 10"));

    browser.click(".watch .row button:nth-of-type(2)");
    await("it is paused", () -> browser.text(".watch .hint").contains("from id 3"));
    assertThat(cluster.client(2).publish("console.live", "meanwhile")).isEqualTo(3);
    browser.click(".watch .row button:nth-of-type(2)");
    await("nothing was missed", () -> watched(3).contains("meanwhile"));

    browser.script("document.querySelector('#fetch-id').value = '1'");
    browser.click("#fetch .primary");
    await("it is fetched", () -> browser.text("#fetched pre").contains("\"html\": \"<img"));
    assertThat(browser.text("#fetched .headers")).contains("content-type", "application/json");
    assertThat(browser.script("return document.querySelectorAll('main img').length").number())
        .as("a body became HTML")
        .isZero();
    screenshot("subject");

    browser.script("document.querySelector('#kind').value = 'base64'");
    browser.type("#body", "!");
    browser.click("#publish .primary");
    await("the error is shown", () -> browser.text("#publish .result").contains("not valid"));
    browser.script("document.querySelector('#fetch-id').value = '99'");
    browser.click("#fetch .primary");
    await("a missing message is reported", () -> browser.text("#fetched").contains("99"));
  }

  @Test
  void subjectPageShowsTheLastFiftyMessages() {
    for (int i = 1; i <= 60; i++) {
      assertThat(cluster.client(1).publish("console.last", "message " + i)).isEqualTo(i);
    }

    open(1, "/subject/console.last");

    await("the last one", () -> watched(60).contains("message 60"));
    assertThat(watched(11)).contains("message 11");
    assertThat(watched(10)).isEmpty();
  }

  @Test
  void subjectsAreSearchedAndPaged() {
    open(1, "/subjects");
    await("the first level", () -> subjects().contains("orders.>"));
    screenshot("tree");
    browser.click("[data-key='orders.'] a");
    await(
        "the first page",
        () -> subjects().size() == PAGE && subjects().get(0).equals("orders.000"));
    screenshot("subjects");
    browser.click(".paging button:last-of-type");
    await("the second page", () -> subjects().get(0).equals("orders.050"));
    browser.script("document.activeElement.blur()");
    browser.press("n");
    await("the third page", () -> subjects().get(0).equals("orders.100"));
    browser.press("b");
    await("back", () -> subjects().get(0).equals("orders.050"));

    browser.type("#search", "24");
    await("ten of them", () -> subjects().size() == 10 && subjects().get(9).equals("orders.249"));
    browser.type("#search", "x");
    await("none of them", () -> text().contains("No subjects match this"));
  }

  @Test
  void aSlowSubscriptionAtAnotherNodeIsShown() {
    PublishBatchRequest.Builder batch = PublishBatchRequest.newBuilder();
    for (int i = 0; i < 300; i++) {
      batch.addMessages(message("console.slow", "x".repeat(10_000)));
    }
    assertThat(cluster.client(1).broker(TIMEOUT).publishBatch(batch.build()).getResultsCount())
        .isEqualTo(300);
    ClientCall<SubscribeRequest, MessageResponse> slow =
        cluster
            .client(3)
            .channel()
            .newCall(BrokerGrpc.getSubscribeMethod(), io.grpc.CallOptions.DEFAULT);
    try {
      slow.start(new ClientCall.Listener<>() {}, new Metadata());
      slow.sendMessage(
          SubscribeRequest.newBuilder().setSubject("console.slow").setFromId(1).build());
      slow.halfClose(); // without requesting any message

      open(1, "/subscriptions");
      await("it is shown", () -> text().matches("(?s).*console\\.slow.*not reading.*"));
      assertThat(rows("Subscriptions, furthest behind first", 3))
          .first()
          .asString()
          .matches("[1-9][0-9]*");
      screenshot("subscriptions");
    } finally {
      slow.cancel("the test is over", null);
    }
  }

  @Test
  void trafficPageAndBrokerctlNameTheBusiestSubjectOfAllNodes() throws Exception {
    for (int n = 1; n <= 3; n++) {
      for (int i = 0; i < 4; i++) {
        cluster.client(n).publish("console.hot", "x".repeat(1 << 20));
      }
    }
    for (int i = 0; i < 6; i++) {
      cluster.client(1).publish("console.local", "x".repeat(1 << 20));
    }

    open(1, "/traffic");
    await(
        "it is shown",
        () -> text().matches("(?s).*console\\.hot.*console\\.local.*127\\.0\\.0\\.1.*"));
    screenshot("traffic");
    assertThat(
            Shell.run("bin/brokerctl top --server 127.0.0.1:" + cluster.node(1).place().grpcPort()))
        .containsSubsequence(
            "SUBJECT", "console.hot", "console.local", "CLIENT", "127.0.0.1", "THROTTLED CLIENT");
  }

  @Test
  void managesAGroupAndItsDeadLetters() throws Exception {
    cluster.client(1).publish("console.invoices", "<b>first</b>");
    cluster.client(1).publish("console.invoices", "second");
    try (BrokerClient client =
        BrokerClient.connect("127.0.0.1:" + cluster.node(1).place().grpcPort())) {
      client
          .groups()
          .create("billing", GroupSettings.newBuilder().addSubjects("console.invoices").build())
          .join();
      try (Worker worker =
          client.consume("billing", delivery -> delivery.deadLetter("the customer is unknown"))) {
        await("both are dead letters", () -> client.groups().deadLetters("billing").count() == 2);
        worker.drain();
      }
    }

    open(1, "/groups");
    await("it is listed", () -> rows("Groups", 6).contains("2"));
    browser.click("[data-key='billing'] a");
    await("its dead letters", () -> rows("Dead letters", 2).equals(List.of("1", "2")));
    browser.click("[title='Read message 1 of console.invoices']");
    await("one is read", () -> browser.text("#letter pre").equals("<b>first</b>"));

    browser.click("[title='Resend message 1 of console.invoices']");
    await("it is resent", () -> browser.text(".letters .result").endsWith("as id 3"));
    browser.click("[title='Drop message 2 of console.invoices']");
    browser.confirm();
    await("none is left", () -> text().contains("No dead letters"));
    browser.script("window.scrollTo(0, 0)");
    browser.click("#pause");
    await("it is paused", () -> browser.text("#pause").equals("Resume"));
    browser.click("#pause");
    await("it is resumed", () -> browser.text(".facts dd").equals("active"));
  }

  @Test
  void groupPageShowsPendingWorkAndResendsFilteredDeadLetters() throws Exception {
    String longReason =
        "550 5.1.1 the recipient's server refused the message; see https://mail.example/errors/"
            + "0123456789abcdef".repeat(6);
    PublishBatchRequest.Builder batch = PublishBatchRequest.newBuilder();
    for (int i = 0; i < 700; i++) {
      batch.addMessages(message("mail." + i, "hello"));
    }
    CountDownLatch ends = new CountDownLatch(1);
    try (BrokerClient client =
        BrokerClient.connect("127.0.0.1:" + cluster.node(1).place().grpcPort())) {
      client
          .groups()
          .create("mailer", GroupSettings.newBuilder().addSubjects("mail.>").build())
          .join();
      for (String subject : List.of("mail.120", "mail.121", "mail.122", "mail.123")) {
        cluster.client(1).publish(subject, "fails");
      }
      try (Worker worker =
          client.consume(
              "mailer",
              delivery -> {
                switch (delivery.message().getSubject()) {
                  case "mail.120" -> delivery.deadLetter(longReason);
                  case "mail.121", "mail.122" -> delivery.deadLetter("a timeout");
                  case "mail.123" -> delivery.retry(Duration.ofHours(1), "the mailbox is busy");
                  default -> ends.await();
                }
              })) {
        open(1, "/group/mailer");
        await("three have ended", () -> rows("Dead letters", 1).size() == 3);
        await("one retries", () -> rows("Retrying messages", 5).contains("the mailbox is busy"));
        cluster.client(1).publish("mail.slow", "hangs");
        await("one is held", () -> rows("Held messages", 1).equals(List.of("mail.slow")));
        assertThat(cluster.client(1).broker(TIMEOUT).publishBatch(batch.build()).getResultsCount())
            .isEqualTo(700);
        await("the backlog is charted", () -> label(".plot").contains("not settled 702"));
        assertThat(
                browser.script("return document.querySelector('#no-worker').offsetHeight").number())
            .isZero();
        assertThat(
                browser
                    .script("return document.querySelector('.letters .name').offsetHeight")
                    .number())
            .as("height of a name beside a long reason")
            .isLessThan(30);
        browser.screen(1280, 1500, false);
        screenshot("group");
        worker.drain();
        ends.countDown();
      }
      assertThat(cluster.describe(1).getActivity().getDelivered()).isGreaterThanOrEqualTo(5);
    }
    await("a warning", () -> text().contains("no worker is connected"));
    screenshot("group-without-worker");
    browser.screen(360, 740, true);
    browser.script("document.querySelector('.letters').scrollIntoView()");
    assertFitsAPhoneAndIsLegible("phone-group");
    browser.screen(1280, 900, false);

    browser.type("#letter-reason", "timeout");
    await("two match", () -> rows("Dead letters", 1).equals(List.of("mail.121", "mail.122")));
    browser.click("#resend-all");
    browser.confirm();
    await("both are resent", () -> text().contains("resent 2 dead letters"));
    assertThat(
            cluster
                .client(1)
                .admin(TIMEOUT)
                .describeGroup(DescribeGroupRequest.newBuilder().setName("mailer").build())
                .getDeadLetters())
        .isOne();

    open(1, "/subject/mail.123");
    await("its position", () -> rows("Group positions", 3).equals(List.of("2")));
    screenshot("subject-positions");
    open(1, "/groups");
    await("it is marked", () -> rows("Groups", 2).contains("no worker"));
    screenshot("groups");
    open(1, "/");
    await("it is counted", () -> text().contains("without a worker"));
    screenshot("overview-groups");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"/", "/subjects", "/subject/orders.001", "/subscriptions", "/groups", "/traffic"})
  void pagesAreCompleteAndAccessibleOnAPhone(String page) {
    browser.screen(360, 740, true);
    for (String scheme : List.of("light", "dark")) {
      browser.scheme(scheme);
      open(1, page);
      await(
          "the page is there", () -> !text().isEmpty() && browser.text("#where").contains("ready"));
      assertFitsAPhoneAndIsLegible("phone-" + scheme + page.replace('/', '-'));
    }
  }

  private static void assertFitsAPhoneAndIsLegible(String name) {
    int width = browser.script("return document.documentElement.scrollWidth").number();
    assertThat(width).as("width of %s", name).isLessThanOrEqualTo(360);
    assertThat(AccessibilityCheck.unreadable(browser)).as(name).isEmpty();
    assertThat(AccessibilityCheck.nameless(browser)).as(name).isEmpty();
    screenshot(name);
  }

  @Test
  void supportsKeyboardOnlyNavigation() {
    open(1, "/");
    awaitAllUp();
    browser.press(Browser.TAB);
    assertThat(focused()).isEqualTo("Skip to the content");
    assertThat(
            browser.script("return getComputedStyle(document.activeElement).outlineStyle").text())
        .isEqualTo("solid");
    browser.press(Browser.ENTER + Browser.TAB);
    assertThat(label(":focus")).contains("Messages per second");
    browser.press(Browser.LEFT);
    await("the chart is read", () -> browser.text(".chart .unseen").contains("published"));

    browser.press("?");
    await("keys are explained", () -> browser.text("dialog[open]").contains("Keyboard"));
    browser.press(Browser.ESCAPE);
    await("and go away", () -> browser.text("dialog[open]").isEmpty());
    browser.press("2");
    await("subjects", () -> browser.text("h1").equals("Subjects"));
    browser.press("/" + "console.keys" + Browser.ENTER);
    await("the subject", () -> browser.text("h1").equals("console.keys"));
    await("it is watched at once", () -> browser.text(".watch .hint").contains("from id 1"));
    browser.press("w");
    assertThat(browser.text(".watch .hint")).isEqualTo("Not watching.");
    browser.press("w");
    await("it is watched", () -> browser.text(".watch .hint").contains("Watching from id 1"));
    browser.press(Browser.TAB + Browser.TAB + "typed");
    // Tab past the type, expiry and header fields to the button. The two tabs above moved past "all
    // subjects" to the body field.
    browser.press(Browser.TAB.repeat(4) + Browser.ENTER);
    await("it is published and seen", () -> watched(1).contains("typed"));
    browser.press("3");
    assertThat(browser.text("h1")).isEqualTo("Subscriptions");
  }

  // --- What users see

  private static void open(int node, String page) {
    int port = cluster.node(node).place().httpPort();
    browser.open("http://127.0.0.1:" + port + "/console/#" + page);
  }

  private static void await(String what, Callable<Boolean> condition) {
    Awaitility.await(what)
        .atMost(TIMEOUT)
        .pollDelay(Duration.ZERO)
        .pollInterval(POLL)
        .until(condition);
  }

  private static void awaitAllUp() {
    await("all nodes are up", () -> nodes().equals(List.of("n1 up", "n2 up", "n3 up")));
  }

  private static String text() {
    return browser.text("main");
  }

  private static List<String> nodes() {
    return browser.texts(
        """
        return [...document.querySelectorAll('tr[data-key^="n"]')]
            .map(row => row.dataset.key + ' ' + row.children[1].innerText);
        """);
  }

  private static List<String> subjects() {
    return browser.texts(
        "return [...document.querySelectorAll('td .name')].map(name => name.innerText)");
  }

  /** Returns a column of the table with this caption. */
  private static List<String> rows(String caption, int column) {
    return browser.texts(
        """
        const table = [...document.querySelectorAll('table')].find(t => t.caption.innerText === arguments[0]);
        return [...(table?.tBodies[0].rows ?? [])].map(row => row.cells[arguments[1] - 1].innerText);
        """,
        caption,
        Integer.toString(column));
  }

  private static String watched(int id) {
    return browser
        .script(
            "return document.querySelector('#watched [data-id=\"' + arguments[0] + '\"]')?.textContent ?? ''",
            Integer.toString(id))
        .text();
  }

  private static String label(String selector) {
    return browser
        .script(
            "return document.querySelector(arguments[0])?.getAttribute('aria-label') ?? ''",
            selector)
        .text();
  }

  private static String focused() {
    return browser.script("return document.activeElement.innerText").text();
  }

  private static void screenshot(String name) {
    browser.screenshot(Path.of("target", "console", name + ".png"));
  }
}

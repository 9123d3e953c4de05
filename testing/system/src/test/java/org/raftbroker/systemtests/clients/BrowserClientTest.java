package org.raftbroker.systemtests.clients;

import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.ListSubscriptionsRequest;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.AccessibilityCheck;
import org.raftbroker.systemtests.support.Browser;
import org.raftbroker.systemtests.support.ClientProgram;
import org.raftbroker.systemtests.support.Envoy;
import org.raftbroker.systemtests.support.SharedCluster;
import org.raftbroker.systemtests.support.TestLogs;

/**
 * Tests the web page in {@code clients/web} in a real Chromium. It uses a real Envoy and real
 * nodes, which are killed during the test. Screenshots are in {@code target/web}.
 */
@Tag("system")
@SharedCluster.Usual
@Tag("slow")
@ResourceLock(Browser.NETWORK_LOCK)
class BrowserClientTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(60);
  private static final Duration POLL = Duration.ofMillis(10);

  /** The number of lines to publish, kept below the page's message history limit. */
  private static final int LINES = 150;

  private static final int FEW = 20;

  private static final String LIMITED =
      "envoy_http_local_rate_limit_rate_limited{envoy_local_http_ratelimit_prefix=\"clients\"}";

  private static final String ALLOWED = "127.0.0.1";
  private static final String NOT_ALLOWED = "localhost";

  private final PortBlock nobody = PortBlock.reserve();
  private @TempDir Path directory;
  private PageServer pages;
  private Envoy envoy;
  private Browser browser;

  /** Starts the browser, and an Envoy that allows requests from these pages. */
  @BeforeEach
  void start(LocalCluster cluster, TestInfo test) throws InterruptedException {
    Browser.requireOrSkip();
    Path program = Envoy.programOrSkip();
    ClientProgram.build("web");
    Path logs =
        TestLogs.directory("BrowserClientTest")
            .resolve(test.getTestMethod().orElseThrow().getName());
    pages = new PageServer(ClientProgram.directory("web").resolve("dist"));
    envoy =
        Envoy.start(
            program,
            Envoy.Place.IN_FRONT_OF_ALL,
            cluster,
            Map.of(Envoy.NO_ORIGINS, Envoy.onlyOrigin(pages.origin(ALLOWED))),
            directory,
            logs.resolve("envoy.log"));
    browser =
        Browser.start(
            directory, logs.resolve("chromedriver.log"), envoy.certificates().asChromiumArgument());
    browser.screen(1280, 900, false);
  }

  @AfterEach
  void stop() {
    if (browser != null) {
      browser.close();
    }
    if (envoy != null) {
      envoy.close();
    }
    if (pages != null) {
      pages.close();
    }
    nobody.close();
  }

  @Test
  void publishAndWatchSurviveANodeKill(LocalCluster cluster) {
    // No server listens on the first address.
    String servers = "https://127.0.0.1:" + nobody.port(1) + "," + envoy.uri("");
    open(ALLOWED, servers, "web.live");
    browser.click("#watch-button");
    browser.type("#lines", "typed <b>here</b>");
    browser.click("#publish-button");
    await("what is typed is seen", () -> messages().equals(List.of("1 typed <b>here</b>")));
    assertThat(cluster.client(2).publish("web.live", "from elsewhere")).isEqualTo(2);
    await("both messages are seen", () -> messages().size() == 2);

    int serving = nodeWithSubscription(cluster, "web.live");
    String lines =
        IntStream.rangeClosed(3, LINES)
            .mapToObj(n -> "line " + n)
            .collect(Collectors.joining("\n"));
    retype("#lines", lines);
    browser.click("#publish-button");
    await("some are seen", () -> messages().size() >= FEW);
    cluster.node(serving).kill();
    assertThat(remainingLines()).as("lines to publish when the node died").isPositive();

    await(
        "all are published",
        () ->
            browser.text("#publish-state").equals("Published 148 of 148, the last one as id 150."));
    List<String> expected = new ArrayList<>(List.of("1 typed <b>here</b>", "2 from elsewhere"));
    IntStream.rangeClosed(3, LINES).forEach(n -> expected.add(n + " line " + n));
    await("all are seen", () -> messages().size() >= LINES);
    assertThat(messages()).isEqualTo(expected);
    assertThat(browser.text("#watch-state")).isEqualTo("Watching web.live.");
    assertThat(nodeWithSubscription(cluster, "web.live")).isNotEqualTo(serving);
    screenshot("live");
    assertThat(browser.errorOutput())
        .as("only the browser's own messages about failed requests")
        .isNotEmpty()
        .allMatch(line -> line.contains("Failed to load resource"));
  }

  @Test
  void consumesFromAGroupWithReceiveAndSettle(LocalCluster cluster) {
    try (BrokerClient admin =
        BrokerClient.connect("127.0.0.1:" + cluster.node(1).place().grpcPort())) {
      var settings =
          GroupSettings.newBuilder()
              .addSubjects("web.work")
              .setMaxBatchSize(10)
              .setRetryMinMillis(1);
      admin.groups().create("web", settings.build()).join();
      List.of("first", "fails once", "drains", "left")
          .forEach(body -> cluster.client(1).publish("web.work", body));
      open(ALLOWED, envoy.uri("").toString(), "web.work");

      browser.script(
          """
          const [url, drain] = [arguments[0], new AbortController()];
          window.seen = [];
          import("/raftbroker.js")
            .then(({ Client }) => new Client([url]).consume("web", (message) => {
              seen.push(`${message.id} ${message.attempt} ${message.lastFailure}`.trim());
              if (message.text() === "fails once" && message.attempt === 1) throw new Error("boom");
              if (message.text() === "drains") drain.abort();
            }, { signal: drain.signal }))
            .then(() => seen.push("ended well"), (error) => seen.push(`ended with ${error}`));
          """,
          envoy.uri("").toString());

      await(
          "the end",
          () -> browser.texts("return seen").stream().anyMatch(line -> line.startsWith("ended")));
      assertThat(browser.texts("return seen"))
          .containsExactly("1 1", "2 1", "2 2 Error: boom", "3 1", "ended well");
      assertThat(admin.groups().describe("web").join().getBacklog()).isEqualTo(1);
      admin.groups().delete("web").join();
    }
  }

  /** Regression test: the message was stored, but the page could not read the response. */
  @Test
  void allowedOriginReadsJsonResponsesAndErrors() {
    open(ALLOWED, envoy.uri("").toString(), "web.json");

    // The first request goes alone. Whenever Chromium declines Envoy's request for a client
    // certificate, it closes its other connections, including one that a request is about to use.
    List<String> responses =
        browser.texts(
            """
            const traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
            const post = (method, fields) => fetch(arguments[0] + method, {
              method: "POST",
              headers: { "content-type": "application/json", traceparent },
              body: JSON.stringify({ subject: "web.json", ...fields }),
            }).then(async (response) => `${response.status} ${await response.text()}`, String);
            return post("Publish", { body: "aGk=" }).then((first) =>
              Promise.all([first, post("Publish", { data: "aGk=" }), post("Fetch", { id: 9 })]));
            """,
            envoy.uri("/broker.Broker/").toString());

    assertThat(responses)
        .as(() -> "the browser reported " + browser.errorOutput())
        .noneMatch(response -> response.startsWith("TypeError"));
    assertThat(responses.get(0)).isEqualTo("200 {\"id\":\"1\"}");
    assertThat(responses.get(1)).startsWith("400").contains("unknown field 'data'");
    assertThat(responses.get(2)).startsWith("404").contains("ID_NOT_PUBLISHED");
  }

  @Test
  void showsTheErrorReasonAndContinues(LocalCluster cluster) {
    open(ALLOWED, envoy.uri("").toString(), "web..refused");
    browser.type("#lines", "kept");
    browser.click("#publish-button");
    await("the reason", () -> browser.text("#publish-state").contains("SUBJECT_INVALID"));
    assertThat(browser.text("#publish-state"))
        .matches("https:.*: INVALID_ARGUMENT SUBJECT_INVALID: .*\"web\\.\\.refused\".*");
    browser.click("#watch-button");
    await("the same reason", () -> browser.text("#watch-state").contains("SUBJECT_INVALID"));

    retype("#subject", "web.accepted");
    browser.click("#watch-button");
    browser.click("#publish-button");

    await("what was refused", () -> messages().equals(List.of("1 kept")));
    browser.click("#watch-button");
    await("the end", () -> browser.text("#watch-state").equals("Not watching."));
    assertThat(cluster.client(1).publish("web.accepted", "meanwhile")).isEqualTo(2);
    browser.click("#watch-button");
    await("nothing was missed", () -> messages().equals(List.of("1 kept", "2 meanwhile")));

    retype("#fetch-id", "2");
    browser.click("#fetch .primary");
    await("it is fetched", () -> browser.text("#fetch-state").equals("2: meanwhile"));
    retype("#fetch-id", "9");
    browser.click("#fetch .primary");
    await(
        "a missing message is reported",
        () -> browser.text("#fetch-state").contains("NOT_FOUND ID_NOT_PUBLISHED: "));
  }

  @Test
  void honoursTheRateLimitRetryDelay(LocalCluster cluster) {
    envoy.changeLimits(Map.of(Envoy.PUBLISH_LIMIT, Envoy.publishLimit(1)));
    // Probe from another client, so that the page's own rate limit is not used up.
    try (NodeClient another = envoy.clientAt("127.0.0.2")) {
      await("the limit holds", () -> isLimited(another));
    }
    double limited = envoy.metric(LIMITED);
    open(ALLOWED, envoy.uri("").toString(), "web.limited");
    browser.click("#watch-button");
    browser.type("#lines", "a\nb\nc\nd\ne\nf");
    browser.click("#publish-button");

    await("all are published", () -> browser.text("#publish-state").startsWith("Published 6 of 6"));
    await("and seen", () -> messages().equals(List.of("1 a", "2 b", "3 c", "4 d", "5 e", "6 f")));
    // The token bucket refills during a slow publish, so not every later message is rejected.
    assertThat(envoy.metric(LIMITED) - limited).as("at most two per message").isBetween(1.0, 10.0);
    assertThat(cluster.client(1).publish("web.limited", "g")).isEqualTo(7);
  }

  private static boolean isLimited(NodeClient client) {
    try {
      return client.publish("web.another", "within the limit") == 0;
    } catch (StatusRuntimeException e) {
      assertThat(e.getStatus().getCode()).isEqualTo(Status.Code.RESOURCE_EXHAUSTED);
      return true;
    }
  }

  @Test
  void browserBlocksAPageFromAnotherOrigin(LocalCluster cluster) {
    open(NOT_ALLOWED, envoy.uri("").toString(), "web.elsewhere");
    browser.type("#lines", "not for this page");
    browser.click("#publish-button");

    List<String> errorOutput = new ArrayList<>();
    await(
        "the browser says so",
        () -> {
          errorOutput.addAll(browser.errorOutput());
          return errorOutput.stream().anyMatch(line -> line.contains("blocked by CORS policy"));
        });
    await("so does the page", () -> browser.text("#publish-state").contains("origin"));
    assertThat(cluster.client(1).publish("web.elsewhere", "the first")).isEqualTo(1);
  }

  @Test
  void pagesAreCompleteAndAccessibleOnAPhone(LocalCluster cluster) {
    assertThat(cluster.client(1).publish("web.phone", "wide ".repeat(40))).isEqualTo(1);
    browser.screen(360, 740, true);
    for (String scheme : List.of("light", "dark")) {
      browser.scheme(scheme);
      open(ALLOWED, envoy.uri("").toString(), "web.phone");
      browser.click("#watch-button");
      await("the message", () -> messages().size() == 1);
      int width = browser.script("return document.documentElement.scrollWidth").number();
      assertThat(width).isLessThanOrEqualTo(360);
      assertThat(AccessibilityCheck.unreadable(browser)).as(scheme).isEmpty();
      assertThat(AccessibilityCheck.nameless(browser)).as(scheme).isEmpty();
      screenshot("phone-" + scheme);
    }
  }

  private void open(String host, String servers, String subject) {
    String query = "servers=" + encoded(servers) + "&subject=" + encoded(subject);
    browser.open(pages.origin(host) + "/?" + query);
  }

  /** Replaces the text in one step, like pasting. */
  private void retype(String selector, String text) {
    browser.script("document.querySelector(arguments[0]).value = arguments[1]", selector, text);
  }

  private static String encoded(String text) {
    return URLEncoder.encode(text, StandardCharsets.UTF_8);
  }

  private List<String> messages() {
    return browser.texts(
        """
        return [...document.querySelectorAll('#messages li')].reverse()
            .map(row => row.children[0].innerText + ' ' + row.children[2].innerText);
        """);
  }

  private int remainingLines() {
    return browser
        .script("return document.querySelector('#lines').value.split('\\n').length - 1")
        .number();
  }

  /** Returns the node that serves the only subscription to a subject. */
  private static int nodeWithSubscription(LocalCluster cluster, String subject) {
    return IntStream.rangeClosed(1, cluster.size())
        .filter(n -> cluster.node(n).isRunning())
        .filter(n ->
            cluster
                .client(n)
                .admin(TIMEOUT)
                .listSubscriptions(ListSubscriptionsRequest.getDefaultInstance())
                .getSubscriptionsList()
                .stream()
                .anyMatch(subscription -> subscription.getSubject().equals(subject)))
        .findFirst()
        .orElseThrow();
  }

  private static void await(String what, Callable<Boolean> condition) {
    Awaitility.await(what)
        .atMost(TIMEOUT)
        .pollDelay(Duration.ZERO)
        .pollInterval(POLL)
        .until(condition);
  }

  private void screenshot(String name) {
    browser.script("scrollTo(0, 0)");
    browser.screenshot(Path.of("target", "web", name + ".png"));
  }
}

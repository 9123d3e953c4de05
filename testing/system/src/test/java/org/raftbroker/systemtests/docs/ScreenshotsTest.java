package org.raftbroker.systemtests.docs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.raftbroker.systemtests.support.Browser;
import org.raftbroker.systemtests.support.FixedPorts;
import org.raftbroker.systemtests.support.Shell;
import org.raftbroker.systemtests.support.TestLogs;

/**
 * Takes the documentation's screenshots of the console, while a {@link Shop} uses the quickstart's
 * cluster. {@code docs/screenshots} copies them from {@code target/screenshots}.
 */
@Tag("system")
@Tag("slow")
@Isolated // uses the documented ports, and shows latencies
class ScreenshotsTest {
  private static final String CONSOLE = "http://127.0.0.1:9391/console/#";
  private static final Duration TIMEOUT = Duration.ofMinutes(4);

  /** The number of orders that almost fills the charts' first span of a minute. */
  private static final int ORDERS_PER_CHART = 55 * Shop.ORDERS_PER_SECOND;

  @TempDir Path directory;

  @Test
  void consoleShowsAClusterAtWork() throws Exception {
    Browser.requireOrSkip();
    FixedPorts.requireOrSkip();
    String dev = "bin/brokerctl dev --dir " + directory.resolve("data");
    Shell.run(dev + " up");
    try (Shop shop = new Shop("127.0.0.1:9091", "127.0.0.1:9092", "127.0.0.1:9093");
        Browser browser =
            Browser.start(directory, TestLogs.directory("ScreenshotsTest.chromedriver.log"))) {
      browser.scheme("light");
      awaitOrders(shop, ORDERS_PER_CHART / 2); // lets the JIT compilers finish
      takeGroup(browser, shop);
      takeSubject(browser);
      takeOverviews(browser, shop);
    } finally {
      Shell.run(dev + " down");
    }
  }

  private static void takeGroup(Browser browser, Shop shop) {
    browser.screen(1280, 1500, false);
    browser.open(CONSOLE + "/group/billing");
    awaitOrders(shop, ORDERS_PER_CHART / 2);
    take(browser, "group", Shop.DECLINED, Shop.BANK_BUSY);
  }

  private static void takeSubject(Browser browser) {
    browser.screen(1280, 900, false);
    browser.open(CONSOLE + "/subject/" + Shop.STOCK);
    awaitText(browser, "remaining");
    browser.script("document.querySelector('#fetch-id').value = '1'");
    browser.click("#fetch .primary");
    take(browser, "subject", "\"remaining\": ");
  }

  private void takeOverviews(Browser browser, Shop shop) throws Exception {
    browser.open("about:blank");
    browser.open(CONSOLE + "/");
    awaitOrders(shop, ORDERS_PER_CHART);
    assertThat(browser.text("body")).contains(Shell.run("bin/version"));
    take(browser, "overview", "3 of 3", "dead letters");
    browser.scheme("dark");
    take(browser, "overview-dark", "3 of 3");
    browser.screen(390, 844, true);
    take(browser, "phone", "3 of 3");

    browser.scheme("light");
    browser.screen(1280, 900, false);
    long pid = Long.parseLong(Files.readString(directory.resolve("data/n3/broker.pid")).strip());
    ProcessHandle.of(pid).orElseThrow().destroyForcibly();
    awaitOrders(shop, ORDERS_PER_CHART / 4);
    take(browser, "node-failed", "2 of 3", "n3 has failed");
  }

  private static void awaitOrders(Shop shop, int more) {
    long target = shop.billedOrders() + more;
    await().atMost(TIMEOUT).until(() -> shop.billedOrders() >= target);
  }

  private static void awaitText(Browser browser, String... texts) {
    await().atMost(TIMEOUT).untilAsserted(() -> assertThat(browser.text("body")).contains(texts));
  }

  private static void take(Browser browser, String name, String... expectedTexts) {
    awaitText(browser, expectedTexts);
    browser.screenshot(Path.of("target", "screenshots", name + ".png"));
  }
}

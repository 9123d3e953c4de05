package org.raftbroker.systemtests.support;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.awaitility.Awaitility;
import org.openqa.selenium.By;
import org.openqa.selenium.Keys;
import org.openqa.selenium.NoAlertPresentException;
import org.openqa.selenium.OutputType;
import org.openqa.selenium.chrome.ChromeDriver;
import org.openqa.selenium.chrome.ChromeDriverService;
import org.openqa.selenium.chrome.ChromeOptions;
import org.openqa.selenium.interactions.Actions;
import org.openqa.selenium.logging.LogType;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.systemtests.monitoring.Yaml;

/** A headless Chromium, controlled with Selenium. Not thread-safe. */
public final class Browser implements AutoCloseable {
  /** Held by tests that add network interfaces, upon which Chromium fails its open requests. */
  public static final String NETWORK_LOCK = "network interfaces";

  public static final String TAB = Keys.TAB.toString();
  public static final String ENTER = Keys.ENTER.toString();
  public static final String ESCAPE = Keys.ESCAPE.toString();
  public static final String LEFT = Keys.LEFT.toString();

  private static final Duration TIMEOUT = Duration.ofSeconds(60);

  private final PortBlock ports;
  private final ChromeDriver driver;

  private Browser(PortBlock ports, ChromeDriver driver) {
    this.ports = ports;
    this.driver = driver;
  }

  public static void requireOrSkip() {
    Program.requireOrSkip("apt-get install chromium chromium-driver", "chromium", "chromedriver");
  }

  /** Starts Chromium with additional arguments, and stores its profile in {@code directory}. */
  public static Browser start(Path directory, Path log, String... arguments) {
    ChromeOptions options = new ChromeOptions();
    options.addArguments(
        "--headless",
        "--no-sandbox", // the sandbox does not work as root
        "--disable-gpu",
        "--disable-quic",
        "--disable-dev-shm-usage",
        "--disable-component-update",
        "--hide-scrollbars",
        "--log-net-log=" + log.resolveSibling("network.json"), // says why a request was aborted
        "--user-data-dir=" + directory.resolve("chromium"));
    options.addArguments(arguments);
    options.setCapability(ChromeOptions.LOGGING_PREFS, Map.of(LogType.BROWSER, "ALL"));
    write(log, new byte[0]);
    PortBlock ports = PortBlock.reserve();
    try {
      // An explicit executable prevents Selenium Manager from downloading a driver.
      ChromeDriverService service =
          new ChromeDriverService.Builder()
              .usingDriverExecutable(Program.find("chromedriver").orElseThrow().toFile())
              .usingPort(ports.port(1))
              .withTimeout(TIMEOUT)
              .withLogFile(log.toFile())
              .build();
      return new Browser(ports, new ChromeDriver(service, options));
    } catch (RuntimeException e) {
      ports.close();
      throw e;
    }
  }

  public void open(String url) {
    driver.get(url);
  }

  /** Runs JavaScript in the page, passing the given strings as {@code arguments}. */
  public Yaml script(String body, String... arguments) {
    return new Yaml(driver.executeScript(body, (Object[]) arguments));
  }

  /** Runs JavaScript that returns a list of strings. */
  public List<String> texts(String body, String... arguments) {
    return script(body, arguments).items().stream().map(Yaml::text).toList();
  }

  /** Returns the visible text of the first matching element, or "" if no element matches. */
  public String text(String selector) {
    return script("return document.querySelector(arguments[0])?.innerText ?? ''", selector).text();
  }

  public void click(String selector) {
    driver.findElement(By.cssSelector(selector)).click();
  }

  /** Waits for a {@code confirm()} dialog and accepts it. */
  public void confirm() {
    Awaitility.await()
        .atMost(TIMEOUT)
        .ignoreException(NoAlertPresentException.class)
        .untilAsserted(() -> driver.switchTo().alert().accept());
  }

  public void type(String selector, String text) {
    driver.findElement(By.cssSelector(selector)).sendKeys(text);
  }

  public void press(String keys) {
    new Actions(driver).sendKeys(keys).perform();
  }

  /** Sets the screen size in CSS pixels. */
  public void screen(int width, int height, boolean phone) {
    driver.executeCdpCommand(
        "Emulation.setDeviceMetricsOverride",
        Map.of("width", width, "height", height, "deviceScaleFactor", 1, "mobile", phone));
  }

  /** Sets the preferred color scheme: {@code light} or {@code dark}. */
  public void scheme(String name) {
    driver.executeCdpCommand(
        "Emulation.setEmulatedMedia",
        Map.of("features", List.of(Map.of("name", "prefers-color-scheme", "value", name))));
  }

  /** Returns the browser's log messages since the last call. */
  public List<String> errorOutput() {
    return driver.manage().logs().get(LogType.BROWSER).getAll().stream()
        .filter(entry -> !entry.getMessage().startsWith("chrome://")) // the initial tab
        .map(entry -> entry.getLevel() + ": " + entry.getMessage())
        .toList();
  }

  public void screenshot(Path file) {
    write(file, driver.getScreenshotAs(OutputType.BYTES));
  }

  private static void write(Path file, byte[] content) {
    try {
      Files.createDirectories(file.getParent());
      Files.write(file, content);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  @Override
  public void close() {
    try (ports) {
      driver.quit();
    }
  }
}

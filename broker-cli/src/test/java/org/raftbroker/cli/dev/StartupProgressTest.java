package org.raftbroker.cli.dev;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.raftbroker.backup.BackupException;

/**
 * Regression tests: restoring a database tier backup without databases waited silently for six
 * hours.
 */
final class StartupProgressTest {
  private final List<String> output = new ArrayList<>();
  private final StartupProgress progress = new StartupProgress(output::add);
  private HttpServer server;
  private volatile String reason = "";

  @BeforeEach
  void serveReadiness() throws IOException {
    server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext(
        "/readyz",
        exchange -> {
          String body = "{\"ready\":%s,\"reasons\":[\"%s\"]}\n".formatted(reason.isEmpty(), reason);
          exchange.sendResponseHeaders(reason.isEmpty() ? 200 : 503, body.length());
          exchange.getResponseBody().write(body.getBytes(UTF_8));
          exchange.close();
        });
    server.start();
  }

  @AfterEach
  void stop() {
    server.stop(0);
  }

  @Test
  void reportsChangedReasonsDuringASlowStartup() {
    assertThat(poll(5, "starting")).isFalse();
    assertThat(poll(30, "restoring shard 0")).isFalse();
    assertThat(poll(31, "restoring shard 1")).isFalse();
    assertThat(poll(60, "no leader")).isFalse();
    assertThat(poll(600, "no leader")).isFalse();
    assertThat(poll(700, "")).isTrue();

    assertThat(output)
        .containsExactly(
            "n1 is not ready yet: restoring shard 0", "n1 is not ready yet: no leader");
  }

  @Test
  void failsImmediatelyIfTheBackupRequiresDatabases() {
    assertThatThrownBy(() -> poll(1, "cannot restore: " + BackupException.NEEDS_DATABASES))
        .hasMessageContainingAll("dev down --delete", "--settings", "archive.enabled");
  }

  private boolean poll(int seconds, String currentReason) {
    reason = currentReason;
    LocalNode node = new LocalNode(Path.of("data"), 1, server.getAddress().getPort() - 9391);
    return progress.poll(node, Duration.ofSeconds(seconds));
  }
}

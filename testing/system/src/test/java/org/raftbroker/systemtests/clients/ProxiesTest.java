package org.raftbroker.systemtests.clients;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.ClientDriver;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Repository;
import org.raftbroker.systemtests.support.SharedCluster;
import org.raftbroker.systemtests.support.Shell;

/** Runs all libraries through the configurations in {@code docs/operations/proxies.md}. */
@Tag("system")
@Tag("slow")
@SharedCluster.Usual
class ProxiesTest {
  private static final int BURST = 300;

  private final List<ClientDriver> clients = new ArrayList<>();
  private LocalCluster cluster;
  private Path directory;
  private int port;
  private @Nullable Shell proxy;

  @BeforeEach
  void start(LocalCluster shared, @TempDir Path temporary) throws Exception {
    cluster = shared;
    directory = temporary;
    for (String language : List.of("java", "go", "python", "node")) {
      clients.add(ClientDriver.start(language));
    }
    try (ServerSocket free = new ServerSocket(0)) {
      port = free.getLocalPort();
    }
  }

  @AfterEach
  void stop() throws IOException {
    clients.forEach(ClientDriver::close);
    if (proxy != null) {
      proxy.close();
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"nginx", "haproxy"})
  void documentedConfigurationPassesLargeMessagesAndSurvivesANodeFailure(String program)
      throws Exception {
    connectThrough(program, documented(program));
    for (ClientDriver client : clients) {
      client.subscribe(program + ".followed", 0);
      client.send("start", program + ".large", 1, 2 << 20);
      client.send("start", program + ".burst", BURST, 10_000);
    }

    cluster.node(1).kill();

    assertThat(clients)
        .allSatisfy(client ->
            assertThat(client.await("finished", BURST + 1))
                .allMatch(line -> line.endsWith(" true")));
    assertThat(clients.get(0).publish(program + ".followed", "a")).isEqualTo("1");
    assertThat(clients)
        .allSatisfy(client -> assertThat(client.await("received", 1)).containsExactly("1 a"));
  }

  /**
   * Regression test: each new stream resent the whole burst, and was reset before its first result.
   */
  @Test
  void defaultSizeLimitOfNginxFailsOnlyALargerMessage() throws Exception {
    connectThrough("nginx", documented("nginx").replace("client_max_body_size 0;", ""));
    Map<Integer, Integer> sizes = Map.of(100, 2_000_000, 200, 950_000);

    for (ClientDriver client : clients) {
      for (int tag = 0; tag < BURST; tag++) {
        client.send("track", "limited." + client, tag, sizes.getOrDefault(tag, 10_000));
      }
    }

    assertThat(clients)
        .allSatisfy(client -> {
          assertThat(client.await("tracked limited." + client, BURST))
              .filteredOn(result -> !result.endsWith(" stored"))
              .singleElement()
              .asString()
              .startsWith("100 ")
              .contains("client_max_body_size");
          assertThat(client.publish("limited." + client, "last")).isEqualTo("" + BURST);
        });
  }

  /** Returns the guide's configuration, with this test's ports. */
  private String documented(String program) throws IOException {
    String guide = Files.readString(Repository.ROOT.resolve("docs/operations/proxies.md"));
    String configuration =
        guide
            .replaceFirst("(?s).*```" + program + "\n(.*?)```.*", "$1")
            .replace(":9080", ":" + port);
    for (int n = 1; n <= 3; n++) {
      var place = cluster.node(n).place();
      configuration =
          configuration
              .replace(":909" + n, ":" + place.grpcPort())
              .replace(" 939" + n, " " + place.httpPort());
    }
    return configuration;
  }

  private void connectThrough(String program, String configuration) throws Exception {
    Program.skipUnless(Shell.succeeds(program + " -v"), program);
    Path file = directory.resolve("proxy.conf");
    if (program.equals("nginx")) {
      String paths =
          Stream.of("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
              .map(kind -> kind + "_temp_path " + kind + ";")
              .collect(Collectors.joining());
      Files.writeString(
          file,
          "daemon off; master_process off; pid pid; error_log stderr; events {} http { access_log off; %s %s }"
              .formatted(paths, configuration));
      proxy = Shell.start("nginx -e stderr -p %s -c %s".formatted(directory, file));
    } else {
      proxy = Shell.start("haproxy -db -n 100 -f " + Files.writeString(file, configuration));
    }
    Awaitility.await()
        .ignoreException(ConnectException.class)
        .untilAsserted(() -> new Socket(InetAddress.getLoopbackAddress(), port).close());
    for (ClientDriver client : clients) {
      client.connect("127.0.0.1:" + port);
      assertThat(client.publish(program + ".first", "")).containsOnlyDigits();
    }
  }
}

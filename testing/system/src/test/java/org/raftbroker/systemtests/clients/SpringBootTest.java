package org.raftbroker.systemtests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.Subscription;
import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.ClientProgram;
import org.raftbroker.systemtests.support.SharedCluster;
import org.raftbroker.systemtests.support.Shell;

/** Tests the Spring Boot starter and the JUnit extension in an empty project. */
@Tag("system")
@Tag("slow")
@SharedCluster.Usual
public class SpringBootTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(2);
  private static final String MAVEN_TEST =
      "env RAFTBROKER_HOME=\"$PWD\" mvn -B -ntp -DargLine=-XX:TieredStopAtLevel=1 test -f ";

  @BeforeEach
  void build() throws InterruptedException {
    ClientProgram.build("spring");
  }

  @ParameterizedTest
  @CsvSource({
    "4.0.11, spring-boot-starter",
    "4.1.1, spring-boot-starter-actuator",
    "4.2.1, spring-boot-starter-actuator"
  })
  void readmeProjectPassesItsTest(String version, String starter) throws Exception {
    Path project = ClientProgram.directory("spring");
    String pom =
        Files.readString(project.resolve("pom.xml"))
            .replaceFirst("<version>4.*</version>", "<version>" + version + "</version>")
            .replace("spring-boot-starter-actuator", starter);
    Path changed = Files.writeString(project.resolve("pom-" + version + ".xml"), pom);

    String printed = Shell.run(MAVEN_TEST + changed);

    assertThat(printed).contains("(v" + version + ")", "Tests run: 1, Failures: 0, Errors: 0");
  }

  @Test
  void starterTestPasses(@TempDir Path project) throws Exception {
    Path readme = ClientProgram.directory("spring");
    String database =
        """
        <dependencies>
        <dependency><groupId>com.h2database</groupId><artifactId>h2</artifactId></dependency>
        <dependency>
          <groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-jdbc</artifactId>
        </dependency>
        """;
    Files.writeString(
        project.resolve("pom.xml"),
        Files.readString(readme.resolve("pom.xml"))
            .replace("<dependencies>", database)
            .replace("${project.baseUri}", readme.toUri().toString()));
    Files.copy(
        readme.resolve("../../spring/StarterTest.java"),
        Files.createDirectories(project.resolve("src/test/java")).resolve("StarterTest.java"));

    assertThat(Shell.run(MAVEN_TEST + project)).contains("-- in StarterTest");
  }

  /** Regression test: unawaited publishes overtook each other, and shutdown dropped them. */
  @Test
  void unawaitedPublishesAreStoredInOrderAcrossALeaderKill(LocalCluster cluster)
      throws InterruptedException {
    String[] all =
        Stream.of(1, 2, 3)
            .map(n -> "127.0.0.1:" + cluster.node(n).place().grpcPort())
            .toArray(String[]::new);
    try (BrokerClient admin = BrokerClient.connect(all);
        ClientProgram application =
            ClientProgram.start(
                "spring",
                "--raftbroker.addresses=" + String.join(",", all),
                "--raftbroker.listener.auto-startup=false")) {
      cluster.client(1).publish("spring-order", "0");
      int leader = cluster.leaderOf(admin.subjects().describe("spring-order").join().getShard());
      application.input("send spring-order");
      await().atMost(TIMEOUT).until(() -> !application.printed("sent").isEmpty());

      cluster.node(leader).kill();
      application.input("continue");

      assertThat(application.awaitEnd(TIMEOUT)).isZero();
      assertThat(admin.publish("spring-order", ByteString.EMPTY).join()).isEqualTo(10_002);
      Subscription stored = admin.subscribe("spring-order", StartAt.earliest());
      for (int i = 0; i <= 10_000; i++) {
        assertThat(stored.next().getBody().toStringUtf8()).isEqualTo("" + i);
      }
    }
  }

  @Test
  void listenerConnectsToANodeThatStartsLater(LocalCluster cluster) {
    cluster.node(1).kill();
    try (BrokerClient admin = BrokerClient.connect(address(cluster));
        ClientProgram application =
            ClientProgram.start(
                "spring", "--raftbroker.addresses=" + address(cluster), "--group=spring-early")) {
      awaitState(application, "DOWN 0");

      cluster.restart(1);
      admin.publish("spring-early.1", ByteString.copyFromUtf8("{\"millis\": 0}")).join();

      awaitState(application, "UP 1");
      admin.groups().delete("spring-early").join();
    }
  }

  @Test
  void sigtermLetsARunningListenerFinish(LocalCluster cluster) throws InterruptedException {
    try (BrokerClient admin = BrokerClient.connect(address(cluster));
        ClientProgram application = start(cluster, "spring-stop")) {
      cluster.client(1).publish("spring-stop.1", "{\"millis\": 3000}");
      await().atMost(TIMEOUT).until(() -> !application.printed("started").isEmpty());

      application.terminate();

      application.awaitEnd(TIMEOUT);
      assertThat(application.printed("finished")).containsExactly("spring-stop.1");
      assertThat(admin.groups().describe("spring-stop").join().getSettled()).isEqualTo(1);
      admin.groups().delete("spring-stop").join();
    }
  }

  @Test
  void aListenerThatOutlastsTheDrainIsLogged(LocalCluster cluster) throws InterruptedException {
    try (BrokerClient admin = BrokerClient.connect(address(cluster));
        ClientProgram application =
            start(cluster, "spring-late", "--raftbroker.drain-timeout=1s")) {
      cluster.client(1).publish("spring-late.1", "{\"millis\": 600000}");
      await().atMost(TIMEOUT).until(() -> !application.printed("started").isEmpty());

      application.terminate();

      application.awaitEnd(TIMEOUT);
      assertThat(application.printed())
          .anyMatch(line -> line.contains("listener of spring-late has stopped"));
      admin.groups().delete("spring-late").join();
    }
  }

  @Test
  void deadLettersUnreadableBodyAndReportsTerminatedListenerInHealth(LocalCluster cluster) {
    try (BrokerClient admin = BrokerClient.connect(address(cluster));
        ClientProgram application =
            start(cluster, "spring-health", "--raftbroker.listener.exit-on-failure=false")) {
      cluster.client(1).publish("spring-health.1", "no JSON");
      cluster.client(1).publish("spring-health.1", "null");
      cluster.client(1).publish("spring-health.1", "{\"millis\": 0}");

      awaitState(application, "UP 1");
      assertThat(admin.groups().deadLetters("spring-health"))
          .extracting(DeadLetter::getId, DeadLetter::getAttempts)
          .containsExactly(tuple(1L, 1), tuple(2L, 1));

      admin.groups().delete("spring-health").join();

      awaitState(application, "DOWN 1");
    }
  }

  @Test
  void timesOutAHangingListenerAndExitsWhenItsWorkerFails(LocalCluster cluster)
      throws InterruptedException {
    try (BrokerClient admin = BrokerClient.connect(address(cluster));
        ClientProgram application =
            start(cluster, "spring-exit", "--raftbroker.listener.timeout=200ms")) {
      cluster.client(1).publish("spring-exit.1", "{\"millis\": 600000}");
      await().atMost(TIMEOUT).until(() -> application.printed("started").size() > 1);

      admin.groups().delete("spring-exit").join();

      assertThat(application.awaitEnd(TIMEOUT)).isEqualTo(1);
    }
  }

  private static ClientProgram start(LocalCluster cluster, String group, String... options) {
    Stream<String> usual =
        Stream.of("--raftbroker.addresses=" + address(cluster), "--group=" + group);
    ClientProgram application =
        ClientProgram.start(
            "spring", Stream.concat(usual, Stream.of(options)).toArray(String[]::new));
    awaitState(application, "UP 0");
    return application;
  }

  /** Waits until the application reports this health and this number of finished jobs. */
  public static void awaitState(ClientProgram application, String state) {
    await()
        .atMost(TIMEOUT)
        .pollInterval(Duration.ofMillis(500))
        .failFast(
            () -> assertThat(application.isRunning()).as("%s", application.printed()).isTrue())
        .untilAsserted(() -> {
          application.input("state");
          assertThat(application.printed("state")).contains(state);
        });
  }

  private static String address(LocalCluster cluster) {
    return "127.0.0.1:" + cluster.node(1).place().grpcPort();
  }
}

package org.raftbroker.systemtests.clients;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.proto.admin.DescribeSubjectRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.GroupStart;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.ClientProgram;
import org.raftbroker.systemtests.support.Receiver;
import org.raftbroker.systemtests.support.SharedCluster;
import org.raftbroker.systemtests.support.Shell;

/** Runs the example programs from the client READMEs in empty projects, and tests grpcurl. */
@Tag("system")
@SharedCluster.Usual
@Tag("slow")
class ClientsTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  @ParameterizedTest
  @ValueSource(strings = {"java", "go", "python", "node"})
  void readmeProgramRunsAsWritten(String language, LocalCluster cluster)
      throws InterruptedException {
    ClientProgram.build(language);

    try (ClientProgram hello = ClientProgram.start(language + "-hello", address(cluster, 1))) {
      assertThat(hello.awaitEnd(TIMEOUT))
          .as("exit code; it said: %s", hello.errorOutput())
          .isZero();
      assertThat(String.join(" ", hello.printed())).matches("published (\\d+) received \\1 hello");
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"java", "go", "python", "node"})
  void readmeWorkerRunsAsWritten(String language, LocalCluster cluster)
      throws InterruptedException {
    ClientProgram.build(language);
    try (BrokerClient admin = BrokerClient.connect(address(cluster, 1));
        ClientProgram worker = startWorker(language, admin, cluster)) {
      cluster.client(2).publish("orders.17", "paid");
      Awaitility.await()
          .atMost(TIMEOUT)
          .until(() -> !worker.printed().isEmpty() || !worker.isRunning());

      worker.terminate();

      assertThat(worker.awaitEnd(TIMEOUT))
          .as("exit code; it said: %s", worker.errorOutput())
          .isEqualTo(language.equals("java") ? 143 : 0);
      assertThat(worker.printed()).containsExactly("paid");
      assertThat(admin.groups().describe("billing").join().getBacklog()).isZero();
      admin.groups().delete("billing").join();
    }
  }

  @ParameterizedTest
  @CsvSource({
    "go, go test ., ok",
    "python, .venv/bin/python -m pytest -p no:cacheprovider tests, passed",
    "node, node --test, fail 0"
  })
  void nativeUnitTestsPass(String language, String command, String summary) throws Exception {
    ClientProgram.build(language);

    assertThat(Shell.run("sh -c 'cd clients/%s && %s'".formatted(language, command)))
        .contains(summary);
  }

  @Test
  void nodeWorkerThreadKeepsItsLeaseWhileItBlocks(LocalCluster cluster)
      throws InterruptedException {
    ClientProgram.build("node");
    try (BrokerClient admin = BrokerClient.connect(address(cluster, 1))) {
      var settings = GroupSettings.newBuilder().addSubjects("rendering").setLeaseMillis(1000);
      admin.groups().create("rendering", settings.build()).join();
      cluster.client(1).publish("rendering", "3000");

      try (ClientProgram worker = ClientProgram.start("node-threads", address(cluster, 1))) {
        Awaitility.await()
            .atMost(TIMEOUT)
            .until(() -> admin.groups().describe("rendering").join().getSettled() == 1);
        assertThat(worker.printed()).containsExactly("rendered in attempt 1");
      }
      admin.groups().delete("rendering").join();
    }
  }

  @TestFactory
  Stream<DynamicTest> nodePackageWorksInEachKindOfProject() throws Exception {
    ClientProgram.build("node");

    return Shell.checksOf("clients/node/check-consumers");
  }

  @Test
  void pythonReadmeTestStartsItsOwnNode() throws Exception {
    ClientProgram.build("python");
    String pytest = "clients/target/python/.venv/bin/python -m pytest -p no:cacheprovider";

    assertThat(
            Shell.run(
                "env RAFTBROKER_HOME=\"$PWD\" " + pytest + " clients/target/python/test_hello.py"))
        .contains("1 passed");
  }

  /** Tests the oldest supported protobuf runtimes. All other tests use the newest. */
  @ParameterizedTest
  @ValueSource(strings = {"3.25.9", "4.28.3"})
  void theJavaClientRunsOnOlderProtobuf(String version, LocalCluster cluster, @TempDir Path jars)
      throws Exception {
    ClientProgram.build("java");
    Path project = ClientProgram.directory("java");
    Shell.run(
        "mvn -B -q -N dependency:copy -Dartifact=com.google.protobuf:protobuf-java:%s -DoutputDirectory=%s"
            .formatted(version, jars));

    // Older protobuf runtimes use Unsafe, about which Java warns.
    String printed =
        Shell.run(
            "java --sun-misc-unsafe-memory-access=allow -cp '%s/*:%2$s/target/dependency/*' %2$s/Hello.java %3$s"
                .formatted(jars, project, address(cluster, 1)));

    assertThat(printed).matches("published (\\d+)\nreceived \\1 hello");
  }

  private static ClientProgram startWorker(
      String language, BrokerClient admin, LocalCluster cluster) {
    GroupSettings orders = GroupSettings.newBuilder().addSubjects("orders.>").build();
    admin.groups().create("billing", orders, GroupStart.newBuilder().setNow(true).build()).join();
    return ClientProgram.start(language + "-worker", address(cluster, 1));
  }

  @Test
  void grpcurlWorksThroughReflection(LocalCluster cluster) throws InterruptedException {
    ClientProgram.build("grpcurl");
    String node = address(cluster, 1);
    String other = address(cluster, 2);

    assertThat(grpcurl(node, "list")).contains("broker.Broker", "grpc.health.v1.Health");
    assertThat(grpcurl(node, "describe", "broker.PublishRequest"))
        .contains("  string idempotency_key = 5;");
    String hello = "{\"subject\": \"curled\", \"body\": \"aGVsbG8=\"}";
    // The response also names the leader if that is another node.
    assertThat(String.join("", grpcurl("-d", hello, node, "broker.Broker/Publish")))
        .contains("\"id\": \"1\"");
    String firstOfThem = "{\"subject\": \"curled\", \"id\": 1}";
    assertThat(grpcurl("-d", firstOfThem, other, "broker.Broker/Fetch"))
        .contains("  \"body\": \"aGVsbG8=\",");

    try (ClientProgram rejected =
        ClientProgram.start("grpcurl", "-plaintext", "-d", "{}", node, "broker.Broker/Publish")) {
      assertThat(rejected.awaitEnd(TIMEOUT)).isNotZero();
      assertThat(rejected.errorOutput())
          .contains("Code: InvalidArgument", "subject is empty", "\"reason\": \"SUBJECT_INVALID\"");
    }
  }

  @Test
  void shellWorkerFinishesItsJobsWhileTheLeaderIsKilled(LocalCluster cluster)
      throws InterruptedException {
    ClientProgram.build("grpcurl");
    Receiver.create(
        cluster.client(1),
        "shell",
        GroupSettings.newBuilder().addSubjects("shell").setUnordered(true));
    List<String> jobs = IntStream.range(0, 200).mapToObj(i -> "job " + i).toList();
    jobs.forEach(job -> cluster.client(1).publish("shell", job));
    int shard =
        cluster
            .client(1)
            .admin(TIMEOUT)
            .describeSubject(DescribeSubjectRequest.newBuilder().setSubject("shell").build())
            .getShard();

    try (ClientProgram worker =
        ClientProgram.start(
            "shell-worker",
            "shell",
            address(cluster, 1),
            address(cluster, 2),
            address(cluster, 3))) {
      Awaitility.await()
          .atMost(TIMEOUT)
          .until(() -> worker.printed().size() >= 30 || !worker.isRunning());
      cluster.killLeader(shard);
      assertThat(worker.printed()).hasSizeLessThan(jobs.size());

      assertThat(worker.awaitEnd(TIMEOUT)).as("exit code: %s", worker.errorOutput()).isZero();
      assertThat(worker.printed()).hasSameElementsAs(jobs);
    }
  }

  private static List<String> grpcurl(String... arguments) throws InterruptedException {
    String[] all = new String[arguments.length + 1];
    all[0] = "-plaintext";
    System.arraycopy(arguments, 0, all, 1, arguments.length);
    try (ClientProgram grpcurl = ClientProgram.start("grpcurl", all)) {
      assertThat(grpcurl.awaitEnd(TIMEOUT)).as("exit code: %s", grpcurl.errorOutput()).isZero();
      return grpcurl.printed();
    }
  }

  private static String address(LocalCluster cluster, int n) {
    return "127.0.0.1:" + cluster.node(n).place().grpcPort();
  }
}

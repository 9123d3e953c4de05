package org.raftbroker.systemtests.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.Envoy;
import org.raftbroker.systemtests.support.LineProgram;
import org.raftbroker.systemtests.support.Program;
import org.raftbroker.systemtests.support.Shell;
import org.raftbroker.systemtests.support.TestLogs;

/**
 * Builds the programs of docs/guides/grpc.md from the API archive alone, and runs them against a
 * secured cluster, both through Envoy and directly.
 */
@Tag("system")
@Tag("slow")
@Isolated // measures how long a failover takes
class GrpcExamplesTest {
  private static final Duration MAX_SILENCE = Duration.ofSeconds(15);
  private static final Duration FREEZE = MAX_SILENCE.plusSeconds(2);
  private static final long ROUND_MILLIS = 250;

  /** Several, because a message that a frozen node has pulled blocks its subject for one lease. */
  private static final int JOB_SUBJECTS = 10;

  private final List<LineProgram> programs = new ArrayList<>();
  private final List<LineProgram> publishers = new ArrayList<>();
  private final List<LineProgram> subscribers = new ArrayList<>();
  private final List<LineProgram> workers = new ArrayList<>();
  private final List<LineProgram> appenders = new ArrayList<>();
  private final AtomicInteger rounds = new AtomicInteger();
  private final ScheduledExecutorService input = Executors.newSingleThreadScheduledExecutor();

  @TempDir Path directory;

  /** The command of a program is this pattern with the program's name. */
  private enum Language {
    RUBY("ruby ruby/%s.rb"),
    RUST("rust/target/debug/%s"),
    CPP("cpp/%s");

    final String command;

    Language(String command) {
      this.command = command;
    }
  }

  @BeforeEach
  void unpack() throws Exception {
    Program.requireOrSkip("testing/install-tools", "protoc");
    Shell.run(
        "bash -c 'git ls-files -co --exclude-standard examples | tar -cT - | tar -xC %s --strip-components 1'"
            .formatted(directory));
    Shell.run(
        "tar -xzf proto/target/raftbroker-proto-$(bin/version).tar.gz --strip-components 1 -C "
            + Files.createDirectory(directory.resolve("api")));
  }

  @AfterEach
  void stop() {
    input.shutdownNow();
    programs.forEach(LineProgram::close);
  }

  @Test
  void archiveCompilesByItselfInItsOwnNamespaces() throws Exception {
    Shell.run("%s build %s/api".formatted(Shell.run("proto/validate --buf"), directory));
    for (String language :
        List.of("cpp", "csharp", "java", "kotlin", "objc", "php", "python", "ruby")) {
      Files.createDirectory(directory.resolve("out-" + language));
      build("protoc -I api --%1$s_out=out-%1$s api/raftbroker/*.proto".formatted(language));
    }

    assertThat(directory.resolve("out-csharp/Admin.cs"))
        .content()
        .contains("namespace RaftBroker.Admin");
    assertThat(directory.resolve("out-objc/raftbroker/Broker.pbobjc.h"))
        .content()
        .contains("RFBPublishRequest");
    assertThat(directory.resolve("out-php/RaftBroker/PublishRequest.php")).exists();
    assertThat(directory.resolve("out-ruby/raftbroker/admin_pb.rb"))
        .content()
        .contains("module RaftBroker");
  }

  @Test
  void rubyProgramsSurviveAKilledLeaderAndFrozenNodes() throws Exception {
    Program.requireOrSkip("testing/install-tools", "ruby", "grpc_ruby_plugin");
    build(
        "protoc -I api --ruby_out=api --grpc_out=api --plugin=protoc-gen-grpc=$(command -v grpc_ruby_plugin) api/raftbroker/*.proto");

    survive(Language.RUBY);
  }

  @Test
  void rustAndCppProgramsSurviveAKilledLeaderAndFrozenNodes() throws Exception {
    Program.skipUnless(
        Shell.succeeds("pkg-config grpc++") && Shell.succeeds("cargo --version"),
        "cargo and gRPC for C++ (apt-get install libgrpc++-dev libprotobuf-dev pkg-config)");
    build("make -j2 -C cpp");
    build("cargo build --manifest-path rust/Cargo.toml");

    survive(Language.RUST, Language.CPP);
  }

  private void build(String command) throws IOException, InterruptedException {
    Shell.run("env -C %s bash -c '%s'".formatted(directory, command));
  }

  private void survive(Language... languages) throws Exception {
    String name = "grpc-examples-" + languages[0];
    try (SecuredCluster cluster =
            new SecuredCluster(Files.createDirectory(directory.resolve("cluster")), name);
        Envoy envoy = cluster.startEnvoy(directory.resolve("envoy"), name + "-envoy.log")) {
      String key =
          cluster.key("shop", Action.PUBLISH, Action.SUBSCRIBE, Action.FETCH, Action.CONSUME);
      String nodes =
          IntStream.rangeClosed(1, 3).mapToObj(cluster::address).collect(Collectors.joining(","));
      for (Language language : languages) {
        for (String server :
            List.of(
                envoy.uri("").getAuthority(), (language == Language.RUST ? "" : "ipv4:") + nodes)) {
          Map<String, String> settings = new HashMap<>();
          settings.put("RAFTBROKER_SERVER", server);
          settings.put("RAFTBROKER_CA", cluster.certs.resolve("ca.crt").toString());
          settings.put("RAFTBROKER_TLS_NAME", "localhost");
          settings.put("RAFTBROKER_TOKEN", "rbk_unknown");
          checkReportsAnInvalidToken(language, settings);
          settings.put("RAFTBROKER_TOKEN", key);
          startPrograms(language, settings, cluster);
        }
      }
      var _ = input.scheduleAtFixedRate(this::writeRound, 0, ROUND_MILLIS, TimeUnit.MILLISECONDS);
      await()
          .atMost(SecuredCluster.TIMEOUT)
          .until(() -> programs.stream().noneMatch(each -> each.lines().isEmpty()));

      injectFaults(cluster.nodes);

      assertThat(programs)
          .allSatisfy(
              each -> assertThat(each.longestSilence()).as("%s", each).isLessThan(MAX_SILENCE));
      programs.forEach(
          each -> System.out.println(each + " was silent for at most " + each.longestSilence()));
      input.shutdown();
      assertThat(input.awaitTermination(SecuredCluster.TIMEOUT.toSeconds(), TimeUnit.SECONDS))
          .isTrue();
      await().atMost(SecuredCluster.TIMEOUT).untilAsserted(this::checkOutput);
    }
  }

  /** Regression test: the health checks failed first, so the program only timed out. */
  private void checkReportsAnInvalidToken(Language language, Map<String, String> settings)
      throws Exception {
    try (LineProgram publisher = start(language, "publisher", "invalid", settings)) {
      publisher.write("shop.rejected 0");
      assertThat(publisher.awaitFailure()).contains("key").doesNotContainIgnoringCase("deadline");
    }
  }

  private void startPrograms(
      Language language, Map<String, String> settings, SecuredCluster cluster) throws IOException {
    int n = publishers.size();
    cluster.administer("groups create jobs%1$s --subjects shop.%1$s.jobs.*".formatted(n));
    publishers.add(kept(start(language, "publisher", "" + n, settings)));
    workers.add(kept(start(language, "worker", "jobs" + n, settings)));
    if (language != Language.CPP) {
      subscribers.add(kept(start(language, "subscriber", "shop.%s.log".formatted(n), settings)));
      appenders.add(kept(start(language, "append", "shop.balance", settings)));
    }
  }

  private LineProgram start(
      Language language, String program, String argument, Map<String, String> settings)
      throws IOException {
    String command = language.command.formatted(program) + " " + argument;
    Path log =
        TestLogs.directory(
            "grpc-examples-%s-%s-%s.log".formatted(language, program, programs.size()));
    return LineProgram.start(command, directory, settings, log);
  }

  private LineProgram kept(LineProgram program) {
    programs.add(program);
    return program;
  }

  private void writeRound() {
    int round = rounds.getAndIncrement();
    for (int n = 0; n < publishers.size(); n++) {
      publishers.get(n).write("shop.%s.log %s".formatted(n, round));
      publishers.get(n).write(job(n, round));
    }
    appenders.forEach(appender -> appender.write("1"));
  }

  private static String job(int publisher, int round) {
    return "shop.%s.jobs.%s %s".formatted(publisher, round % JOB_SUBJECTS, round);
  }

  /** Freezes each node in turn, so that every program loses the node that it uses. */
  private void injectFaults(LocalCluster nodes) throws InterruptedException {
    int killed = nodes.killLeader(0);
    nodes.restart(killed);
    for (int n = 1; n <= nodes.size(); n++) {
      awaitRecovery(nodes);
      nodes.node(n).pause();
      // The duration is the fault: it outlasts MAX_SILENCE, so a program that only waits fails.
      Thread.sleep(FREEZE.toMillis());
      nodes.node(n).resume();
    }
    awaitRecovery(nodes);
  }

  private void awaitRecovery(LocalCluster nodes) {
    nodes.awaitAllReplicas();
    int lines = 2 * rounds.get();
    await()
        .atMost(SecuredCluster.TIMEOUT)
        .untilAsserted(() ->
            assertThat(publishers)
                .allSatisfy(each ->
                    assertThat(each.lines().size()).as("%s", each).isGreaterThanOrEqualTo(lines)));
  }

  private void checkOutput() {
    List<Integer> all = IntStream.range(0, rounds.get()).boxed().toList();
    List<String> ids =
        all.stream()
            .flatMap(round -> Stream.of(round + 1, round / JOB_SUBJECTS + 1))
            .map(String::valueOf)
            .toList();
    List<String> log = all.stream().map(round -> (round + 1) + " " + round).toList();
    assertThat(publishers).allSatisfy(each -> assertThat(each.lines()).isEqualTo(ids));
    assertThat(subscribers).allSatisfy(each -> assertThat(each.lines()).isEqualTo(log));
    for (int n = 0; n < workers.size(); n++) {
      int publisher = n;
      assertThat(bySubject(workers.get(n).lines().stream()))
          .isEqualTo(bySubject(all.stream().map(round -> job(publisher, round))));
    }
    assertThat(
            appenders.stream()
                .flatMap(each -> each.lines().stream())
                .map(Integer::valueOf)
                .sorted())
        .isEqualTo(IntStream.rangeClosed(1, all.size() * appenders.size()).boxed().toList());
  }

  private static Map<String, List<String>> bySubject(Stream<String> jobs) {
    return jobs.collect(Collectors.groupingBy(job -> job.substring(0, job.indexOf(' '))));
  }
}

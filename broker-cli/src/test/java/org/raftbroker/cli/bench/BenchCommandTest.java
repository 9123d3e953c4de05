package org.raftbroker.cli.bench;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import java.io.IOException;
import java.util.Arrays;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.bench.WarmUp;
import org.raftbroker.cli.Ctl;
import org.raftbroker.cli.MemoryBroker;
import org.raftbroker.cli.MemoryStore;
import org.raftbroker.cli.RunningCtl;
import org.raftbroker.cli.framework.ExitCode;

@Tag("slow")
class BenchCommandTest {
  private MemoryStore store;
  private MemoryBroker broker;
  private MemoryBroker other;

  @BeforeEach
  void start() throws IOException {
    store = new MemoryStore();
    broker = new MemoryBroker(store);
    other = new MemoryBroker(store);
  }

  @AfterEach
  void stop() {
    broker.close();
    other.close();
  }

  @ParameterizedTest
  @CsvSource({"unary, 1", "unary, 64", "stream, 1", "stream, 64"})
  void publishWorkloadReportsVerifiedResult(String mode, String outstanding) {
    Ctl run = bench("publish", "--mode", mode, "--outstanding", outstanding, "--subjects", "3");

    JsonObject json = json(run);
    assertThat(json.get("count").getAsLong()).isPositive();
    assertThat(json.get("verified").getAsBoolean()).isTrue();
    assertThat(json.getAsJsonObject("failures").size()).isZero();
    assertThat(json.getAsJsonObject("latencyMillis").get("p50").getAsDouble()).isPositive();
    assertThat(json.get("fsyncMillis").getAsDouble()).isPositive();
    assertThat(run.err()).containsPattern("measure +\\d s");
  }

  @Test
  void openLoopSendsAtTheRequestedRate() {
    long begun = System.nanoTime();
    JsonObject json = json(bench("publish", "--mode", "unary", "--rate", "200"));
    double seconds = (System.nanoTime() - begun) / 1e9;

    // Count the calls of the whole run, because a busy machine can delay any message.
    assertThat((double) (broker.calls() + other.calls()))
        .isBetween(150 * json.get("seconds").getAsDouble(), 200 * seconds + 10);
  }

  @ParameterizedTest
  @ValueSource(strings = {"unary", "stream"})
  void failsOverWhenANodeCrashesDuringTheRun(String mode) throws Exception {
    try (RunningCtl bench = publishing(broker.address() + "," + other.address(), mode)) {
      bench.awaitErr("/s  p50");

      other.close();

      JsonObject json = json(bench.await());
      assertThat(json.getAsJsonObject("failures").size()).isZero();
      assertThat(json.get("verified").getAsBoolean()).isTrue();
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"unary", "stream"})
  void countsMessagesWithoutAResponse(String mode) throws Exception {
    try (RunningCtl bench = publishing(broker.address(), mode)) {
      bench.awaitErr("/s  p50");

      broker.close();

      JsonObject json = json(bench.await());
      assertThat(json.getAsJsonObject("failures").size()).isPositive();
      assertThat(json.get("verified").getAsBoolean()).isTrue();
    }
  }

  private static RunningCtl publishing(String servers, String mode) {
    return RunningCtl.start(
        "--server",
        servers,
        "--timeout",
        "2s",
        "--output",
        "json",
        "bench",
        "publish",
        "--mode",
        mode,
        "--warm-up",
        "0s",
        "--duration",
        "6s");
  }

  @Test
  void fetchWorkloadReportsVerifiedResult() {
    JsonObject json = json(bench("fetch", "--messages", "1000", "--outstanding", "8"));

    assertThat(json.get("count").getAsLong()).isPositive();
    assertThat(json.get("verified").getAsBoolean()).isTrue();
  }

  @ParameterizedTest
  @CsvSource({"false", "true"})
  void subscribeWorkloadReportsVerifiedResult(boolean single) {
    String[] args = {"subscribe", "--messages", "500", "--subscribers", "2"};
    JsonObject json =
        json(
            single
                ? bench(
                    Stream.concat(Arrays.stream(args), Stream.of("--single"))
                        .toArray(String[]::new))
                : bench(args));

    assertThat(json.get("count").getAsLong()).isGreaterThanOrEqualTo(500);
    assertThat(json.get("verified").getAsBoolean()).isTrue();
    assertThat(json.has("latencyMillis")).isFalse();
  }

  @Test
  void fanoutWorkloadReportsVerifiedResult() {
    JsonObject json =
        json(bench("fanout", "--subscribers", "10", "--publishers", "2", "--outstanding", "16"));

    assertThat(json.get("unit").getAsString()).isEqualTo("deliveries");
    assertThat(json.get("count").getAsLong()).isPositive();
    assertThat(json.get("verified").getAsBoolean()).isTrue();
  }

  @Test
  void detectsDuplicateIdsFromTheBroker() throws Exception {
    // Simulate a split brain: the two servers have separate stores and assign IDs independently.
    try (MemoryBroker forked = new MemoryBroker(new MemoryStore())) {
      Ctl run =
          Ctl.run(
              "--server",
              broker.address() + "," + forked.address(),
              "bench",
              "publish",
              "--warm-up",
              "0s",
              "--duration",
              "1s");

      assertThat(run.exitCode()).isEqualTo(ExitCode.REJECTED);
      assertThat(run.out()).contains("VIOLATED").contains("IDs duplicated");
    }
  }

  @Test
  void textOutputDescribesTheWorkload() {
    Ctl run =
        Ctl.run(
            "--server",
            broker.address(),
            "bench",
            "publish",
            "--warm-up",
            "0s",
            "--duration",
            "1s",
            "--outstanding",
            "4");

    assertThat(run.exitCode()).isZero();
    assertThat(run.out())
        .contains("outstanding 4")
        .contains("messages/s")
        .contains("p99.9")
        .contains("ids and order are correct")
        .contains("shorter than " + WarmUp.UNTIL_STEADY.atLeast().toSeconds() + " s");
  }

  @Test
  void rejectsInvalidSettings() {
    assertThat(bench("publish", "--body", "3").err())
        .startsWith("error: BENCH the body size is 3 bytes");
    assertThat(bench("publish", "--outstanding", "0").err())
        .contains("at least 1 in-flight request is required");
    assertThat(bench().exitCode()).isEqualTo(ExitCode.USAGE);
  }

  @Test
  void reportsUnreachableNode() {
    other.close();

    Ctl run = bench("publish");

    assertThat(run.exitCode()).isEqualTo(ExitCode.REJECTED);
    assertThat(run.err()).contains("cannot measure " + other.address());
  }

  private Ctl bench(String... args) {
    Stream<String> common =
        Stream.of(
            "--server", broker.address() + "," + other.address(), "--output", "json", "bench");
    Stream<String> quick = args.length == 0 ? Stream.of() : Stream.of("--duration", "1s");
    Stream<String> warmUp =
        args.length == 0 || Arrays.asList(args).contains("--warm-up")
            ? Stream.of()
            : Stream.of("--warm-up", "0s");
    return Ctl.run(
        Stream.of(common, Arrays.stream(args), quick, warmUp)
            .flatMap(each -> each)
            .toArray(String[]::new));
  }

  private static JsonObject json(Ctl run) {
    assertThat(run.exitCode()).as(run.err()).isZero();
    return JsonParser.parseString(run.out()).getAsJsonObject();
  }
}

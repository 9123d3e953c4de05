package org.raftbroker.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.entry;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import com.google.protobuf.Any;
import com.google.protobuf.ByteString;
import com.google.protobuf.util.Durations;
import com.google.protobuf.util.JsonFormat;
import com.google.rpc.RetryInfo;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Terminal;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import picocli.CommandLine;

class BrokerctlTest {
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

  @Test
  void publishPrintsTheId() {
    assertThat(ctl("publish", "orders", "hello").out()).isEqualTo("1\n");
    assertThat(ctl("publish", "orders", "world").out()).isEqualTo("2\n");
  }

  /** Regression test: an argument that began with @ was replaced by the content of that file. */
  @Test
  void publishDoesNotExpandAtFileArguments(@TempDir Path dir) throws IOException {
    Path file = Files.writeString(dir.resolve("private"), "secret");

    for (String text : List.of("@" + file, "@@all", "${sys:user.home}", "\"a=b,c\"", " ")) {
      Ctl run = ctl("publish", "orders", text, "--header", "h=" + text);

      MessageResponse stored = store.fetch("orders", Long.parseLong(run.out().strip()));
      assertThat(stored.getBody().toStringUtf8()).isEqualTo(text);
      assertThat(stored.getHeadersMap()).containsOnly(entry("h", text));
    }
  }

  @Test
  void rejectsNonUtf8Argument() {
    Ctl run = ctl("publish", "orders", new String(new byte[] {'a', (byte) 0xff}, UTF_8));

    assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
    assertThat(run.err()).contains("not valid UTF-8", "--file");
    assertThat(broker.calls()).isZero();
  }

  /** Regression test: a backup to a full disk exited with code 0. */
  @ParameterizedTest
  @ValueSource(strings = {"subscribe orders --from 1", "fetch orders 1", "publish orders x", "-h"})
  void failsIfStandardOutputCannotBeWritten(String command) {
    ctl("publish", "orders", "hello");
    OutputStream full =
        new OutputStream() {
          @Override
          public void write(int next) throws IOException {
            throw new IOException("No space left on device");
          }
        };
    var err = new ByteArrayOutputStream();
    String[] args = (command + " --server " + broker.address()).split(" ");

    int exitCode = Ctl.run(InputStream.nullInputStream(), full, err, false, args);

    assertThat(exitCode).isEqualTo(ExitCode.REJECTED);
    assertThat(err.toString(UTF_8)).contains("OUTPUT", "No space left on device");
  }

  @Test
  void publishPrintsJson() {
    Ctl run = ctl("publish", "orders", "hello", "--output", "json");

    assertThat(run.out()).isEqualTo("{\"subject\":\"orders\",\"id\":\"1\"}\n");
  }

  @Test
  void publishSendsHeadersAndExpiry() {
    ctl("publish", "orders", "x", "--header", "a=1", "--header", "b=2=3", "--expires", "2m");

    MessageResponse message = store.fetch("orders", 1);
    assertThat(message.getHeadersMap()).containsOnly(entry("a", "1"), entry("b", "2=3"));
    assertThat(message.getExpiresAtMillis() - message.getPublishedAtMillis()).isEqualTo(120_000);
  }

  @Test
  void publishSendsFileContentsUnchanged(@TempDir Path dir) throws IOException {
    byte[] bytes = {0, (byte) 0xff, '\n', 13, 10, (byte) 0xc3};
    Path file = Files.write(dir.resolve("body"), bytes);

    Ctl run = ctl("publish", "orders", "--file", file.toString());

    assertThat(run.exitCode()).isZero();
    assertThat(store.fetch("orders", 1).getBody().toByteArray()).isEqualTo(bytes);
  }

  @Test
  void publishWithoutABodyIsAUsageError() {
    Ctl run = ctl("publish", "orders");

    assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
    assertThat(run.err()).startsWith("error: USAGE specify either BODY or --file");
    assertThat(broker.calls()).isZero();
  }

  @Test
  void printsErrorOnOneLineWithCodeAndReason() {
    Ctl run = ctl("publish", "bad subject", "x");

    assertThat(run.exitCode()).isEqualTo(ExitCode.REJECTED);
    assertThat(run.out()).isEmpty();
    assertThat(run.err())
        .isEqualTo("error: INVALID_ARGUMENT SUBJECT_INVALID subject \"bad subject\" is invalid\n");
  }

  @Test
  void publishIsRetriedWhileThereIsNoQuorum() {
    broker.rejectNext(3);

    Ctl run = ctl("publish", "orders", "hello");

    assertThat(run.out()).isEqualTo("1\n");
    assertThat(broker.calls()).as("streams").isGreaterThan(1);
  }

  @Test
  void publishGivesUpAfterTheTimeout() {
    broker.rejectNext(Integer.MAX_VALUE);

    Ctl run = ctl("publish", "orders", "hello", "--timeout", "2s");

    assertThat(run.exitCode()).isEqualTo(ExitCode.UNAVAILABLE);
    assertThat(run.err()).startsWith("error: UNAVAILABLE NO_QUORUM shard 0 has no majority");
  }

  @Test
  void publishWithAKeyIsIdempotent() {
    assertThat(ctl("publish", "orders", "hello", "--idempotency-key", "k").out()).isEqualTo("1\n");
    assertThat(ctl("publish", "orders", "hello", "--idempotency-key", "k").out()).isEqualTo("1\n");
    assertThat(store.head("orders")).isEqualTo(1);
  }

  @Test
  void failsOverWhenTheFirstServerIsDown() {
    broker.close();

    Ctl run = both("publish", "orders", "hello");

    assertThat(run.exitCode()).isZero();
    assertThat(run.out()).isEqualTo("1\n");
    assertThat(run.err()).isEmpty();
  }

  @Test
  void reportsUnavailableWhenNoServerIsReachable() {
    broker.close();

    Ctl run = ctl("fetch", "orders", "1");

    assertThat(run.exitCode()).isEqualTo(ExitCode.UNAVAILABLE);
    assertThat(run.err())
        .startsWith("error: UNAVAILABLE CONNECT cannot connect to " + broker.address())
        .endsWith("(is the node running? see --server)\n");
    assertThat(run.err().lines()).hasSize(1);
  }

  @Test
  void doesNotRetryNonIdempotentCalls() {
    broker.rejectNext(1);

    Ctl run = both("reserve", "orders");

    assertThat(run.exitCode()).isEqualTo(ExitCode.UNAVAILABLE);
    assertThat(other.calls()).isZero();
  }

  @Test
  void publishesStdinLinesInOrder() {
    String input = lines(20_000);

    Ctl run = withInput(input, "publish", "orders", "-");

    assertThat(run.exitCode()).isZero();
    assertThat(run.lines())
        .isEqualTo(IntStream.rangeClosed(1, 20_000).mapToObj(Integer::toString).toList());
    assertThat(bodies("orders", 20_000)).isEqualTo(input.lines().toList());
  }

  @Test
  void publishesEmptyAndUnterminatedLines() {
    withInput("a\n\nb", "publish", "orders", "-");

    assertThat(bodies("orders", 3)).containsExactly("a", "", "b");
  }

  @Test
  void resendsLinesOnceAfterPublishStreamFailure() {
    broker.breakPublishStreamAfter(3);

    Ctl run = withInput(lines(10), "publish", "orders", "-");

    assertThat(run.exitCode()).isZero();
    assertThat(run.lines())
        .isEqualTo(IntStream.rangeClosed(1, 10).mapToObj(Integer::toString).toList());
    assertThat(bodies("orders", 10)).isEqualTo(lines(10).lines().toList());
  }

  @Test
  void reportsUnacknowledgedLines() {
    broker.close();

    Ctl run = withInput(lines(10), "publish", "orders", "-", "--timeout", "500ms");

    assertThat(run.exitCode()).isEqualTo(ExitCode.UNAVAILABLE);
    assertThat(run.lines()).isEmpty();
    assertThat(run.err())
        .contains("0 lines were published; it is unknown whether lines 1 to 10 were published")
        .contains("with --idempotency-key a retry is safe");
  }

  /** Regression test: the same error was printed for every line. */
  @ParameterizedTest
  @ValueSource(strings = {"UNAUTHENTICATED", "PERMISSION_DENIED"})
  void reportsDeniedLinesOnce(Status.Code code) {
    broker.rejectPublishStreams(code.toStatus().asRuntimeException());

    Ctl run = withInput(lines(10), "publish", "orders", "-");

    assertThat(run.exitCode()).isEqualTo(ExitCode.REJECTED);
    assertThat(run.err()).hasLineCount(1).contains(code.name(), "in line 1; publishing stopped");
  }

  /** Regression test: publishing continued, so later lines overtook the retry of a failed line. */
  @Test
  void stopsAtALineThatIsRejectedUntilItTimesOut() {
    RetryInfo.Builder retry = RetryInfo.newBuilder().setRetryDelay(Durations.fromMinutes(1));
    broker.rejectPublishStreams(
        StatusProto.toStatusRuntimeException(
            new Rejection(Status.Code.RESOURCE_EXHAUSTED, "DISK_FULL", "the disk is full")
                .status().toBuilder().addDetails(Any.pack(retry.build())).build()));

    Ctl run = withInput(lines(10), "publish", "orders", "-");

    assertThat(run.exitCode()).isEqualTo(ExitCode.REJECTED);
    assertThat(run.err()).hasLineCount(1).contains("DISK_FULL", "in line 1; publishing stopped");
  }

  @Test
  void publishStreamWithKeysFailsOverToTheNextServer() {
    broker.breakPublishStreamAfter(250);

    Ctl run =
        Ctl.withInput(
            lines(2000),
            "--server",
            servers(),
            "publish",
            "orders",
            "-",
            "--idempotency-key",
            "import-7");

    assertThat(run.exitCode()).isZero();
    assertThat(run.lines())
        .isEqualTo(IntStream.rangeClosed(1, 2000).mapToObj(Integer::toString).toList());
    assertThat(store.head("orders")).isEqualTo(2000);
    assertThat(bodies("orders", 2000)).isEqualTo(lines(2000).lines().toList());
  }

  @Test
  void fetchPrintsTheBody() {
    publish("orders", "hello");

    assertThat(ctl("fetch", "orders", "1").out()).isEqualTo("hello\n");
    assertThat(ctl("fetch", "orders", "1", "--raw").out()).isEqualTo("hello");
  }

  @Test
  void fetchWritesBinaryBodyUnchanged() {
    byte[] bytes = {0, (byte) 0xff, 10, (byte) 0xc3};
    store.publish(
        PublishRequest.newBuilder()
            .setSubject("orders")
            .setBody(ByteString.copyFrom(bytes))
            .build());

    assertThat(ctl("fetch", "orders", "1", "--raw").outBytes())
        .isEqualTo(ByteString.copyFrom(bytes));
    JsonObject json = json(ctl("fetch", "orders", "1", "--output", "json"));
    assertThat(json.get("body").getAsString()).isEqualTo("AP8Kww==");
  }

  @Test
  void messageJsonUsesTheStandardProtobufMapping() throws Exception {
    ctl("publish", "orders", "hello", "--header", "k=v", "--expires", "1s");

    Ctl run = ctl("fetch", "orders", "1", "--output", "json");

    MessageResponse.Builder read = MessageResponse.newBuilder();
    JsonFormat.parser().merge(run.out(), read);
    assertThat(read.getBody().toStringUtf8()).isEqualTo("hello");
    assertThat(run.out()).contains("\"id\":\"1\"", "\"previousId\":\"0\"");
  }

  @Test
  void fetchPrintsJson() {
    ctl("publish", "orders", "grüße \"x\"", "--header", "k=v", "--expires", "1s");

    JsonObject json = json(ctl("fetch", "orders", "1", "--output", "json"));

    assertThat(json.get("subject").getAsString()).isEqualTo("orders");
    assertThat(json.get("id").getAsLong()).isEqualTo(1);
    assertThat(json.get("body").getAsString())
        .isBase64()
        .asBase64Decoded()
        .asString(StandardCharsets.UTF_8)
        .isEqualTo("grüße \"x\"");
    assertThat(json.getAsJsonObject("headers").get("k").getAsString()).isEqualTo("v");
    assertThat(json.get("publishedAtMillis").getAsLong()).isEqualTo(1000);
    assertThat(json.get("expiresAtMillis").getAsLong()).isEqualTo(2000);
    assertThat(json.get("previousId").getAsLong()).isZero();
    assertThat(json.get("checksum").getAsLong())
        .isEqualTo(Integer.toUnsignedLong(store.fetch("orders", 1).getChecksum()));
  }

  @Test
  void fetchDistinguishesNotFoundReasons() {
    publish("orders", "a");
    store.reserve("orders", 1);
    store.expire("orders", 1);

    Ctl expired = ctl("fetch", "orders", "1");
    Ctl reserved = ctl("fetch", "orders", "2");
    Ctl unpublished = ctl("fetch", "orders", "3");

    assertThat(List.of(expired.exitCode(), reserved.exitCode(), unpublished.exitCode()))
        .containsOnly(ExitCode.NOT_FOUND);
    assertThat(expired.err()).startsWith("error: NOT_FOUND MESSAGE_EXPIRED");
    assertThat(reserved.err()).startsWith("error: NOT_FOUND ID_RESERVED");
    assertThat(unpublished.err()).startsWith("error: NOT_FOUND ID_NOT_PUBLISHED");
  }

  @Test
  void reservePrintsTheLastReservedId() {
    assertThat(ctl("reserve", "orders").out()).isEqualTo("1\n");
    assertThat(ctl("incidx", "orders", "--count", "10").out()).isEqualTo("11\n");
    assertThat(ctl("reserve", "orders", "--count", "2", "--output", "json").out())
        .isEqualTo("{\"subject\":\"orders\",\"firstId\":\"12\",\"newIdx\":\"13\"}\n");
    assertThat(ctl("reserve", "orders", "--count", "0").exitCode()).isEqualTo(ExitCode.USAGE);
  }

  @Test
  void broadcastPrintsTheSubscriberCount() throws Exception {
    try (RunningCtl subscriber =
        RunningCtl.start("--server", broker.address(), "subscribe", "news", "--count", "1")) {
      subscriber.awaitErr("subscribed to news");

      assertThat(ctl("broadcast", "news", "hi").out()).isEqualTo("1\n");

      assertThat(subscriber.await().out()).isEqualTo("hi\n");
    }
    assertThat(ctl("broadcast", "news", "hi", "--output", "json").out())
        .isEqualTo("{\"ack\":true,\"reached\":0,\"unreachableNodes\":0}\n");
  }

  @Test
  void subscribeStartsAtTheRequestedPosition() {
    IntStream.rangeClosed(1, 5).forEach(i -> publish("orders", "m" + i));

    assertThat(subscribe("earliest", 5)).containsExactly("m1", "m2", "m3", "m4", "m5");
    assertThat(subscribe("4", 2)).containsExactly("m4", "m5");
    assertThat(subscribe("id:4", 2)).containsExactly("m4", "m5");
    assertThat(subscribe("@3000", 3)).containsExactly("m3", "m4", "m5");
    assertThat(subscribe("1970-01-01T00:00:04.5Z", 1)).containsExactly("m5");
  }

  @ParameterizedTest
  @ValueSource(strings = {"yesterday", "2026-13-01", "12.5", "", "@x", "10 m", "position:?"})
  void subscribeRejectsInvalidStartPosition(String from) {
    Ctl run = ctl("subscribe", "orders", "--from", from);

    assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
    assertThat(run.err())
        .contains("is not a valid starting point; specify 'new', 'earliest', an ID");
  }

  @Test
  void subscribeDeliversNewMessagesImmediately() throws Exception {
    publish("orders", "before");
    try (RunningCtl subscriber =
        RunningCtl.start("--server", broker.address(), "subscribe", "orders", "--with-ids")) {
      subscriber.awaitErr("subscribed to orders");

      publish("orders", "after");
      subscriber.awaitOut("2\tafter\n");
      publish("orders", "more");
      subscriber.awaitOut("2\tafter\n3\tmore\n");

      assertThat(subscriber.interrupt().exitCode()).isEqualTo(ExitCode.INTERRUPTED);
    }
  }

  @Test
  void subscribePrintsJsonAndProgress() {
    publish("orders", "a");

    Ctl run =
        ctl(
            "subscribe",
            "orders",
            "--from",
            "earliest",
            "--count",
            "1",
            "--output",
            "json",
            "--quiet");
    assertThat(json(run).get("body").getAsString()).isEqualTo("YQ==");
    assertThat(run.err()).isEmpty();
  }

  @Test
  void subscribeShowsProgressOnRequest() throws Exception {
    publish("orders", "a");
    try (RunningCtl subscriber =
        RunningCtl.start(
            "--server",
            broker.address(),
            "subscribe",
            "orders",
            "--progress",
            "--output",
            "json",
            "--from",
            "earliest")) {
      subscriber.awaitOut("\"progress\":{\"headId\":\"1\",");
    }
  }

  @Test
  void subscribeFailsOverWithoutGapsOrDuplicates() throws Exception {
    publish("orders", "m1");
    try (RunningCtl subscriber =
        RunningCtl.start(
            "--server", servers(), "subscribe", "orders", "--from", "earliest", "--count", "4")) {
      subscriber.awaitOut("m1\n");

      broker.close();
      publish("orders", "m2");
      publish("orders", "m3");
      subscriber.awaitErr("resumed at " + other.address() + " from id 2");
      publish("orders", "m4");

      Ctl run = subscriber.await();
      assertThat(run.exitCode()).isZero();
      assertThat(run.lines()).containsExactly("m1", "m2", "m3", "m4");
    }
  }

  @Test
  void subscribeKeepsItsPositionWhenResumingBeforeTheFirstMessage() throws Exception {
    publish("orders", "before");
    try (RunningCtl subscriber =
        RunningCtl.start("--server", servers(), "subscribe", "orders", "--count", "1")) {
      subscriber.awaitErr("subscribed to orders");

      broker.endStreams();
      publish("orders", "meanwhile");

      assertThat(subscriber.await().lines()).containsExactly("meanwhile");
    }
  }

  @Test
  void subscribeExitsOnDisconnectIfReconnectIsDisabled() throws Exception {
    try (RunningCtl subscriber =
        RunningCtl.start("--server", servers(), "subscribe", "orders", "--no-reconnect")) {
      subscriber.awaitErr("subscribed to orders");

      broker.endStreams();

      Ctl run = subscriber.await();
      assertThat(run.exitCode()).isEqualTo(ExitCode.UNAVAILABLE);
      assertThat(run.err()).contains("error: UNAVAILABLE SHUTTING_DOWN the node stops");
    }
  }

  @Test
  void subscribeToAnInvalidSubjectIsRejected() {
    Ctl run = ctl("subscribe", "bad subject");

    assertThat(run.exitCode()).isEqualTo(ExitCode.REJECTED);
    assertThat(run.err()).contains("error: INVALID_ARGUMENT SUBJECT_INVALID");
  }

  @Test
  void completionIsValidBash(@TempDir Path dir) throws Exception {
    Path script = dir.resolve("completion");
    Files.write(script, ctl("completion").outBytes().toByteArray());

    Process bash = new ProcessBuilder("bash", "-n", script.toString()).inheritIO().start();

    assertThat(bash.waitFor(30, TimeUnit.SECONDS)).isTrue();
    assertThat(bash.exitValue()).isZero();
    assertThat(Files.readString(script))
        .contains(
            "publish", "--from", "fanout", "describe", "--max-age", "--up-to", "json", "unary")
        .doesNotContain("JSON", "UNARY");
  }

  @ParameterizedTest
  @MethodSource("commands")
  void helpListsEveryOption(List<String> command) {
    CommandLine line = Brokerctl.commandLine(new Brokerctl(Terminal.ofProcess()));
    for (String name : command) {
      line = Objects.requireNonNull(line.getSubcommands().get(name), name);
    }

    Ctl run = Ctl.run(Stream.concat(command.stream(), Stream.of("--help")).toArray(String[]::new));

    assertThat(run.exitCode()).isZero();
    assertThat(run.out()).contains("--server", "--output", "--timeout", "Exit codes");
    for (CommandLine.Model.OptionSpec option : line.getCommandSpec().options()) {
      assertThat(run.out()).contains(option.longestName());
      assertThat(option.description()).isNotEmpty();
    }
  }

  static Stream<List<String>> commands() {
    return Stream.of(
        List.of(),
        List.of("publish"),
        List.of("subscribe"),
        List.of("consume"),
        List.of("fetch"),
        List.of("append"),
        List.of("read"),
        List.of("last"),
        List.of("broadcast"),
        List.of("reserve"),
        List.of("subjects"),
        List.of("subjects", "create"),
        List.of("subjects", "list"),
        List.of("subjects", "describe"),
        List.of("subjects", "update"),
        List.of("subjects", "purge"),
        List.of("subjects", "delete"),
        List.of("groups"),
        List.of("groups", "create"),
        List.of("groups", "list"),
        List.of("groups", "describe"),
        List.of("groups", "update"),
        List.of("groups", "pause"),
        List.of("groups", "resume"),
        List.of("groups", "seek"),
        List.of("groups", "delete"),
        List.of("dead-letters"),
        List.of("dead-letters", "list"),
        List.of("dead-letters", "read"),
        List.of("dead-letters", "resend"),
        List.of("dead-letters", "drop"),
        List.of("cluster"),
        List.of("cluster", "transfer"),
        List.of("cluster", "drain"),
        List.of("cluster", "activate"),
        List.of("cluster", "remove"),
        List.of("cluster", "move"),
        List.of("cluster", "pause"),
        List.of("cluster", "resume"),
        List.of("verify"),
        List.of("dev", "up"),
        List.of("bench"),
        List.of("bench", "publish"),
        List.of("bench", "fetch"),
        List.of("bench", "subscribe"),
        List.of("bench", "fanout"),
        List.of("completion"));
  }

  @Test
  void usageErrorPointsToHelp() {
    Ctl run = Ctl.run("fetch", "orders", "first");

    assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
    assertThat(run.err()).startsWith("error: USAGE ").contains("try 'brokerctl fetch --help'");
    assertThat(Ctl.run("--server", "nowhere", "fetch", "a", "1").err())
        .startsWith("error: USAGE 'nowhere' is not HOST:PORT");
  }

  @Test
  void printsHelpForHelpCommandAndForNoArguments() {
    assertThat(Ctl.run()).isEqualTo(Ctl.run("--help"));
    assertThat(Ctl.run("help", "subjects", "list"))
        .isEqualTo(Ctl.run("subjects", "list", "--help"));
  }

  @Test
  void invalidValueErrorsMatchTheHelpText() {
    assertThat(ctl("fetch", "orders", "first").err())
        .contains("for ID: 'first' is not a whole number");
    assertThat(ctl("fetch", "orders", "1", "2").err()).contains("Unknown argument: '2'");
    assertThat(ctl("cluster", "--output", "xml").err()).contains("'xml' is not text or json");
    assertThat(ctl("subscribe", "orders", "--count", "0").err()).contains("the minimum is 1");
    assertThat(ctl("subjects", "list", "--limit", "0").err()).contains("the minimum is 1");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          groups create g                            | Missing required option
          groups create g --subjects a --from 42     | is not one of: earliest, now, a time
          groups update g                            | nothing to change
          groups seek g --subject a                  | either --to, or both --subject and --id
          groups seek g --to now --subject a --id 1  | either --to, or both --subject and --id
          groups delete g                            | add --yes
          dead-letters resend g                      | either SUBJECT and ID, or one or more of --all
          dead-letters resend g a                    | either SUBJECT and ID, or one or more of --all
          dead-letters drop g a 1 --all --yes        | either SUBJECT and ID, or one or more of --all
          dead-letters drop g a 1 --reason x --yes   | either SUBJECT and ID, or one or more of --all
          dead-letters drop g a 1                    | add --yes
          consume g --count 0                        | the minimum is 1
          publish a - --expected-last-id 0           | applies to a single message
          """)
  void groupsUsageErrorsSuggestAFix(String words, String fix) {
    Ctl run = ctl(words.split(" ", -1));

    assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
    assertThat(run.err()).contains(fix);
  }

  @Test
  void suggestsTheClosestCommandAndOption() {
    assertThat(Ctl.run("publsh", "orders", "x").err()).contains("did you mean publish?");
    assertThat(ctl("publish", "orders", "x", "--expire", "5s").err())
        .contains("did you mean --expires?");
    // --max-body is the first similar option, but --max-messages is the closest match.
    assertThat(ctl("subjects", "create", "orders", "--max-mesages", "5").err())
        .contains("did you mean --max-messages?");
    assertThat(ctl("subjects", "create", "orders", "--max-bite=5").err())
        .contains("did you mean --max-bytes?");
    assertThat(Ctl.run("zzz").err()).doesNotContain("did you mean");
  }

  private List<String> subscribe(String from, int count) {
    return ctl("subscribe", "orders", "--from", from, "--count", Integer.toString(count)).lines();
  }

  private void publish(String subject, String body) {
    store.publish(
        PublishRequest.newBuilder()
            .setSubject(subject)
            .setBody(ByteString.copyFromUtf8(body))
            .build());
  }

  private List<String> bodies(String subject, int count) {
    return IntStream.rangeClosed(1, count)
        .mapToObj(id -> store.fetch(subject, id).getBody().toStringUtf8())
        .toList();
  }

  private Ctl ctl(String... args) {
    return withInput("", args);
  }

  private Ctl withInput(String input, String... args) {
    return Ctl.withInput(input, server(broker.address(), args));
  }

  private Ctl both(String... args) {
    return Ctl.run(server(servers(), args));
  }

  private String servers() {
    return broker.address() + "," + other.address();
  }

  private static String[] server(String addresses, String... args) {
    return Stream.concat(Stream.of("--server", addresses), Arrays.stream(args))
        .toArray(String[]::new);
  }

  private static String lines(int count) {
    StringBuilder lines = new StringBuilder();
    IntStream.rangeClosed(1, count).forEach(i -> lines.append("line ").append(i).append('\n'));
    return lines.toString();
  }

  private static JsonObject json(Ctl run) {
    assertThat(run.exitCode()).isZero();
    assertThat(run.lines()).hasSize(1);
    return JsonParser.parseString(run.out()).getAsJsonObject();
  }
}

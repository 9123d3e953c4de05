package org.raftbroker.server.grpc.broker;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.engine.TestShard;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.Layout;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Reason;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.IncIdxRequest;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.raft.command.Command;
import org.raftbroker.server.grpc.Rejection;
import org.raftbroker.server.grpc.TestNode;

/** Tests appends, reads that end, and the last message with a real client. */
final class EventStreamsTest {
  private static final String ACCOUNT = "accounts.1";

  private final TestNode node;

  EventStreamsTest(@TempDir Path directory) {
    node = TestNode.alone(directory);
  }

  @AfterEach
  void stop() {
    node.close();
  }

  @Test
  void appendStoresOrdinaryMessagesThatShareItsOptions() {
    PublishRequest.Builder append = append("a", "b", "c").setExpirationSeconds(60);
    append.getAppendBuilder().getMessagesBuilder(1).putHeaders("type", "Paid");

    assertThat(publish(append)).isEqualTo(3);

    List<MessageResponse> frames = read(ACCOUNT);
    assertThat(frames)
        .map(frame -> frame.getBody().toStringUtf8())
        .containsExactly("a", "b", "c", "");
    assertThat(frames.subList(0, 3))
        .allMatch(frame -> frame.getExpiresAtMillis() > 0)
        .map(MessageResponse::getHeadersMap)
        .containsExactly(Map.of(), Map.of("type", "Paid"), Map.of());
    assertThat(node.requests.published).hasValue(3);
    assertThat(node.requests.publishedBytes).hasValue(3);
  }

  @Test
  void conflictReportsTheLastMessage() {
    publish(append("a", "b"));
    node.broker().incIdx(IncIdxRequest.newBuilder().setSubject(ACCOUNT).build());

    Rejection conflict = Rejection.of(() -> publish(append("x", "y").setExpectedLastId(1)));

    assertThat(conflict.reason()).isEqualTo("UNEXPECTED_LAST_ID");
    assertThat(Objects.requireNonNull(conflict.info()).getMetadataMap())
        .containsEntry("lastId", "2");
  }

  /** Regression test: the first message lost a race, and the other two were stored. */
  @Test
  void batchStoresAChainOfConditionsOnlyUpToItsFirstConflict() {
    publish(append("opened", "rival"));

    assertThat(batch(single(1), single(2), single(3))).containsExactly(0L, 0L, 0L);
    assertThat(batch(single(1).setExpirationSeconds(-1), single(2))).containsExactly(0L, 0L);
    assertThat(batch(append("a", "b").setExpectedLastId(0), single(2))).containsExactly(0L, 0L);
    assertThat(batch(single(0), single(2), append("a", "b").setExpectedLastId(3), single(5)))
        .containsExactly(0L, 3L, 5L, 6L);
    assertThat(node.requests.published).hasValue(6);

    node.broker().incIdx(IncIdxRequest.newBuilder().setSubject(ACCOUNT).build());
    assertThat(batch(single(6), single(7), single(8))).containsExactly(8L, 9L, 10L);
  }

  /** Regression test: a batch of appends could have ten times as many messages as a plain one. */
  @Test
  void messagesOfAppendsCountTowardsTheBatchLimit() {
    var full = append(Collections.nCopies(1_000, "").toArray(String[]::new));
    var requests = Collections.nCopies(11, full).toArray(PublishRequest.Builder[]::new);

    assertThat(Rejection.of(() -> batch(requests)).message()).contains("contains 11000 messages");
  }

  /** Regression test: the old message was gone, and its replacement was beyond the read's end. */
  @ParameterizedTest
  @ValueSource(strings = {ACCOUNT, "accounts.>"})
  void readIncludesTheReplacementOfAMessageThatALimitHasRemoved(String subject) {
    shard()
        .apply(
            Command.createSubject(
                new Subject(ACCOUNT), new SettingsChange(null, null, 1L, null, null)));
    for (int reads = 1; reads <= 30; reads++) {
      publish(append("old"));
      replaceAfterStoreReads(reads, reads);

      assertThat(read(subject))
          .as("replaced after %s store reads", reads)
          .anyMatch(frame -> frame.getId() > 0);
    }
  }

  /** Publishes a message after each of the store's next reads with a number in the given range. */
  private void replaceAfterStoreReads(int from, int to) {
    var replacement =
        new Command.AppendBatch(
            List.of(NewMessages.of(new Subject(ACCOUNT), ByteString.EMPTY, 0, Map.of(), null)));
    AtomicInteger reads = new AtomicInteger();
    shard().afterRead =
        () -> {
          int number = reads.incrementAndGet();
          if (from <= number && number <= to) {
            shard().apply(replacement);
          }
        };
  }

  /** Regression test: conditions failed for as long as a database outage held up the upgrade. */
  @Test
  void conditionsWorkDuringAnUpgradeButWaitAfterARestore(@TempDir Path directory) {
    node.replicas.forEach(shard ->
        shard.startEmpty(directory.resolve("" + shard.shard.number()), FeatureLevel.RECOVERY));
    rejectLevel(FeatureLevel.tooLow(FeatureLevel.STREAMS, FeatureLevel.RECOVERY));

    assertThat(Rejection.of(() -> publish(append("a", "b"))).reason()).isEqualTo("LEVEL_TOO_LOW");
    assertThat(batch(append("a", "b"), single(0), single(1))).containsExactly(0L, 1L, 2L);

    var raising = new BrokerException(Reason.REPLICA_UNAVAILABLE, "the level is being raised");
    rejectLevel(raising);
    assertThat(batch(single(2), single(3))).containsExactly(3L, 4L);

    node.replicas.forEach(
        restored -> restored.levelRejections.put(FeatureLevel.FIRST + 1, raising));
    assertThat(batch(single(4), single(0).clearExpectedLastId())).containsExactly(0L, 0L);
  }

  @Test
  void appendRespectsTheBodyLimitOfItsSubjectInEveryMessage() {
    shard()
        .apply(
            Command.createSubject(
                new Subject(ACCOUNT), new SettingsChange(null, 1, null, null, null)));
    publish(append("a"));

    assertThat(Rejection.of(() -> publish(append("b", "too long"))).reason())
        .isEqualTo("BODY_TOO_LARGE");
  }

  @ParameterizedTest
  @ValueSource(strings = {ACCOUNT, "accounts.>"})
  void readOfNothingEndsAtOnce(String subject) {
    publish(single(0).setSubject("other"));

    assertThat(read(subject)).singleElement().matches(frame -> frame.getProgress().getCaughtUp());
  }

  /** Regression test: a pattern sent no progress frame while messages kept arriving. */
  @ParameterizedTest
  @ValueSource(strings = {ACCOUNT, "accounts.>"})
  void busyStreamCatchesUpBetweenAppends(String subject) {
    String large = "x".repeat(30_000);
    AtomicBoolean isDone = new AtomicBoolean();
    publish(append(large, large, large));
    var writer =
        CompletableFuture.runAsync(
            () -> {
              for (int i = 0; i < 100 && !isDone.get(); i++) {
                publish(append(large, large, large));
              }
            },
            Thread.ofPlatform().daemon()::start);

    for (int i = 0; i < 6; i++) {
      long acknowledged = last().getId();
      var request =
          SubscribeRequest.newBuilder()
              .setSubject(subject)
              .setFromEarliest(true)
              .setProgress(true)
              .setEndAtHead(i % 2 == 0);
      List<Long> ids = idsUntilCaughtUp(node.broker().subscribe(request.build()));

      assertThat(ids).isEqualTo(LongStream.rangeClosed(1, ids.size()).boxed().toList());
      assertThat(ids).hasSizeGreaterThanOrEqualTo((int) acknowledged);
      assertThat(ids.size() % 3).as("messages of an unfinished append").isZero();
    }
    isDone.set(true);
    writer.join();
  }

  @Test
  void lastMessageIsNeverReplacedByAnEarlierOne() {
    assertThat(Rejection.of(this::last).reason()).isEqualTo("ID_NOT_PUBLISHED");
    publish(append("a", "b"));
    node.broker().incIdx(IncIdxRequest.newBuilder().setSubject(ACCOUNT).build());
    assertThat(last().getId()).isEqualTo(2);

    publish(append("c").setExpirationSeconds(1));
    shard().moveClock(Duration.ofSeconds(2));

    assertThat(Rejection.of(this::last).reason()).isEqualTo("MESSAGE_EXPIRED");
  }

  @Test
  void lastMessageIsFoundWhileAWriterKeepsReplacingIt() {
    Subject subject = new Subject(ACCOUNT);
    shard().apply(Command.createSubject(subject, new SettingsChange(null, null, 1L, null, null)));
    publish(append("a"));
    replaceAfterStoreReads(1, 20);

    assertThat(last().getId()).isEqualTo(21);
  }

  @Test
  void fetchSaysThatARecoveryHasSkippedAnId() {
    publish(append("a"));
    shard().recover();
    assertThat(Rejection.of(() -> fetch(2)).message())
        .contains("recovery", "skipped the IDs 2 to 1001");

    publish(append("b"));

    assertThat(Rejection.of(() -> fetch(1001)).message()).contains("skipped the IDs 2 to 1001");
    assertThat(Rejection.of(() -> fetch(1003)).message()).contains("is not published");
  }

  private static List<Long> idsUntilCaughtUp(Iterator<MessageResponse> frames) {
    List<Long> ids = new ArrayList<>();
    for (var frame = frames.next(); !frame.getProgress().getCaughtUp(); frame = frames.next()) {
      if (!frame.hasProgress()) {
        ids.add(frame.getId());
      }
    }
    return ids;
  }

  private TestShard shard() {
    return node.replicas.get(Layout.of(node.replicas.size()).shardOf(new Subject(ACCOUNT)));
  }

  private void rejectLevel(BrokerException rejection) {
    node.replicas.forEach(shard -> shard.levelRejections.put(FeatureLevel.STREAMS, rejection));
  }

  private List<MessageResponse> read(String subject) {
    List<MessageResponse> frames = new ArrayList<>();
    node.broker()
        .subscribe(
            SubscribeRequest.newBuilder()
                .setSubject(subject)
                .setFromEarliest(true)
                .setEndAtHead(true)
                .build())
        .forEachRemaining(frames::add);
    frames.removeIf(frame -> frame.getProgress().getCatchingUp());
    return frames;
  }

  private MessageResponse last() {
    return node.broker().fetch(FetchRequest.newBuilder().setSubject(ACCOUNT).setLast(true).build());
  }

  private MessageResponse fetch(long id) {
    return node.broker().fetch(FetchRequest.newBuilder().setSubject(ACCOUNT).setId(id).build());
  }

  private long publish(PublishRequest.Builder request) {
    return node.broker().publish(request.build()).getId();
  }

  private List<Long> batch(PublishRequest.Builder... requests) {
    var batch = PublishBatchRequest.newBuilder();
    Stream.of(requests).forEach(batch::addMessages);
    return node.broker().publishBatch(batch.build()).getResultsList().stream()
        .map(PublishResult::getId)
        .toList();
  }

  private static PublishRequest.Builder single(long expectedLastId) {
    return PublishRequest.newBuilder().setSubject(ACCOUNT).setExpectedLastId(expectedLastId);
  }

  private static PublishRequest.Builder append(String... bodies) {
    PublishRequest.Builder request = PublishRequest.newBuilder();
    request.getAppendBuilder().setSubject(ACCOUNT);
    Stream.of(bodies)
        .forEach(body ->
            request.getAppendBuilder().addMessagesBuilder().setBody(ByteString.copyFromUtf8(body)));
    return request;
  }
}

package org.raftbroker.engine.subscription.pattern;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.engine.TestShard;
import org.raftbroker.engine.subscription.Outbound;
import org.raftbroker.engine.subscription.Start;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage.Content;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.peer.PatternPosition;
import org.raftbroker.proto.peer.ShardPosition;
import org.raftbroker.time.ClockedScheduler;
import org.raftbroker.time.Scheduler;

@NullMarked
final class PatternSubscriptionTest {
  /**
   * Regression test: a scan's position named the subject that it had reached, even outside the
   * pattern.
   */
  @Test
  void positionsDoNotRevealSubjectsOutsidePattern(@TempDir Path directory) throws IOException {
    try (TestShard leader = new TestShard(directory);
        PatternReader matches = new PatternReader(leader.shards, leader.timer)) {
      leader.publish(IntStream.range(0, 1_000).mapToObj(i -> "payroll." + i));
      leader.publish(Stream.of("a.public", "z.public"));
      AtomicLong nanos = new AtomicLong(); // a clock so fast that each page sends a progress frame
      Scheduler fast = new ClockedScheduler(leader.timer, () -> nanos.addAndGet(3_000_000_000L));
      Client client = new Client(leader.timer, new CopyOnWriteArrayList<>());
      PatternPosition scan =
          PatternPosition.newBuilder()
              .addShards(ShardPosition.newBuilder().setUntilMillis(leader.millis() + 1))
              .build();

      PatternSubscription subscription =
          new PatternDelivery(
                  leader.shards, matches, new NoPeers(), leader, fast, (messages, bytes) -> {})
              .subscribe(
                  SubjectPattern.of("*.public"),
                  new Start.FromPosition(scan.toByteString()),
                  true,
                  client)
              .join();
      leader.timer.execute(subscription::onReady);

      await()
          .atMost(Duration.ofSeconds(30))
          .untilAsserted(
              () -> assertThat(client.frames).anyMatch(frame -> frame.contains("z.public")));
      subscription.cancel();
      assertThat(client.frames).hasSizeGreaterThan(3).noneMatch(frame -> frame.contains("payroll"));
      assertThat(client.decoded().subList(0, 3))
          .filteredOn(MessageResponse::hasProgress)
          .isNotEmpty()
          .allMatch(frame -> frame.getProgress().getCatchingUp());
    }
  }

  /** Regression test: a position with more shards than the restored cluster was rejected. */
  @Test
  void resumesFromEarlierPositionAfterSplitIsUndone(@TempDir Path directory) {
    try (TestShard leader = new TestShard(directory);
        PatternReader matches = new PatternReader(leader.shards, leader.timer)) {
      leader.publish(Stream.of("orders.unread"));
      Client client = new Client(leader.timer, new CopyOnWriteArrayList<>());
      PatternPosition afterSplit =
          PatternPosition.newBuilder()
              .addShards(ShardPosition.newBuilder().setTimeMillis(leader.millis() + 60_000))
              .addShards(ShardPosition.newBuilder().setTimeMillis(1))
              .build();

      PatternSubscription subscription =
          new PatternDelivery(
                  leader.shards,
                  matches,
                  new NoPeers(),
                  leader,
                  leader.timer,
                  (messages, bytes) -> {})
              .subscribe(
                  SubjectPattern.ALL,
                  new Start.FromPosition(afterSplit.toByteString()),
                  true,
                  client)
              .join();
      leader.timer.execute(subscription::onReady);

      await()
          .atMost(Duration.ofSeconds(30))
          .untilAsserted(
              () -> assertThat(client.frames).anyMatch(frame -> frame.contains("orders.unread")));
      subscription.cancel();
    }
  }

  @Test
  void reportsARollbackOnceAndOnlyIfAReceivedMessageWasLost(@TempDir Path directory)
      throws IOException {
    try (TestShard leader = new TestShard(directory)) {
      leader.publish(Stream.of("orders.kept"));
      long point = leader.shard.reader().lastTimeMillis();
      leader.moveClock(Duration.ofHours(1));
      leader.recover();
      leader.publish(Stream.of("orders.new"));
      var intact =
          ShardPosition.newBuilder().setTimeMillis(point + 9).setReceivedMillis(point).build();
      var lost = intact.toBuilder().setReceivedMillis(point + 1);
      var position = PatternPosition.newBuilder().addShards(intact);

      assertThat(notices(leader, position.build().toByteString())).isEmpty();

      // The lost message came from a shard whose split the recovery has undone.
      List<MessageResponse> notices =
          notices(leader, position.addShards(lost).build().toByteString());
      assertThat(notices)
          .map(frame -> frame.getProgress().getRollback().getRecoveryPointMillis())
          .containsExactly(point);
      assertThat(notices(leader, notices.get(0).getPosition())).isEmpty();
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void deliversEachLiveMessageOnceDespiteBackpressureAndResumption(
      boolean scans, @TempDir Path directory) throws IOException {
    try (TestShard leader = new TestShard(directory)) {
      leader.publish(Stream.of("a", "a", "a"));
      var expiring = NewMessages.of(new Subject("a"), ByteString.EMPTY, 1, Map.of(), null);
      leader.shard.publish(List.of(expiring)).join();
      leader.moveClock(Duration.ofSeconds(2));
      leader.publish(Stream.of("a", "orders.new"));
      var start = PatternPosition.newBuilder();
      start.addShardsBuilder().setUntilMillis(scans ? leader.shard.reader().lastTimeMillis() : 0);

      var all = receive(leader, start.build().toByteString(), frame -> frame.getId() > 0);
      var resumed = receive(leader, all.get(1).getPosition(), frame -> frame.getId() > 0);

      assertThat(all).map(MessageResponse::getId).containsExactly(1L, 2L, 3L, 5L, 1L);
      assertThat(resumed).map(MessageResponse::getId).containsExactly(3L, 5L, 1L);
    }
  }

  @Test
  void readThatResumesInsideAnAppendEndsAfterIt(@TempDir Path directory) throws IOException {
    try (TestShard leader = new TestShard(directory);
        PatternReader matches = new PatternReader(leader.shards, leader.timer)) {
      var patterns =
          new PatternDelivery(
              leader.shards, matches, new NoPeers(), leader, leader.timer, (messages, bytes) -> {});
      // Each message fills a response, so the append takes several reads.
      var large = new Content(ByteString.copyFrom(new byte[PatternReader.MAX_BYTES]), Map.of());
      var first = NewMessages.of(new Subject("a"), large.body(), 0, Map.of(), null);
      leader.shard.publish(List.of(first.followedBy(Collections.nCopies(3, large)))).join();

      List<MessageResponse> all = read(patterns, leader, new Start.Earliest());
      leader.publish(Stream.of("b"));
      List<MessageResponse> resumed =
          read(patterns, leader, new Start.FromPosition(all.get(1).getPosition()));

      assertThat(all).map(MessageResponse::getId).containsExactly(1L, 2L, 3L, 4L, 0L);
      assertThat(resumed).map(MessageResponse::getId).containsExactly(3L, 4L, 1L, 0L);
      assertThat(patterns.subscriptions()).isZero();
    }
  }

  private static List<MessageResponse> read(PatternDelivery patterns, TestShard leader, Start start)
      throws IOException {
    Client client = new Client(leader.timer, new CopyOnWriteArrayList<>());
    leader.timer.execute(patterns.read(SubjectPattern.ALL, start, client).join()::onReady);
    await().atMost(Duration.ofSeconds(30)).until(() -> client.frames.remove("complete"));
    return client.decoded().stream().filter(frame -> !frame.getProgress().getCatchingUp()).toList();
  }

  /** Resumes from a position, and returns the rollback notices sent before orders.new. */
  private static List<MessageResponse> notices(TestShard leader, ByteString position)
      throws IOException {
    return receive(leader, position, frame -> frame.getProgress().hasRollback());
  }

  /** Returns the wanted frames up to "orders.new". The client has no room for ID 2 at first. */
  private static List<MessageResponse> receive(
      TestShard leader, ByteString position, Predicate<MessageResponse> isWanted)
      throws IOException {
    Client client = new Client(leader.timer, new CopyOnWriteArrayList<>(), new AtomicLong(2));
    try (PatternReader matches = new PatternReader(leader.shards, leader.timer)) {
      PatternSubscription subscription =
          new PatternDelivery(
                  leader.shards,
                  matches,
                  new NoPeers(),
                  leader,
                  leader.timer,
                  (messages, bytes) -> {})
              .subscribe(SubjectPattern.ALL, new Start.FromPosition(position), true, client)
              .join();
      leader.timer.execute(subscription::onReady);
      await()
          .atMost(Duration.ofSeconds(30))
          .until(() -> client.frames.stream().anyMatch(frame -> frame.contains("orders.new")));
      subscription.cancel();
    }
    return client.decoded().stream().filter(isWanted).toList();
  }

  private record Client(Executor executor, List<String> frames, AtomicLong idWithoutRoom)
      implements Outbound {
    Client(Executor executor, List<String> frames) {
      this(executor, frames, new AtomicLong());
    }

    List<MessageResponse> decoded() throws IOException {
      List<MessageResponse> all = new ArrayList<>();
      for (String frame : frames) {
        all.add(MessageResponse.parseFrom(frame.getBytes(StandardCharsets.ISO_8859_1)));
      }
      return all;
    }

    @Override
    public String client() {
      return "test";
    }

    @Override
    public boolean isReady() {
      return true;
    }

    @Override
    public boolean hasRoomFor(StoredMessage message) {
      return !idWithoutRoom.compareAndSet(message.id(), 0);
    }

    @Override
    public void send(StoredMessage message) {
      sendBroadcast(message.frame());
    }

    @Override
    public boolean sendBroadcast(byte[] frame) {
      frames.add(new String(frame, StandardCharsets.ISO_8859_1));
      return true;
    }

    @Override
    public void sendProgress(long headId, boolean isCaughtUp) {}

    @Override
    public void complete() {
      frames.add("complete");
    }

    @Override
    public void flush() {}

    @Override
    public void end(BrokerException reason) {
      frames.add(reason.toString());
    }
  }
}

package org.raftbroker.engine.subscription.pattern;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import com.sun.management.ThreadMXBean;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.engine.TestShard;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.peer.MatchRequest;
import org.raftbroker.proto.peer.MatchResponse;
import org.raftbroker.proto.peer.MatchedMessage;
import org.raftbroker.proto.peer.ShardPosition;
import org.raftbroker.raft.command.Command;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.JournalPosition;

/** Tests pattern reads on a real store with a journal small enough to overflow. */
final class PatternReaderTest {
  private static final int JOURNAL_BYTES = 32 << 10;

  private final TestShard leader;
  private final PatternReader matches;
  private ShardPosition position = ShardPosition.getDefaultInstance();

  PatternReaderTest(@TempDir Path directory) {
    leader = TestShard.withJournalLimit(directory, JOURNAL_BYTES);
    matches = new PatternReader(leader.shards, leader.timer);
    leader.listen(changes -> matches.onApplied(0, changes.messages()));
  }

  @AfterEach
  void close() {
    matches.close();
    leader.close();
  }

  @Test
  void resumingFromAnyPositionReturnsNextPublishedMessage() {
    leader.publish(Stream.of("orders.b", "orders.b", "other.a", "orders.a", "orders.b"));
    leader.publish(Stream.of("orders.a.deep", "orders.a"));
    List<String> all =
        List.of("orders.b#1", "orders.b#2", "orders.a#1", "orders.b#3", "orders.a#2");

    for (int i = 0; i < all.size(); i++) {
      MatchResponse response = read("orders.*").join();
      assertThat(response.getMessagesList())
          .map(PatternReaderTest::name)
          .isEqualTo(all.subList(i, all.size()));
      position = response.getMessages(0).getAfter();
      assertThat(position.getSerializedSize()).isLessThan(16);
    }
  }

  @Test
  void waitingReadSkipsEntriesOfOtherSubjects() {
    JournalWaiters waiters = new JournalWaiters();
    leader.listen(
        changes -> waiters.applied(changes.messages(), leader.shard.reader()::journalEnd));
    JournalWaiters.Waiter waiter = waiters.await(SubjectPattern.of("orders.>"));
    fillJournal();
    assertThat(waiter.position()).isNotDone();

    leader.publish(Stream.of("other", "orders.new"));

    position = PatternReader.toProto(waiter.position().join());
    assertThat(read("orders.>").join().getMessagesList())
        .map(PatternReaderTest::name)
        .containsExactly("orders.new#1");
  }

  @Test
  void resumedScanOfHistoryOlderThanJournalMissesNoMessages() {
    leader.publish(Stream.of("orders.0"));
    leader.moveClock(Duration.ofSeconds(1));
    leader.publish(Stream.of("orders.1"));
    position = read("orders.>").join().getNext();
    leader.moveClock(Duration.ofSeconds(1));
    leader.publish(IntStream.range(0, 3_000).mapToObj(i -> "orders." + (i % 2 == 0 ? 0 : i % 600)));
    fillJournal();

    List<String> names = readUpTo(500, 97);
    assertThat(position.getUntilMillis()).as("it scans").isPositive();
    leader.publish(Stream.of("orders.0", "orders.99", "orders.-"));
    names.addAll(readUpTo(3_004 - names.size(), 97));

    // orders.1#1 is redelivered, because its timestamp equals the position's.
    assertThat(names)
        .hasSize(3_004)
        .doesNotHaveDuplicates()
        .doesNotContain("orders.0#1")
        .endsWith("orders.0#1502", "orders.99#6", "orders.-#1");
    assertThat(names)
        .filteredOn(name -> name.startsWith("orders.0#"))
        .isEqualTo(IntStream.rangeClosed(2, 1_502).mapToObj(id -> "orders.0#" + id).toList());
  }

  @Test
  void scanEndsWhereTheJournalOfAnUpgradedShardStarts() {
    leader.publish(Stream.of("orders.b", "orders.a"));
    fillJournal();
    leader.shard.writer().propose(Command.raiseLevel(FeatureLevel.supported())).join();
    leader.publish(Stream.of("orders.b", "orders.a"));
    fillJournal();

    assertThat(readUpTo(4, 9))
        .as("by subject, and then in publish order")
        .containsExactly("orders.a#1", "orders.b#1", "orders.b#2", "orders.a#2");
  }

  /**
   * Regression test: a scan ended at the next millisecond of log time, which was an hour away
   * because of clock skew.
   */
  @Test
  void scanMissesNoMessagesWhileLogTimeIsFrozen() {
    leader.moveClock(Duration.ofHours(1));
    leader.publish(Stream.of("orders.a"));
    leader.moveClock(Duration.ofHours(-1));
    fillJournal();
    position = PatternReader.toProto(JournalPosition.at(0));
    assertThat(readUpTo(1, 9)).containsExactly("orders.a#1");

    leader.publish(Stream.of("orders.a"));

    assertThat(readUpTo(1, 9)).containsExactly("orders.a#2");
  }

  @Test
  void futurePositionSkipsEarlierMessagesEvenAfterResume() {
    long startMillis = leader.millis() + Duration.ofHours(1).toMillis();
    position = PatternReader.toProto(JournalPosition.at(startMillis));
    CompletableFuture<MatchResponse> early = read("orders.>");
    leader.publish(Stream.of("orders.a"));
    assertThat(early.join().getMessagesList()).isEmpty();

    position = early.join().getNext();
    leader.publish(Stream.of("orders.a"));
    leader.moveClock(Duration.ofHours(1));
    leader.publish(Stream.of("orders.a"));

    assertThat(read("orders.>").join().getMessagesList())
        .map(PatternReaderTest::name)
        .containsExactly("orders.a#3");
  }

  /**
   * Regression test: reading a purged ID range returned the subject's next message instead, so one
   * page held that message 256 times.
   */
  @Test
  void readingPurgedRangesDoesNotDuplicateNextMessage() {
    Subject subject = new Subject("orders.a");
    leader.publish(IntStream.range(0, 200).mapToObj(i -> i % 2 == 0 ? "orders.a" : "other"));
    leader.shard.purge(subject, 100).join();
    leader
        .shard
        .publish(
            List.of(
                NewMessages.of(subject, ByteString.copyFrom(new byte[1 << 20]), 0, Map.of(), null)))
        .join();
    JournalPage page =
        leader
            .shard
            .reader()
            .journal(
                JournalPosition.at(0),
                SubjectPattern.only(subject),
                HashRange.ALL,
                JournalRead.MAX_RANGES);
    var thread = (ThreadMXBean) ManagementFactory.getThreadMXBean();
    long bytesBefore = thread.getCurrentThreadAllocatedBytes();

    MatchResponse response =
        new JournalRead(leader.shard, Objects.requireNonNull(page)).messages().join();

    assertThat(thread.getCurrentThreadAllocatedBytes() - bytesBefore).isLessThan(20 << 20);
    assertThat(response.getMessagesList())
        .map(PatternReaderTest::name)
        .containsExactly("orders.a#101");
  }

  @Test
  void journalPagesMayEndWithinAnEntry() {
    leader.publish(Stream.of("é.a", "é.a", "é", "e.b", "é.b", "é.b.c", "é.c", "é.a", "x"));
    List<String> ranges = new ArrayList<>();

    JournalPage page = new JournalPage(List.of(), JournalPosition.at(0), false);
    while (!page.isLast()) {
      page =
          Objects.requireNonNull(
              leader
                  .shard
                  .reader()
                  .journal(page.next(), SubjectPattern.accepted("é.*"), HashRange.ALL, 1));
      assertThat(page.ranges()).hasSizeLessThan(2);
      page.ranges().forEach(range -> ranges.add(range.subject().name() + "#" + range.toId()));
    }

    assertThat(ranges).containsExactly("é.a#2", "é.b#1", "é.c#1", "é.a#3");
  }

  @Test
  void forgedPositionCannotReadOutsidePattern() {
    leader.publish(Stream.of("orders.a", "payroll"));
    position =
        ShardPosition.newBuilder()
            .setUntilMillis(Long.MAX_VALUE)
            .setSubject("payroll")
            .setNextId(1)
            .build();

    assertThat(read("orders.>").join().getMessagesList()).isEmpty();
  }

  private void fillJournal() {
    for (int entry = 0; entry < 6; entry++) {
      leader.moveClock(Duration.ofMillis(10));
      leader.publish(IntStream.range(0, 100).mapToObj(i -> "x".repeat(200) + i));
    }
  }

  /**
   * Reads at least this many messages, and resumes after every few messages as if the stream had
   * broken.
   */
  private List<String> readUpTo(int messages, int atOnce) {
    List<String> names = new ArrayList<>();
    await()
        .pollInterval(Duration.ofMillis(1))
        .atMost(Duration.ofSeconds(30))
        .until(() -> {
          MatchResponse response = read("orders.>").join();
          response.getMessagesList().stream()
              .limit(atOnce)
              .forEach(message -> names.add(name(message)));
          position =
              response.getMessagesCount() > atOnce
                  ? response.getMessages(atOnce - 1).getAfter()
                  : response.getNext();
          return names.size() >= messages;
        });
    return names;
  }

  private CompletableFuture<MatchResponse> read(String pattern) {
    return matches.read(MatchRequest.newBuilder().setPattern(pattern).setFrom(position).build());
  }

  private static String name(MatchedMessage message) {
    return message.getSubject() + "#" + MessageFrame.id(message.getMessage().toByteArray());
  }
}

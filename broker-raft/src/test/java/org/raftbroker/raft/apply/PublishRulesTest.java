package org.raftbroker.raft.apply;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.storage.Outcome.unexpected;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.ContentHash;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessage.Content;
import org.raftbroker.message.NewMessage.Idempotency;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Publisher;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.TestStore;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Outcome;

/** Tests appends and conditions. */
final class PublishRulesTest {
  private static final Subject ACCOUNT = new Subject("account");
  private static final long SKIP = 1_000;

  private final TestStore store;

  PublishRulesTest(@TempDir Path directory) {
    store = new TestStore(directory);
  }

  @AfterEach
  void close() {
    store.close();
  }

  @Test
  void onlyOneOfTwoRacingAppendsIsStored() {
    assertThat(ids(append(0, "a", "b", "c"), append(0, "x", "y"), append(3, "d")))
        .containsExactly(3L, unexpected(3), 4L);

    assertThat(bodies()).containsExactly("a", "b", "c", "d");
  }

  @Test
  void retryOfAnAppendReturnsTheSameIdOnlyForTheSameMessages() {
    Idempotency key = new Idempotency("key", 60);
    ids(append(0, "a", "b").withIdempotency(key));

    Outcome retries =
        apply(
            append(0, "a", "b").withIdempotency(key),
            append(0, "a", "c").withIdempotency(key),
            append(0, "a").withIdempotency(key));

    assertThat(retries).isEqualTo(new Outcome(new long[] {2, 2, 2}, new int[] {1, 2}));
    assertThat(bodies()).containsExactly("a", "b");
  }

  /** Regression test: resending a dead letter reserved an ID, and so blocked the only writer. */
  @Test
  void reservedIdsCauseNoConflict() {
    store.apply(Command.reserveIds(ACCOUNT, 2));
    assertThat(ids(append(3, "unassigned"), append(0, "a"))).containsExactly(unexpected(0), 3L);
    store.apply(Command.reserveIds(ACCOUNT, 2));

    assertThat(ids(append(2, "stale"), append(6, "unassigned"), append(4, "b")))
        .containsExactly(unexpected(3), unexpected(3), 6L);
  }

  @Test
  void reservedIdsConflictBeforeTheUpgrade(@TempDir Path directory) {
    try (var old = new TestStore(directory, FeatureLevel.RECOVERY)) {
      old.apply(TestStore.publish(ACCOUNT, 1), Command.reserveIds(ACCOUNT, 2));

      assertThat(old.result(new Command.AppendBatch(List.of(append(1, "b")))))
          .isEqualTo(unexpected(3));
    }
  }

  @Test
  void lastMessageRemainsTheConditionAfterItsRemoval() {
    ids(append(0, "a", "b"));
    store.apply(Command.reserveIds(ACCOUNT, 2), Command.purgeSubject(ACCOUNT, 4));

    assertThat(ids(append(0, "x"), append(3, "x"), append(2, "c")))
        .containsExactly(unexpected(2), unexpected(2), 5L);
  }

  @Test
  void writerThatSawALostMessageConflictsAlsoAfterAReservation() {
    store.apply(Command.reserveIds(ACCOUNT, 10));
    ids(append(0, "a"));
    recover();
    store.apply(Command.reserveIds(ACCOUNT, 1));

    assertThat(ids(append(12, "x"), append(SKIP + 10, "x"), append(11, "b")))
        .containsExactly(unexpected(11), unexpected(11), SKIP + 13);
  }

  /** A restore from the databases turns the messages that were not archived into reserved IDs. */
  @Test
  void reservedHeadConflictsAfterARecoveryAndThenMoves() {
    ids(append(0, "a"));
    store.apply(Command.reserveIds(ACCOUNT, 2));
    recover();

    assertThat(ids(append(3, "x"), append(3, "x"))).containsOnly(unexpected(1));

    assertThat(ids(append(store.reader().head(ACCOUNT), "b"))).containsExactly(SKIP + 4);
  }

  /** Regression test: a rival's message satisfied the conditions of the rest of the chain. */
  @Test
  void chainEndsAtItsFirstRejectedMessage() {
    ids(link(0, "first", ""));
    ids(append(1, "rival"));

    assertThat(ids(link(1, "second", "first"))).containsExactly(unexpected(2));
    assertThat(ids(link(2, "third", "second"), link(2, "other", "first")))
        .containsOnly(unexpected(2));
    assertThat(ids(link(2, "again", ""), link(3, "next", "again"))).containsExactly(3L, 4L);
  }

  /** Regression test: a rival's message with the same key continued the chain. */
  @Test
  void chainNeedsItsOwnPredecessor() {
    NewMessage own = link(0, "first", "");
    NewMessage next =
        append(1, "second")
            .withIdempotency(new Idempotency("second", 60, "first", ContentHash.of(own)));
    ids(append(0, "rival").withIdempotency(new Idempotency("first", 60, "", null)));

    assertThat(ids(own, next).get(1)).isEqualTo(unexpected(1));
    assertThat(bodies()).containsExactly("rival");
  }

  /** Regression test: a publish that had timed out replaced its client's next one. */
  @Test
  void epochFencesOnlyTheEarlierEpochsOfItsPublisher() {
    assertThat(
            ids(
                sent("a", 7, 0),
                sent("b", 7, 2),
                sent("c", 7, 1),
                sent("d", 7, 1),
                sent("e", 8, 0)))
        .containsExactly(1L, 2L, Outcome.FENCED, Outcome.FENCED, 3L);
    assertThat(ids(sent("f", 7, 0), sent("g", 7, 2), append(4, "h")))
        .containsExactly(Outcome.FENCED, 4L, 5L);
  }

  @Test
  void epochIsForgottenAfterItsWindow() {
    ids(sent("a", 7, 1));

    store.nowMillis += 59_000;
    assertThat(ids(sent("b", 7, 0))).containsExactly(Outcome.FENCED);
    store.nowMillis += 1_000;
    assertThat(ids(sent("b", 7, 0))).containsExactly(2L);
  }

  private static NewMessage sent(String body, long publisher, int epoch) {
    return append(NewMessage.ANY_HEAD, body).sentBy(new Publisher(publisher, epoch, 60));
  }

  private void recover() {
    store.nowMillis += 1_000;
    var recovery =
        new IdSkip(SKIP, false, 0)
            .decide(store.view(), store.view().lastTimeMillis(), store.nowMillis, false);
    store.recover(rules -> rules.recover(recovery, HashRange.ALL, null));
  }

  private static NewMessage link(long expectedLastId, String key, String expectedLastKey) {
    return append(expectedLastId, key)
        .withIdempotency(new Idempotency(key, 60, expectedLastKey, null));
  }

  private static NewMessage append(long expectedLastId, String first, String... rest) {
    return NewMessages.of(
            ACCOUNT, ByteString.copyFromUtf8(first), 0, Map.of(), null, expectedLastId, 0)
        .followedBy(
            Stream.of(rest)
                .map(body -> new Content(ByteString.copyFromUtf8(body), Map.of("body", body)))
                .toList());
  }

  private List<Long> ids(NewMessage... messages) {
    Outcome outcome = apply(messages);
    return IntStream.range(0, outcome.size()).mapToObj(outcome::id).toList();
  }

  /** Applies the messages as they are read back from the log. */
  private Outcome apply(NewMessage... messages) {
    var written =
        List.of(
            new Submission(Submission.NO_ORIGIN, 0, new Command.AppendBatch(List.of(messages))));
    List<Submission> read =
        CommandCodec.fromProto(CommandCodec.toProto(written).getSubmissionsList());
    assertThat(read).isEqualTo(written);
    return store.apply(read).outcomes().get(0);
  }

  private List<String> bodies() {
    return store.reader().read(ACCOUNT, 1, 1 << 20).stream()
        .map(message -> MessageFrame.decode(message.frame()).getBody().toStringUtf8())
        .toList();
  }
}

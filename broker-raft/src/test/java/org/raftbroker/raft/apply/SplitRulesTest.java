package org.raftbroker.raft.apply;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.raft.TestStore.deadLetter;
import static org.raftbroker.raft.TestStore.delayed;
import static org.raftbroker.raft.TestStore.publish;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.raft.TestStore;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.CommandBatch;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.Outcome;

final class SplitRulesTest {
  private static final Command SPLIT = new SplitShard(HashRange.ALL, Map.of());
  private static final Command PRUNE = Command.pruneSubjects();
  private static final Subject KEPT = subjectsIn(HashRange.ALL.kept(), 1).get(0);
  private static final Subject MOVED = subjectsIn(HashRange.ALL.child(), 1).get(0);

  private final TestStore store;

  SplitRulesTest(@TempDir Path directory) {
    store = new TestStore(directory);
  }

  @AfterEach
  void close() {
    store.close();
  }

  @Test
  void rejectsMovedSubjectsButStillDeduplicatesEarlierSubmissions() {
    var before = new Submission(7, 1, publish(MOVED, 1));
    store.createGroup(LogGroupSettings.newBuilder(), 0);
    store.apply(List.of(before));

    store.apply(SPLIT);

    assertThat(store.apply(List.of(before, new Submission(7, 2, publish(MOVED, 1)))).outcomes())
        .containsExactly(Outcome.of(1), Outcome.MOVED);
    assertThat(
            store
                .apply(
                    new CommandBatch(
                        List.of(Command.reserveIds(KEPT, 1), Command.reserveIds(MOVED, 1))))
                .outcomes())
        .containsExactly(Outcome.MOVED);
    assertThat(store.advance(Step.ack(MOVED, 1, 1))).isZero();
  }

  @Test
  void leaderCommandsLeaveMovedSubjectsAlone() {
    store.enableArchive();
    store.apply(publish(MOVED, 3), Command.purgeSubject(MOVED, 1));
    store.archiveAll();
    var policy =
        new RetentionPolicy(SubjectPattern.ALL, new SubjectSettings(0, 0, 1, 0, 0), false, 0);
    store.apply(Command.replaceRetention(1, List.of(policy), false), SPLIT);

    Applied applied =
        store.apply(
            Command.markRemoved(MOVED, 1),
            Command.evict(MOVED, 2, 2, List.of()),
            Command.applyRetention(List.of(MOVED), List.of()));

    assertThat(applied.changes().subjects()).isEmpty();
  }

  @Test
  void prunesOnlyAfterTheMessagesUpToTheSplitAreArchived() {
    store.enableArchive();
    store.apply(publish(MOVED, 1), SPLIT);
    store.apply(PRUNE);
    assertThat(store.view().allSubjects("", 9)).containsExactly(MOVED);
    assertThat(store.view().split().isConfirmed()).isTrue();

    store.archiveAll();
    store.apply(publish(KEPT, 1));
    store.apply(PRUNE);

    assertThat(store.view().allSubjects("", 9)).containsExactly(KEPT);
  }

  @Test
  void prunesTheTimersOfMovedSubjects() {
    store.createGroup(LogGroupSettings.newBuilder().setUnordered(true), 0);
    store.apply(publish(MOVED, 1), delayed(MOVED, 9), SPLIT);

    store.apply(PRUNE);

    assertThat(store.view().timer(store.group(), MOVED, 2)).isNull();
    assertThat(store.group().progress().backlog()).isZero();
  }

  @ParameterizedTest
  @CsvSource({"257, 0", "3, 4194304"})
  void boundsTheDeadLettersPrunedPerEntry(int letters, int bodyBytes) {
    store.createGroup(LogGroupSettings.newBuilder(), 0);
    var letter =
        LogDeadLetter.newBuilder()
            .setSubject(MOVED.name())
            .setAttempts(1)
            .setBody(ByteString.copyFrom(new byte[bodyBytes]));
    store.advance(
        IntStream.rangeClosed(1, letters)
            .mapToObj(id -> Step.deadLetter(letter.setId(id).build()))
            .toArray(Step[]::new));
    List.of(SPLIT, PRUNE, PRUNE).forEach(store::apply);
    assertThat(store.group().progress().deadLetters()).isOne();

    store.apply(PRUNE);

    assertThat(store.group().progress().deadLetters()).isZero();
    assertThat(store.view().split().isPruning()).isFalse();
  }

  @Test
  void boundsTheCursorsPrunedPerEntry() {
    var settings = LogGroupSettings.newBuilder().addSubjects(">").build();
    store.apply(
        IntStream.rangeClosed(1, 32)
            .mapToObj(id ->
                new ReplaceGroup(
                    "g" + id, 0, new Group("g" + id, settings, id, id, id, 1, 0, Progress.NONE)))
            .toArray(Command[]::new));
    store.apply(
        subjectsIn(HashRange.ALL.child(), 65).stream()
            .map(subject -> Command.reserveIds(subject, 1))
            .toArray(Command[]::new));
    List.of(SPLIT, PRUNE).forEach(store::apply);
    assertThat(store.view().allSubjects("", 99)).hasSize(1);

    store.apply(PRUNE);

    assertThat(store.view().allSubjects("", 99)).isEmpty();
    assertThat(store.view().split().isPruning()).isFalse();
  }

  @Test
  void parentKeepsItsTotalsButNoCursorOfAMovedSubject() {
    store.createGroup(LogGroupSettings.newBuilder().setStopOnDeadLetter(true), 0);
    store.apply(publish(MOVED, 2));
    store.advance(deadLetter(MOVED, 1));

    List.of(SPLIT, PRUNE, PRUNE).forEach(store::apply);

    assertThat(store.group().progress()).isEqualTo(new Progress(0, 1, 0, 0, 0, null));
    assertThat(store.view().cursor(store.group(), MOVED).isEmpty()).isTrue();
    assertThat(store.view().pending(store.group(), MOVED)).isNull();
  }

  @Test
  void pruningContinuesWithTheNextGroupIfAGroupIsDeleted() {
    store.createGroup(LogGroupSettings.newBuilder(), 0);
    store.advance(deadLetter(MOVED, 1));
    store.apply(
        new ReplaceGroup(
            "a", 0, new Group("a", store.group().settings(), 2, 2, 2, 1, 0, Progress.NONE)),
        new AdvanceGroup("a", 2, List.of(deadLetter(MOVED, 1))));
    List.of(SPLIT, PRUNE).forEach(store::apply);

    assertThat(store.result(new ReplaceGroup("a", 2, null))).isOne();
    List.of(PRUNE, PRUNE).forEach(store::apply);

    assertThat(store.group().progress().deadLetters()).isZero();
  }

  private static List<Subject> subjectsIn(HashRange range, int count) {
    return IntStream.range(0, 1_000)
        .mapToObj(i -> new Subject("s" + i))
        .filter(range::contains)
        .limit(count)
        .toList();
  }
}

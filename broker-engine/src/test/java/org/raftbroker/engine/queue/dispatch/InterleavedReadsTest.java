package org.raftbroker.engine.queue.dispatch;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.LongFunction;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.engine.TestShard;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.group.Step;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.proto.peer.BacklogCounts;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.PageQuery;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;

/**
 * Regression tests: queries combined store reads from before and after a log entry, and reported a
 * state that never existed. Each test applies entries between a query's reads.
 */
final class InterleavedReadsTest {
  private static final Subject JOBS = new Subject("jobs");
  private static final Group GROUP =
      new Group(
          "g",
          LogGroupSettings.newBuilder().addSubjects(">").setUnordered(true).build(),
          1,
          1,
          1,
          1,
          0,
          Progress.NONE);
  private static final int QUERIES = 100;

  private final Scheduler threads = SystemScheduler.create("reads", 1);
  private final TestShard leader;
  private final Dispatcher dispatcher;
  private final long laterMillis;

  InterleavedReadsTest(@TempDir Path directory) {
    leader = new TestShard(directory);
    dispatcher =
        new Dispatcher(leader.shard, leader, threads, 64 * 1024, new NodeResources(24 << 20));
    laterMillis = leader.millis() + 3_600_000;
    leader.apply(new ReplaceGroup("g", Group.NO_REVISION, GROUP));
    leader.apply(publish());
    dispatcher.start();
  }

  @AfterEach
  void close() {
    leader.afterRead = () -> {};
    dispatcher.close();
    threads.close();
    leader.close();
  }

  @Test
  void censusCountsRescheduledSubjectOnce() {
    leader.apply(advance(Step.retry(JOBS, 1, 1, laterMillis, "failed")));

    interleave(entry -> List.of(advance(Step.schedule(JOBS, 1, entry % 2 * laterMillis))));

    assertThat(results(() -> census().getRetrying())).containsExactly(1L);
  }

  @Test
  void censusDoesNotCountReleasedMessageAsDelayed() {
    Command hold =
        advance(Step.hold(JOBS, 1, 1, 7, laterMillis), Step.schedule(JOBS, 1, laterMillis));

    interleave(entry -> List.of(entry % 2 == 0 ? hold : advance(Step.release(JOBS, 1, 1, 0))));

    assertThat(results(() -> census().getDelayed())).containsExactly(0L);
  }

  @Test
  void censusDoesNotCountResumedTimerAsDelayed() {
    interleave(entry ->
        List.of(advance(entry % 2 == 0 ? Step.defer(JOBS, 1, 1) : Step.resume(JOBS, 1, 1))));

    assertThat(results(() -> census().getDelayed())).containsExactly(0L);
  }

  @Test
  void retryKeepsItsAttemptWhileItsTimerIsResumed() {
    leader.apply(advance(Step.retry(JOBS, 1, 1, laterMillis, "failed")));
    GroupRequest request =
        GroupRequest.newBuilder()
            .setGroup("g")
            .setGroupId(GROUP.id())
            .setRetries(PageQuery.newBuilder().setLimit(1))
            .build();

    interleave(entry ->
        List.of(
            advance(entry % 2 == 0 ? Step.defer(JOBS, 1, laterMillis) : Step.resume(JOBS, 1, 2))));

    assertThat(results(() -> dispatcher.ask(request).join().getRetries(0).getAttempt()))
        .containsExactly(2);
  }

  @Test
  void positionComparesCursorWithHeadOfSameEntry() {
    GroupRequest request = GroupRequest.newBuilder().setPositions(JOBS.name()).build();

    interleave(entry -> List.of(publish(), advance(Step.ack(JOBS, entry, 1))));

    assertThat(results(() -> dispatcher.ask(request).join().getPositions(0).getBacklog()))
        .containsExactly(1L);
  }

  @Test
  void subjectDescriptionHasStateAndSettingsOfSameEntry() {
    interleave(entry ->
        List.of(
            publish(),
            Command.updateSubject(JOBS, new SettingsChange(null, null, entry, null, null))));

    assertThat(results(() -> Objects.requireNonNull(leader.shard.local().describe(JOBS).join())))
        .allSatisfy(known ->
            assertThat(known.settings().maxMessages()).isEqualTo(known.state().lastId() - 1));
  }

  /** Applies entries 1, 2, 3, … after about half of all store reads. */
  private void interleave(LongFunction<List<Command>> entries) {
    Random random = new Random(0);
    AtomicLong applied = new AtomicLong();
    leader.afterRead =
        () -> {
          synchronized (random) {
            if (random.nextBoolean()) {
              leader
                  .append(
                      entries.apply(applied.incrementAndGet()).stream()
                          .map(command -> new Submission(Submission.NO_ORIGIN, 0, command))
                          .toList())
                  .join();
            }
          }
        };
  }

  private static <T> List<T> results(Supplier<T> query) {
    return Stream.generate(query).limit(QUERIES).distinct().toList();
  }

  private BacklogCounts census() {
    return new BacklogCensus(leader.shard.reader(), GROUP, laterMillis - 1).take();
  }

  private static Command advance(Step... steps) {
    return new AdvanceGroup("g", GROUP.epoch(), List.of(steps));
  }

  private static Command publish() {
    return new Command.AppendBatch(
        List.of(NewMessages.of(JOBS, ByteString.EMPTY, 0, Map.of(), null)));
  }
}

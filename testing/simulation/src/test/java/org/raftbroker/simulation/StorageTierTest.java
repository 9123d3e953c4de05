package org.raftbroker.simulation;

import static java.time.Duration.ofMillis;
import static java.time.Duration.ofSeconds;
import static java.util.Objects.requireNonNull;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Progress;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Reason;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.log.LogGroupSettings;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.storage.LostRange;
import org.raftbroker.storage.ShardReader;

/** Runs scripted archive faults on a simulated cluster with one shard. */
final class StorageTierTest {
  private static final Subject ORDERS = new Subject("orders");
  private static final Subject INVOICES = new Subject("invoices");

  private final World world = new World(2, line -> {});
  private final ScratchDirectory directory = new ScratchDirectory();
  private final Cluster cluster = new Cluster(world, directory.path, true);
  private final SimulatedTier tier = requireNonNull(cluster.tier);
  private int bodies;

  @BeforeEach
  void start() {
    assertThat(cluster.shards()).as("shards of this seed").isOne();
    cluster.nodes.forEach(Node::start);
    await(() -> cluster.node("n1").stores().get(0).reader().archive().open());
  }

  @AfterEach
  void close() {
    cluster.close();
    directory.close();
  }

  /** Regression test: resolving the known losses wrongly marked the archive as in sync. */
  @Test
  void detectsASecondLossWhileTheFirstIsUnresolved() {
    publishAndEvict(INVOICES);
    loseAnOrder();

    tier.archive.lose(INVOICES, 1);
    join(leader().skipLost(ORDERS, 2, 2));
    world.run(ofSeconds(20));

    assertThat(tier.lost()).containsExactly(new LostRange(INVOICES, 1, 1));
  }

  /** Every lost range must be listed, because an operator can skip only listed ranges. */
  @Test
  void listsASecondLossDetectedByARead() {
    publishAndEvict(INVOICES);
    loseAnOrder();

    tier.archive.lose(INVOICES, 1);
    assertLost(leader().reads().fetch(INVOICES, 1));
    world.run(ofSeconds(1));

    assertThat(tier.lost())
        .containsExactly(new LostRange(ORDERS, 2, 2), new LostRange(INVOICES, 1, 1));
  }

  /**
   * Regression test: a corrupt message was treated as an outage, so it was not reported by health
   * checks and could not be skipped.
   */
  @Test
  void corruptMessageIsReportedAsLost() {
    publishAndEvict(ORDERS);

    tier.archive.damage(ORDERS, 2);

    assertLost(leader().reads().fetch(ORDERS, 2));
    assertLost(leader().reads().read(ORDERS, 2, 1 << 20, 0));
    assertThat(join(leader().reads().read(ORDERS, 1, 1 << 20, 0)).messages())
        .extracting(StoredMessage::id)
        .containsExactly(1L);
    assertThat(join(leader().reads().read(ORDERS, 1, 1 << 20, 0)).completeTo())
        .as("a replay continues at the lost message")
        .isOne();
    await(() -> tier.lost().contains(new LostRange(ORDERS, 2, 2)));
  }

  /** Regression test: each removal pass picked the same busy subjects, as they were the oldest. */
  @Test
  @Tag("slow")
  void busySubjectsDoNotStarveRemovalInOtherSubjects() {
    List<Subject> busy = IntStream.range(0, 4_096).mapToObj(i -> new Subject("busy." + i)).toList();
    var lastOnly = new SettingsChange(null, null, 1L, null, null);
    busy.stream()
        .map(subject -> leader().submit(Command.createSubject(subject, lastOnly)))
        .toList()
        .forEach(this::join);
    publishAndEvict(ORDERS);
    keepPublishing(busy, 4);

    join(leader().submit(Command.deleteSubject(ORDERS)));
    keepPublishing(busy, 24); // outlasts the backup window

    assertThat(tier.archive.subjects()).filteredOn(ORDERS.name()::equals).isEmpty();
  }

  /**
   * Regression test: the leader resolves a start time that lies in the archive. It granted leases
   * before that position was committed, and the next leader rejected them.
   */
  @ParameterizedTest
  @CsvSource({"false, 1", "false, 3", "true, 1", "true, 3"})
  void firstLeaseWaitsUntilStartPositionIsCommitted(boolean isUnordered, int startId) {
    join(
        leader()
            .submit(
                Command.createSubject(ORDERS, new SettingsChange(null, null, null, null, null))));
    IntStream.range(1, startId).forEach(id -> publish(List.of(ORDERS)));
    world.run(ofSeconds(1));
    publishAndEvict(ORDERS);
    ShardReader reader = leader().reader();
    Group group = createGroup(isUnordered, requireNonNull(reader.subject(ORDERS)).head().millis());
    assertThat(reader.cursor(group, ORDERS).isStarted()).isFalse();
    List<Cursor> committedAtGrant = new ArrayList<>();

    leaderEngine()
        .dispatchers
        .attach(
            Attach.newBuilder()
                .setGroupId(group.id())
                .setWorker(
                    Worker.newBuilder().setGroup(group.name()).setConcurrency(1).setSession(1))
                .build(),
            frame ->
                frame
                    .getBatchesList()
                    .forEach(batch -> committedAtGrant.add(reader.cursor(group, ORDERS))));
    await(() -> !committedAtGrant.isEmpty());

    assertThat(committedAtGrant.get(0).isStarted()).isTrue();
    assertThat(committedAtGrant.get(0).firstId()).isEqualTo(startId);
  }

  private Group createGroup(boolean isUnordered, long startMillis) {
    LogGroupSettings settings =
        LogGroupSettings.newBuilder()
            .addSubjects(ORDERS.name())
            .setUnordered(isUnordered)
            .setMaxBatchSize(1)
            .setLeaseMillis(60_000)
            .setMaxAttempts(1)
            .build();
    Group group = new Group("g", settings, 1, 1, 1, 1, startMillis, Progress.NONE);
    var create = new Command.ReplaceGroup(group.name(), Group.NO_REVISION, group);
    join(
        leaderEngine()
            .dispatchers
            .get(0)
            .ask(GroupRequest.newBuilder().setReplace(CommandCodec.toProto(create)).build()));
    await(() -> leader().reader().pending(group, ORDERS) != null);
    return group;
  }

  private void keepPublishing(List<Subject> subjects, int rounds) {
    for (int round = 0; round < rounds; round++) {
      publish(subjects);
      world.run(ofMillis(200));
    }
  }

  private void loseAnOrder() {
    publishAndEvict(ORDERS);
    tier.archive.lose(ORDERS, 2);
    assertLost(leader().reads().fetch(ORDERS, 2));
    world.run(ofSeconds(20));
    assertThat(tier.lost()).containsExactly(new LostRange(ORDERS, 2, 2));
  }

  private void publishAndEvict(Subject subject) {
    publish(Collections.nCopies(3, subject));
    await(() -> leader().reader().stored(subject, 1, 1).isEmpty());
  }

  private void publish(List<Subject> subjects) {
    join(leader().publish(subjects.stream().map(this::message).toList()));
  }

  private NewMessage message(Subject subject) {
    return NewMessages.of(subject, ByteString.copyFromUtf8("m" + bodies++), 0, Map.of(), null);
  }

  private ReplicatedShard leader() {
    return leaderEngine().shards.all().get(0);
  }

  private Engine leaderEngine() {
    return cluster.nodes.stream()
        .map(Node::engine)
        .filter(engine -> engine.shards.all().get(0).status().leads())
        .findAny()
        .orElseThrow();
  }

  private void assertLost(CompletableFuture<?> read) {
    await(read::isDone);
    assertThat(read)
        .failsWithin(ofSeconds(0))
        .withThrowableThat()
        .havingCause()
        .isInstanceOfSatisfying(
            BrokerException.class, e -> assertThat(e.reason()).isEqualTo(Reason.MESSAGE_LOST));
  }

  private <T> T join(CompletableFuture<T> result) {
    world.runWhile(() -> !result.isDone());
    return result.join();
  }

  private void await(BooleanSupplier condition) {
    assertThat(world.runUntil(ofSeconds(60), condition)).isTrue();
  }
}

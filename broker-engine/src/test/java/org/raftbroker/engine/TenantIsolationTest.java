package org.raftbroker.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.engine.policy.Policy;
import org.raftbroker.engine.queue.GroupDefinition;
import org.raftbroker.engine.queue.GroupService;
import org.raftbroker.engine.queue.LeaderRouter;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.engine.retention.RetentionPolicies;
import org.raftbroker.engine.retention.Sweepers;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Share;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.message.Tenants;
import org.raftbroker.proto.admin.AccessPolicy;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.GroupStart;
import org.raftbroker.proto.admin.Tenant;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AdvanceGroup;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.time.ManualScheduler;

/**
 * Tests the limits on one tenant's impact on a shard, with the real store, rules, dispatcher and
 * sweeper.
 */
final class TenantIsolationTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(60);
  private static final Share ACME = new Share(List.of(SubjectPattern.of("acme.>")));
  private static final Share OTHER = new Share(List.of(SubjectPattern.of("other.>")));

  private final TestShard leader;
  private final Dispatchers dispatchers;
  private final Sweepers sweepers;
  private final GroupService groups;
  private final RetentionPolicies policies;
  private final AtomicInteger maxUpdatesPerEntry = new AtomicInteger();

  TenantIsolationTest(@TempDir Path directory) {
    leader = new TestShard(directory);
    dispatchers = new Dispatchers(leader.shards, leader, leader.timer, 1 << 20, 24 << 20);
    sweepers = new Sweepers(leader.shards, leader, leader.timer);
    LeaderRouter leaders = new LeaderRouter("n1", leader.shards, dispatchers, leader, leader.timer);
    groups = new GroupService(leaders, leader);
    policies = new RetentionPolicies("n1", leader.shards, leaders::ask, leader.timer);
    leader.listen(changes ->
        maxUpdatesPerEntry.accumulateAndGet(changes.groups().pending().size(), Math::max));
  }

  @AfterEach
  void close() {
    sweepers.close();
    dispatchers.close();
    leader.close();
  }

  /**
   * Regression test: an entry retained objects for each group and subject pair, including on every
   * replay.
   */
  @Test
  @Tag("slow")
  void boundsGroupUpdatesPerEntryForPublishesPurgesAndSweeps() {
    createGroups(100);

    for (int round = 0; round < 2; round++) {
      leader.publish(IntStream.range(200 * round, 200 * round + 200).mapToObj(i -> "acme." + i));
    }
    assertThat(backlog()).isEqualTo(400);
    Runnable commit = leader.delayCommits();
    List<CompletableFuture<Long>> purges =
        IntStream.range(0, 200)
            .mapToObj(i -> leader.shard.purge(new Subject("acme." + i), 1))
            .toList();
    commit.run();
    purges.forEach(CompletableFuture::join);
    policies
        .set(
            new RetentionPolicy(SubjectPattern.ALL, new SubjectSettings(0, 0, 0, 1, 0), false, 0),
            Share.UNLIMITED)
        .join();
    leader.moveClock(Duration.ofSeconds(2));
    sweepers.start();

    await().atMost(TIMEOUT).until(() -> backlog() == 0);
    assertThat(maxUpdatesPerEntry).hasValueBetween(1, 4_500);
  }

  @Test
  void boundsGroupUpdatesPerEntryWhenPruningAfterSplit() {
    createGroups(100);
    leader.publish(IntStream.range(0, 200).mapToObj(i -> "acme." + i));
    leader.shard.writer().propose(new SplitShard(HashRange.ALL, Map.of())).join();
    maxUpdatesPerEntry.set(0);

    for (int step = 0; step < 20; step++) {
      leader.shard.writer().propose(Command.pruneSubjects()).join();
    }

    assertThat(maxUpdatesPerEntry).hasValueBetween(1, 2_200);
    assertThat(backlog()).isEqualTo(leader.shard.reader().subjects("", "", 200).size());
  }

  /** Regression test: one tenant could use up the cluster's group limit. */
  @Test
  void concurrentGroupCreationRespectsTenantShare() {
    GroupSettings fair =
        GroupSettings.newBuilder().addSubjects("acme.>").setFairnessDepth(2).build();

    List<CompletableFuture<Boolean>> created =
        IntStream.range(0, 200)
            .mapToObj(i -> create("g" + i, fair, ACME).handle((done, failure) -> failure == null))
            .toList();

    assertThat(created).filteredOn(CompletableFuture::join).hasSize(84);
    assertThatThrownBy(create("more", fair, ACME)::join).hasMessageContaining("share");
    assertThat(create("other", GroupSettings.newBuilder().addSubjects("other.>").build(), OTHER))
        .succeedsWithin(TIMEOUT);
  }

  /** Regression test: one tenant could use up the cluster's retention policy limit. */
  @Test
  void limitsTenantToQuarterOfRetentionPolicyLimit() {
    IntStream.range(0, 64).forEach(i -> policies.set(forgetting("acme." + i), ACME).join());

    assertThatThrownBy(policies.set(forgetting("acme.more"), ACME)::join)
        .hasMessageContaining("share");
    assertThat(policies.set(forgetting("acme.0"), ACME)).as("an update").succeedsWithin(TIMEOUT);
    assertThat(policies.set(forgetting("other.>"), OTHER)).succeedsWithin(TIMEOUT);
  }

  /**
   * Regression test: deleting a subject raised the first ID of all new subjects under its policy.
   */
  @Test
  void sharedPolicyKeepsOneIdFloorPerTenant() {
    Tenants tenants = new Tenants(Map.of("t.acme.", "acme"));
    leader.shard.useTenants(() -> tenants);
    Subject own = new Subject("t.acme.jobs.a");
    leader.shard.reserve(own, 1_000).join();
    policies.set(forgetting("t.*.jobs.>"), Share.UNLIMITED).join();
    leader.moveClock(Duration.ofSeconds(2));

    sweepers.start();
    await().atMost(TIMEOUT).until(() -> leader.shard.reader().subject(own) == null);

    assertThat(leader.shard.reserve(new Subject("t.other.jobs.a"), 1).join()).isOne();
    assertThat(leader.shard.reserve(own, 1).join()).isEqualTo(1_001);
  }

  /** Regression test: beyond 512 ID floors, all subjects ended up sharing a single floor. */
  @Test
  void mergesIdFloorsOnlyForSubjectsWithSameFirstToken() {
    for (int i = 1; i <= 520; i++) {
      Subject subject = new Subject("acme." + i);
      leader.shard.reserve(subject, i).join();
      leader
          .shard
          .writer()
          .propose(Command.replaceRetention(i, List.of(forgetting(subject.name())), false))
          .join();
      leader.moveClock(Duration.ofSeconds(2));
      leader.shard.writer().propose(Command.applyRetention(List.of(subject), List.of())).join();
    }

    assertThat(leader.shard.reader().retention().floors())
        .containsKey("acme.>")
        .hasSizeLessThan(16);
    assertThat(leader.shard.reserve(new Subject("other.a"), 1).join()).isOne();
    assertThat(leader.shard.reserve(new Subject("acme.500"), 1).join()).isGreaterThan(500);
  }

  @Test
  void deadLettersCountAsStoredBytes() throws Exception {
    Policy policy =
        new Policy(
            AccessPolicy.newBuilder()
                .addTenants(
                    Tenant.newBuilder()
                        .setName("acme")
                        .addSubjects("acme.>")
                        .setMaxStoredBytes(1_000))
                .build());
    Quotas quotas = new Quotas(() -> policy, new ManualScheduler());
    Subject subject = new Subject("acme.a");
    createGroups(1);
    leader.publish(Stream.of(subject.name()));
    Group group = groups.get("g0").join();
    LogDeadLetter letter =
        LogDeadLetter.newBuilder()
            .setSubject(subject.name())
            .setId(1)
            .setAttempts(1)
            .setBody(ByteString.copyFrom(new byte[1_000]))
            .build();
    leader
        .shard
        .writer()
        .propose(new AdvanceGroup("g0", group.epoch(), List.of(Step.deadLetter(letter))))
        .join();

    quotas.count(leader.shards, groups.deadLetterBytes(quotas.limitedPrefixes()).join());
    assertThatThrownBy(() -> quotas.store(subject, letter)).hasMessageContaining("stored bytes");
    assertThat(quotas.storeDeadLetter(subject, 1)).isFalse();

    groups.delete(group).join();
    quotas.count(leader.shards, groups.deadLetterBytes(quotas.limitedPrefixes()).join());
    assertThat(quotas.storeDeadLetter(subject, 1)).isTrue();
  }

  private void createGroups(int count) {
    GroupSettings settings = GroupSettings.newBuilder().addSubjects("acme.>").build();
    IntStream.range(0, count).forEach(i -> create("g" + i, settings, ACME).join());
  }

  private CompletableFuture<Void> create(String name, GroupSettings settings, Share share) {
    return groups.create(
        name, GroupDefinition.created(settings), GroupStart.getDefaultInstance(), share);
  }

  private long backlog() {
    return leader.shard.reader().groups("", 1).get(0).progress().backlog();
  }

  private static RetentionPolicy forgetting(String pattern) {
    return new RetentionPolicy(SubjectPattern.of(pattern), SubjectSettings.DEFAULT, false, 1);
  }
}

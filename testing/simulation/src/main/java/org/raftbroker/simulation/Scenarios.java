package org.raftbroker.simulation;

import static java.time.Duration.ofSeconds;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.raftbroker.engine.queue.GroupDefinition;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.message.Share;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.GroupStart;
import org.raftbroker.proto.peer.SettleStatus;

/**
 * Checks the timing guarantees, which hold only in a cluster without faults. Uses the first group.
 */
record Scenarios(Cluster cluster, Clients clients) {
  /**
   * The timeout for a message that kills its worker. Every delivery, whether or not it counts as an
   * attempt, waits for the worker's session to expire.
   */
  private static final Duration KILLER = ofSeconds(200);

  private static final String PULLED = "pulled";
  private static final int PULL_SIZE = 20;

  void runAny() {
    cluster
        .world
        .anyOf(
            List.<Runnable>of(
                this::purgeFreesSubject,
                this::pullHasAVisibilityTimeout,
                this::remindersBlockNothing,
                this::onlyKillerIsBlamed,
                this::longJobRunsOnce,
                this::messagesOfDeadWorkerMove,
                this::plannedElectionIsQuick,
                this::plannedElectionEndsNoLease))
        .run();
  }

  private void purgeFreesSubject() {
    Subject subject = new Subject("far");
    clients.publishOne("far", "job", Duration.ofHours(1));
    cluster.world.run(ofSeconds(1));
    cluster.checker.purging("far", 1);
    clients.await(engine -> engine.shards.of(subject).purge(subject, 1));
    clients.publishOne("far", "job", Duration.ZERO);
    finishWithin(ofSeconds(1), "a removed message blocks its subject");
  }

  private void remindersBlockNothing() {
    Subject subject = new Subject("reminders");
    int count = 5 * Cursor.MAX_OPEN;
    clients.publishMany(subject.name(), count, Duration.ofHours(1));
    cluster.logs.forEach(SimulatedRaft::transferLeadership);
    cluster.world.run(ofSeconds(1));
    long id = clients.publishOne(subject.name(), "job", Duration.ZERO);
    cluster.world.run(ofSeconds(1));

    GroupDescription group = clients.await(engine -> engine.groups.describe("g1", true));
    boolean isUnordered = group.getSettings().getUnordered();
    Violation.unless(
        cluster.checker.starts("g1", subject.name(), id) == (isUnordered ? 1 : 0),
        "reminders block a due job");
    Violation.unless(
        group.getReady() == 0
            && group.getDelayed() == (isUnordered ? count : 1)
            && group.getBlocked() == (isUnordered ? 0 : count),
        "the backlog is miscounted",
        group);

    // Keep one reminder, so that the timers are too many to be deleted with the purge.
    clients.publishOne(subject.name(), "job", ofSeconds(2));
    cluster.checker.purging(subject.name(), count);
    clients.await(engine -> engine.shards.of(subject).purge(subject, count));
    finishWithin(ofSeconds(4), "purged reminders stay in the backlog");
  }

  private void pullHasAVisibilityTimeout() {
    GroupSettings settings =
        GroupDefinition.created(
            GroupSettings.newBuilder().addSubjects("pulled.*").setUnordered(true).build());
    cluster.checker.created(PULLED, settings);
    clients.await(engine ->
        engine.groups.create(PULLED, settings, GroupStart.getDefaultInstance(), Share.UNLIMITED));
    IntStream.range(0, 4)
        .forEach(i -> clients.publishMany("pulled." + i, PULL_SIZE / 4, Duration.ZERO));
    Group group = clients.await(engine -> engine.groups.get(PULLED));

    clients.await(
        engine -> new SimulatedReceiver(cluster, PULLED).pull(engine, PULL_SIZE, 60_000, false));
    cluster.world.run(ofSeconds(1));
    List<Lease> first = pullAll(1);
    cluster.world.run(ofSeconds(4));
    pullAll(2);
    cluster.logs.forEach(SimulatedRaft::transferLeadership);
    cluster.world.run(ofSeconds(1));
    long inFlight = clients.await(engine -> engine.groups.describe(PULLED, true)).getInFlight();
    Violation.unless(inFlight == PULL_SIZE, "a failover hides messages in flight", inFlight);
    cluster.world.run(ofSeconds(3));
    pullAll(3);

    List<Settlement> acks =
        first.stream()
            .map(lease ->
                Settlement.newBuilder().setLease(lease).setAction(Settlement.Action.ACK).build())
            .toList();
    acks.forEach(ack -> cluster.checker.settling(PULLED, ack));
    List<SettleStatus> results = clients.await(engine -> engine.groups.settle(group, acks));
    Violation.unless(
        results.stream().allMatch(SettleStatus.SETTLED::equals),
        "a late acknowledgement is rejected",
        results);
    clients.await(engine -> engine.groups.delete(group));
    finishWithin(ofSeconds(5), "work is not finished after a pull");
  }

  private List<Lease> pullAll(int attempt) {
    List<Lease> leases =
        clients
            .await(engine ->
                new SimulatedReceiver(cluster, PULLED).pull(engine, 2 * PULL_SIZE, 3_000, true))
            .stream()
            .map(batch -> batch.getMessages(0).getLease())
            .toList();
    Violation.unless(leases.size() == PULL_SIZE, "a pull is not full", attempt, leases.size());
    Violation.unless(
        leases.stream().allMatch(lease -> lease.getAttempt() == attempt),
        "a pull miscounts attempts",
        attempt);
    return leases;
  }

  private void onlyKillerIsBlamed() {
    cluster.checker.subjectsWithDeadLetters.clear();
    List<String> subjects =
        List.of("near.1", "near.2", "near.3", "killer", "near.4", "killer", "killer");
    for (int i = 0; i < subjects.size(); i++) {
      clients.publishOne(subjects.get(i), i == 5 ? SimulatedWorker.KILLER : "job", ofSeconds(2));
    }
    finishWithin(KILLER, "a message kills workers forever");
    Violation.unless(
        cluster.checker.subjectsWithDeadLetters.equals(Set.of("killer")),
        "the wrong messages are dead letters",
        cluster.checker.subjectsWithDeadLetters);
  }

  private void longJobRunsOnce() {
    beginLongJob();
    cluster.logs.forEach(SimulatedRaft::transferLeadership);
    finishWithin(SimulatedWorker.LONG_JOB.plusSeconds(1), "a long job does not end");
    Violation.unless(starts("long") == 1, "a long job runs again");
  }

  private void messagesOfDeadWorkerMove() {
    beginLongJob();
    clients.killWorkers();
    Violation.unless(
        cluster.world.runUntil(ofSeconds(15), () -> starts("long") == 2),
        "the messages of a dead worker wait");
    finishWithin(SimulatedWorker.LONG_JOB.plusSeconds(1), "a long job does not end");
  }

  private void beginLongJob() {
    clients.publishOne("long", SimulatedWorker.LONG, Duration.ZERO);
    cluster.world.run(ofSeconds(2));
  }

  private void plannedElectionIsQuick() {
    cluster.logs.forEach(SimulatedRaft::transferLeadership);
    long beginNanos = cluster.world.nanos();
    clients.publishOne("quick", "job", Duration.ZERO);
    cluster.world.run(ofSeconds(1).minusNanos(cluster.world.nanos() - beginNanos));
    Violation.unless(starts("quick") == 1, "a planned election pauses delivery for a second");
    finishWithin(ofSeconds(2), "work is not finished after a planned election");
  }

  /** Checks that leases and in-flight settlements survive a leadership transfer. */
  private void plannedElectionEndsNoLease() {
    long dueNanos = cluster.world.nanos() + ofSeconds(4).toNanos();
    List<String> subjects = IntStream.range(0, 12).mapToObj(i -> "busy." + i).toList();
    subjects.forEach(subject ->
        clients.publishOne(subject, "job", Duration.ofNanos(dueNanos - cluster.world.nanos())));
    cluster.world.run(cluster.world.between(20, 120).plusNanos(dueNanos - cluster.world.nanos()));
    cluster.logs.forEach(SimulatedRaft::transferLeadership);
    finishWithin(ofSeconds(3), "work is not finished after a planned election");
    subjects.forEach(subject ->
        Violation.unless(starts(subject) == 1, "a planned election ends a lease", subject));
  }

  private int starts(String subject) {
    return cluster.checker.starts("g1", subject, 1);
  }

  private void finishWithin(Duration bound, String promise) {
    if (!cluster.world.runUntil(bound, () -> clients.unfinished().isEmpty())) {
      throw new Violation(promise, clients.unfinished());
    }
  }
}

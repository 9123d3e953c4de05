package org.raftbroker.simulation;

import static java.time.Duration.ofSeconds;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.raftbroker.message.Subject;

/**
 * Checks the timing guarantees, which hold only in a cluster without faults. Uses the first group.
 */
record Scenarios(Cluster cluster, Clients clients) {
  /**
   * The timeout for a message that kills its worker. Every delivery, whether or not it counts as an
   * attempt, waits for the worker's session to expire.
   */
  private static final Duration KILLER = ofSeconds(200);

  void runAny() {
    cluster
        .world
        .anyOf(
            List.<Runnable>of(
                this::purgeFreesSubject,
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

  private void onlyKillerIsBlamed() {
    cluster.checker.subjectsWithDeadLetters.clear();
    List<String> subjects =
        List.of("near.1", "near.2", "near.3", "killer", "near.4", "killer", "killer");
    for (int i = 0; i < subjects.size(); i++) {
      clients.publishOne(subjects.get(i), i == 5 ? SimulatedWorker.KILLER : "job", ofSeconds(2));
    }
    finishWithin(KILLER, "a message kills workers for ever");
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
    subjects.forEach(
        subject ->
            clients.publishOne(subject, "job", Duration.ofNanos(dueNanos - cluster.world.nanos())));
    cluster.world.run(cluster.world.between(20, 120).plusNanos(dueNanos - cluster.world.nanos()));
    cluster.logs.forEach(SimulatedRaft::transferLeadership);
    finishWithin(ofSeconds(3), "work is not finished after a planned election");
    subjects.forEach(
        subject ->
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

package org.raftbroker.systemtests.runner;

import java.io.IOException;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.raftbroker.localservers.LocalPostgres;
import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.workers.ExactlyOnce;
import org.raftbroker.systemtests.workers.WorkCheck;
import org.raftbroker.systemtests.workers.WorkCheck.Violation;
import org.raftbroker.systemtests.workers.WorkEvent;
import org.raftbroker.systemtests.workers.WorkerProcess;

/**
 * An ordered consumer group with worker processes, verified by {@link WorkCheck}. Some messages
 * always fail, and must become dead letters.
 */
final class QueueWorkload implements Workload.WithWorkers {
  private static final String GROUP = "billing";
  private static final int POISON_EVERY = 500;
  private static final int SHOWN_PER_KIND = 5;
  private static final int MAX_SUBJECTS = 1_000;
  private static final Duration LEASE = Duration.ofSeconds(15);
  private static final Duration DRAIN_TIMEOUT = Duration.ofMinutes(8);

  private final Testbed testbed;
  private final boolean leasesSurvive;
  private final int maxAttempts;
  private final @Nullable LocalPostgres effects;
  private final Group group;
  private final List<WorkerProcess> workers = new CopyOnWriteArrayList<>();
  private final Set<String> poisons = ConcurrentHashMap.newKeySet();
  private final Producer producer;

  /** Starts the workers; with {@code exactlyOnce}, their handler is {@link ExactlyOnce}. */
  QueueWorkload(Testbed testbed, boolean exactlyOnce, long seed) throws IOException, SQLException {
    Plan plan = testbed.plan;
    this.testbed = testbed;
    leasesSurvive =
        plan.operations.isEmpty() && plan.faults.stream().allMatch(Fault::preservesLeases);
    // Allow more attempts if leases can be lost, so that only poison messages are dead-lettered.
    maxAttempts = leasesSurvive ? 5 : 20;
    effects =
        exactlyOnce
            ? testbed.own(LocalPostgres.start(testbed.directory.resolve("effects"), 0))
            : null;
    if (effects != null) {
      ExactlyOnce.createTables(Databases.urlWithLogin(effects));
    }
    group =
        new Group(
            testbed.client(),
            GROUP,
            GroupSettings.newBuilder()
                .addSubjects("orders.>")
                .setLeaseMillis(LEASE.toMillis())
                .setMaxAttempts(maxAttempts)
                .setRetryMinMillis(50)
                .setRetryMaxMillis(200));
    for (int i = 0; i < plan.workers; i++) {
      startWorker();
    }
    group.awaitWorkers(plan.workers);
    producer =
        new Producer(
            testbed.client(),
            "orders",
            Math.min(
                MAX_SUBJECTS, plan.jobRate), // so that per-subject order is tested at every rate
            plan.jobRate,
            seed,
            number -> number % POISON_EVERY == 0 ? WorkerProcess.POISON : "order " + number,
            (subject, id, body) -> {
              if (body.equals(WorkerProcess.POISON)) {
                poisons.add(WorkCheck.name(subject, id));
              }
            });
  }

  private void startWorker() throws IOException {
    int number = workers.size();
    String jdbcUrl = effects == null ? "" : Databases.urlWithLogin(effects);
    workers.add(
        testbed.own(
            new WorkerProcess(
                number, testbed.logs(), GROUP, jdbcUrl, testbed.access().rotated(number))));
  }

  @Override
  public void replaceOldestWorker() throws IOException {
    workers.get(workers.size() - testbed.plan.workers).close();
    startWorker();
  }

  @Override
  public String name() {
    return "queue";
  }

  @Override
  public long progress() {
    return group.settled();
  }

  @Override
  public void stop() {
    producer.stop();
  }

  @Override
  public void verify(Report report) throws Exception {
    long published = producer.awaitAcknowledged();
    long settled = group.awaitDrained(DRAIN_TIMEOUT).getSettled();
    report.require(
        settled == published, "%s of %s messages are settled".formatted(settled, published));
    List<DeadLetter> letters = testbed.client().groups().deadLetters(GROUP).toList();
    Set<String> dead =
        letters.stream()
            .map(letter -> WorkCheck.name(letter.getSubject(), letter.getId()))
            .collect(Collectors.toSet());
    report.require(
        dead.equals(poisons), "the dead letters are %s instead of %s".formatted(dead, poisons));
    report.require(
        letters.stream().allMatch(letter -> letter.getAttempts() == maxAttempts),
        "a dead letter did not have " + maxAttempts + " attempts");
    long redelivered = verifyEvents(dead, report);
    report.print(
        "queue: %s acknowledged, %s settled, %s dead letters, %s redelivered after a worker's death"
            .formatted(published, settled, dead.size(), redelivered));
    if (effects != null) {
      long all = Databases.count(effects, "SELECT count(*) FROM invoices");
      long distinct = Databases.count(effects, "SELECT count(DISTINCT body) FROM invoices");
      long expected = published - poisons.size();
      report.print(
          "effects in PostgreSQL: %s, distinct %s, expected %s".formatted(all, distinct, expected));
      report.require(
          all == expected && distinct == expected, "not every effect happened exactly once");
    }
  }

  /** Returns the number of redeliveries after a worker crash. */
  private long verifyEvents(Set<String> deadLetters, Report report) throws IOException {
    List<WorkEvent> events = new ArrayList<>();
    for (WorkerProcess worker : workers) {
      worker.close();
      events.addAll(worker.events());
    }
    WorkCheck.Verdict verdict = WorkCheck.of(producer.heads(), deadLetters, events);
    verdict
        .findings()
        .forEach((violation, places) -> {
          if (leasesSurvive || violation != Violation.SPURIOUS_REDELIVERY) {
            report.fail(
                "%s %s times: %s"
                    .formatted(
                        violation, places.size(), places.stream().limit(SHOWN_PER_KIND).toList()));
          }
        });
    return verdict.redelivered();
  }

  @Override
  public void close() {
    producer.close();
  }
}

package org.raftbroker.systemtests.runner;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Locale;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import org.raftbroker.client.Publisher;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.RetentionPolicy;
import org.raftbroker.systemtests.load.Pacer;
import org.raftbroker.systemtests.soak.JobBoard;
import org.raftbroker.systemtests.soak.JobWorker;
import org.raftbroker.systemtests.soak.Jobs;

/**
 * A work queue with a new subject per job and a retention policy. Every job must be done, and must
 * then be removed.
 */
final class RetentionWorkload implements Workload.WithWorkers {
  private static final double GIB = 1 << 30;

  private final Testbed testbed;
  private final Path boardFile;
  private final JobBoard board;
  private final Jobs jobs;
  private final Group group;
  private final Queue<Process> workers = new ConcurrentLinkedQueue<>();
  private final FutureTask<Jobs> work;

  RetentionWorkload(Testbed testbed, long seed) throws IOException {
    Plan plan = testbed.plan;
    this.testbed = testbed;
    boardFile = testbed.directory.resolve("jobs.board");
    board = new JobBoard(boardFile);
    jobs = new Jobs(board);
    testbed
        .client()
        .retention()
        .set(
            RetentionPolicy.newBuilder()
                .setSubjects(Jobs.SUBJECTS)
                .setRemoveSettled(true)
                .setForgetAfterSeconds(plan.forgetAfterSeconds)
                .build())
        .join();
    group =
        new Group(
            testbed.client(),
            Jobs.GROUP,
            GroupSettings.newBuilder()
                .addSubjects(Jobs.SUBJECTS)
                .setMaxAttempts(1_000) // an outage must not create dead letters
                .setRetryMaxMillis(4_000));
    for (int i = 0; i < plan.workers; i++) {
      startWorker();
    }
    group.awaitWorkers(plan.workers);
    work =
        new FutureTask<>(() -> {
          try (Publisher publisher = testbed.client().publisher()) {
            jobs.run(
                publisher,
                new Pacer(plan.jobRate),
                plan.jobs == null ? Integer.MAX_VALUE : plan.jobs,
                seed);
          }
          return jobs;
        });
    new Thread(work, "producer-jobs").start();
  }

  private void startWorker() throws IOException {
    workers.add(
        JobWorker.start(boardFile, testbed.access(), testbed.logs().resolve("job-workers.log")));
  }

  @Override
  public void replaceOldestWorker() throws IOException {
    workers.remove().destroyForcibly();
    startWorker();
  }

  void setFailing(boolean failing) {
    board.setFailing(failing);
  }

  void setPaused(boolean paused) {
    jobs.setPaused(paused);
  }

  /** Returns the number and the size of the published jobs, as text. */
  String volume() {
    return String.format(
        Locale.ROOT,
        "%,d jobs, %.1f GiB",
        jobs.published(),
        jobs.published() / GIB * Jobs.BODY_BYTES);
  }

  @Override
  public String name() {
    return "retention";
  }

  @Override
  public long progress() {
    return group.settled();
  }

  @Override
  public boolean isFinished() {
    return work.isDone();
  }

  @Override
  public void stop() {
    jobs.stop();
  }

  @Override
  public void verify(Report report) throws InterruptedException, ExecutionException {
    int published = work.get().published(); // Jobs.run enforces its own timeouts
    GroupDescription counts = group.awaitDrained(Wait.WAIT_LIMIT);
    // The settled count can be higher if a publish was retried after its idempotency key had
    // expired.
    report.require(
        counts.getSettled() >= published && counts.getDeadLetters() + counts.getRemoved() == 0,
        "of %s jobs, %s are settled, %s are dead letters, and %s were removed before they were settled"
            .formatted(
                published, counts.getSettled(), counts.getDeadLetters(), counts.getRemoved()));
    boolean forgets = testbed.plan.forgetAfterSeconds > 0;
    String outcome = forgets ? "forgotten" : "removed";
    Wait.until(
        "every job is " + outcome,
        Wait.WAIT_LIMIT.plusSeconds(testbed.plan.forgetAfterSeconds),
        () ->
            testbed
                .client()
                .subjects()
                .list("jobs.")
                .noneMatch(subject -> forgets || subject.getFirstId() <= subject.getLastId()));
    report.print("retention: %s; every job is done and %s".formatted(volume(), outcome));
  }

  @Override
  public void close() {
    jobs.stop();
    work.cancel(true);
    workers.forEach(Process::destroyForcibly);
  }
}

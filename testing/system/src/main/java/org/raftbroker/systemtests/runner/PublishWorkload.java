package org.raftbroker.systemtests.runner;

import java.time.Duration;
import org.raftbroker.systemtests.history.Verdict;
import org.raftbroker.systemtests.load.Load;
import org.raftbroker.systemtests.load.LoadPlan;

/** Runs the clients of a {@link Load} and verifies their history. */
final class PublishWorkload implements Workload {
  /** A body size of several disk pages, so that a power failure can tear a log entry. */
  private static final int POWER_BODY_BYTES = 10_000;

  private final Load load;
  private final Duration maxStall;
  private Duration longestStall = Duration.ZERO;

  PublishWorkload(Testbed testbed, long seed) {
    Plan plan = testbed.plan;
    LoadPlan clients = LoadPlan.mixed("load").withMessagesPerSecond(plan.rate);
    if (!plan.workloads.contains(Kind.SUBSCRIBE)) {
      clients = clients.withoutSubscribers();
    }
    if (plan.faults.contains(Fault.POWER)) {
      clients = clients.withBodyBytes(POWER_BODY_BYTES);
    }
    maxStall = Duration.ofSeconds(plan.maxStallSeconds);
    load = Load.start(clients, testbed.nodeClients(), seed);
    if (!plan.operations.contains(Operation.UPGRADE)) {
      load.addLibraryPublishers(testbed.access());
    }
  }

  @Override
  public String name() {
    return "publish";
  }

  @Override
  public long progress() {
    return load.acknowledged();
  }

  @Override
  public void stop() {
    load.stop();
    longestStall = load.longestStretchWithoutAcknowledgement();
  }

  @Override
  public void verify(Report report) throws InterruptedException {
    Verdict verdict = load.settle(Wait.WAIT_LIMIT);
    report.print(
        "publish: %s retries, longest stall %s ms, %s"
            .formatted(load.retries(), longestStall.toMillis(), verdict));
    report.require(
        verdict.findings().isEmpty(), "the history has violations: " + verdict.countByKind());
    report.require(
        load.givenUp() == 0, load.givenUp() + " messages were not acknowledged, despite retries");
    report.require(
        longestStall.compareTo(maxStall) <= 0, "publishing stalled for longer than --max-stall");
  }

  @Override
  public void close() {
    load.close();
  }
}

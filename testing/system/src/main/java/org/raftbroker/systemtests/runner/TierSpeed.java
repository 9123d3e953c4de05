package org.raftbroker.systemtests.runner;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.Subscription;

/**
 * Compares the throughput of embedded and tiered storage. The tiered measurement includes
 * archiving, verifying and evicting every message, so its rate is sustainable. Not thread-safe.
 */
final class TierSpeed {
  private static final int ROUNDS = 3;
  private static final int BODY_BYTES = 256;

  private final Report report;
  private final int messages;
  private final Map<String, List<Long>> ratesByFigure = new TreeMap<>();

  private interface Action {
    void run() throws InterruptedException;
  }

  TierSpeed(Report report, int messages) {
    this.report = report;
    this.messages = messages;
  }

  void compare(Testbed embedded, Testbed tiered) throws InterruptedException {
    for (int round = 0; round <= ROUNDS; round++) {
      report.print(round == 0 ? "warm-up" : "round " + round);
      Dataset many = new Dataset("many" + round + ".", 1_000, messages, BODY_BYTES);
      Dataset one = new Dataset("one" + round + ".", 1, messages, BODY_BYTES);
      for (Testbed testbed : List.of(embedded, tiered)) {
        time(testbed, "sustained, 1,000 subjects", () -> store(testbed, many));
        time(testbed, "sustained, one subject", () -> store(testbed, one));
        time(testbed, "replay, one subject", () -> replay(testbed, one));
      }
    }
    ratesByFigure.forEach(
        (figure, all) -> {
          List<Long> rates = all.stream().skip(1).sorted().toList(); // without the warm-up
          report.print("%s: median %s/s of %s".formatted(figure, rates.get(ROUNDS / 2), rates));
        });
  }

  private void time(Testbed testbed, String name, Action action) throws InterruptedException {
    long startNanos = System.nanoTime();
    action.run();
    long rate = Math.round(messages * 1e9 / (System.nanoTime() - startNanos));
    String figure = name + ", " + testbed.plan.storage;
    ratesByFigure.computeIfAbsent(figure, unused -> new ArrayList<>()).add(rate);
    report.print("%s: %s/s".formatted(figure, rate));
  }

  private static void store(Testbed testbed, Dataset dataset) throws InterruptedException {
    dataset.publish(testbed.client());
    if (testbed.plan.storage == Plan.Storage.DATABASES) {
      testbed.awaitEvicted(dataset.prefix());
    }
  }

  private static void replay(Testbed testbed, Dataset dataset) throws InterruptedException {
    try (Subscription subscription =
        testbed.client().subscribe(dataset.subject(0), StartAt.earliest())) {
      for (int i = 0; i < dataset.messages(); i++) {
        if (!subscription.next().getBody().equals(dataset.body(i))) {
          throw new IllegalStateException("message " + (i + 1) + " has a wrong body");
        }
      }
    }
  }
}

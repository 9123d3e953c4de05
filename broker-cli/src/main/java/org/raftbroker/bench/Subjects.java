package org.raftbroker.bench;

import java.util.List;
import java.util.UUID;
import java.util.stream.IntStream;

/**
 * The subjects created for one measurement, and the message IDs assigned in each subject. A
 * sender's message number {@code n} goes to subject {@code n % count}. Thread-safe.
 */
final class Subjects {
  private final String prefix;
  private final List<IdLedger> ledgers;

  Subjects(String workload, int count) {
    String run = UUID.randomUUID().toString().substring(0, 8);
    prefix = "bench." + workload + "." + run + ".";
    ledgers = IntStream.range(0, count).mapToObj(i -> new IdLedger()).toList();
  }

  int count() {
    return ledgers.size();
  }

  String name(int subject) {
    return prefix + subject;
  }

  long highest(int subject) {
    return ledgers.get(subject).highest();
  }

  /** Records an acknowledged message. */
  void acknowledge(int subject, long id, Meter meter) {
    if (!ledgers.get(subject).acknowledge(id)) {
      meter.violated("IDs duplicated or below 1", 1);
    }
  }

  /**
   * Checks that each ID belongs to an acknowledged or a failed message. Call it when no message is
   * in flight.
   */
  void checkDense(long failed, Meter meter) {
    long gaps = ledgers.stream().mapToLong(IdLedger::gaps).sum();
    if (gaps > failed) {
      meter.violated("ids skipped", gaps - failed);
    }
  }
}

package org.raftbroker.systemtests.runner;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.raftbroker.systemtests.scale.ScaleCheck;

/**
 * Replaces a disk while clients publish small messages, and checks that the throttled transfer ends
 * and that no node's heap grows meanwhile.
 *
 * @param duration the shortest transfer; a machine that commits entries slowly needs a longer one
 * @param messagesPerSecond the load's rate. Group commit may combine messages into fewer entries
 */
record LongTransfer(Duration duration, long bytesPerSecond, int messagesPerSecond) {
  static final int BODY_BYTES = 16;

  private static final int MIN_SAMPLES = 12;

  /** Enough to detect a leak of 300 bytes per entry. */
  private static final int MIN_ENTRIES = 40_000;

  /** How long the entry rate is measured, after a warm-up of the same length. */
  private static final Duration PROBE = Duration.ofSeconds(10);

  private static final long EXTRA_FILL_BYTES = 4 << 20;

  long storeBytes() {
    return duration.toSeconds() * bytesPerSecond;
  }

  String settings() {
    return "raft: {catchUpBytesPerSecond: %s}".formatted(bytesPerSecond);
  }

  /** Runs the check on a cluster that is filled to {@link #storeBytes}, and returns a summary. */
  String run(FilledCluster filled) throws Exception {
    LongTransfer sized = sizedFor(filled);
    filled.fill(sized.storeBytes() - storeBytes());
    return sized.replaceDisk(filled);
  }

  /** Returns a transfer that lasts for enough entries, with a margin of one half. */
  private LongTransfer sizedFor(FilledCluster filled) throws Exception {
    NodeWatch watch = new NodeWatch(filled.testbed, Wait.WAIT_LIMIT, Wait.WAIT_LIMIT);
    filled.startLoad();
    watch.during("the nodes are warm", PROBE, Set.of());
    long firstIndex = filled.leader().getCommitIndex();
    watch.during("the entry rate is known", PROBE, Set.of());
    long entries = filled.leader().getCommitIndex() - firstIndex;
    filled.stopLoad();
    Duration needed = PROBE.multipliedBy(MIN_ENTRIES * 3 / 2).dividedBy(entries);
    filled.testbed.report.print(
        "%s entries/s need a transfer of %s s"
            .formatted(entries / PROBE.toSeconds(), needed.toSeconds()));
    return needed.compareTo(duration) > 0
        ? new LongTransfer(needed, bytesPerSecond, messagesPerSecond)
        : this;
  }

  private String replaceDisk(FilledCluster filled) throws Exception {
    Testbed testbed = filled.testbed;
    Report report = testbed.report;
    awaitSnapshot(filled);
    filled.startLoad();
    int n = filled.follower();
    report.print("replacing the disk of n" + n);
    testbed.brokers().killAndErase(n);
    testbed.cluster().node(n).start();
    Duration began = filled.now();
    long firstIndex = filled.leader().getCommitIndex();

    NodeWatch watch = new NodeWatch(testbed, interval(), Wait.WAIT_LIMIT.plus(duration));
    watch.during("the transfer should end", duration, Set.of());
    long entries = filled.leader().getCommitIndex() - firstIndex;
    report.require(
        testbed.cluster().replica(n, 0).stream().allMatch(r -> r.getAppliedIndex() < firstIndex),
        "the transfer ended early, so it was not throttled");
    report.require(
        entries >= MIN_ENTRIES,
        "only %s Raft entries were committed, too few to detect growth".formatted(entries));
    testbed.brokers().all().forEach(node -> checkHeap("n" + node, watch, report));

    filled.awaitInService(n, watch);
    long seconds = filled.now().minus(began).toSeconds();
    long peakBytes = watch.finish().liveHeapBytes();
    filled.stopLoad();
    filled.verify(n);
    return "transfer of %s s beside %s entries/s, peak live heap %s MiB"
        .formatted(seconds, entries / duration.toSeconds(), peakBytes >> 20);
  }

  /** Keeps filling until a snapshot has the whole size, because the transfer sends a snapshot. */
  private static void awaitSnapshot(FilledCluster filled) {
    long index = filled.leader().getCommitIndex();
    Wait.until(
        "a snapshot contains the fill",
        () -> {
          filled.fill(EXTRA_FILL_BYTES);
          return filled.leader().getSnapshotIndex() >= index;
        });
  }

  private Duration interval() {
    Duration share = duration.dividedBy(MIN_SAMPLES);
    return share.compareTo(NodeWatch.SAMPLE_INTERVAL) < 0 ? share : NodeWatch.SAMPLE_INTERVAL;
  }

  private static void checkHeap(String id, NodeWatch watch, Report report) {
    List<Long> samples = watch.heapOf(id);
    report.print(
        "live heap of %s in MiB: %s"
            .formatted(id, samples.stream().map(bytes -> bytes >> 20).toList()));
    ScaleCheck.heapGrowth(samples).ifPresent(finding -> report.fail(id + ": " + finding));
  }
}

package org.raftbroker.cli.backup;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.backup.Backup.Segment;
import org.raftbroker.backup.BackupException;
import org.raftbroker.backup.Repository;
import org.raftbroker.cli.framework.ExitCode;
import org.raftbroker.cli.framework.Failure;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.Checkpoint;
import org.raftbroker.proto.admin.CommittedEntry;
import org.raftbroker.proto.admin.ReadLogRequest;
import org.raftbroker.proto.admin.ReadLogResponse;
import org.raftbroker.proto.backup.LogSegment;

/**
 * Copies the logs of all shards, starting at a backup's checkpoints. Only one thread copies at a
 * time; any thread may query the progress.
 */
final class LogCopy implements AutoCloseable {
  /**
   * The upload interval. Entries are batched into segments, because object stores charge per
   * request.
   */
  private static final Duration PERIOD = Duration.ofSeconds(1);

  private static final int SEGMENT_BYTES = 8 << 20;

  /**
   * The maximum number of upload intervals to wait for a node whose clock is behind. Exceeds the
   * tolerated clock skew.
   */
  private static final int MAX_WAITS = 45;

  private final Repository repository;
  private final Instant backup;
  private final List<Checkpoint> checkpoints;
  private final Consumer<String> warnings;
  private final Thread follower = new Thread(this::follow, "log");

  private final Map<Integer, Progress> byShard = new TreeMap<>();

  private final LogSegment.Builder unstored = LogSegment.newBuilder();
  private long unstoredBytes;
  private long segments;

  // Whether an upload is pending. A failed upload may still have been stored, so it is retried
  // unchanged before more entries are read.
  private boolean isStoring;
  private BackupNodes nodes;

  private volatile Instant storedUntil = Instant.EPOCH;
  private volatile Instant neededUntil = Instant.MAX;
  private volatile boolean hasGap;

  /**
   * The position up to which a shard's log has been read. The entries may not have been uploaded
   * yet.
   *
   * @param shards the shard count, including shards created by splits in the entries read so far
   */
  private record Progress(int shards, long lastIndex, long untilMillis, String lastNode) {}

  LogCopy(
      BackupNodes nodes,
      Repository repository,
      Instant backup,
      List<Checkpoint> checkpoints,
      Consumer<String> warnings) {
    this.nodes = nodes;
    this.repository = repository;
    this.backup = backup;
    this.checkpoints = checkpoints;
    this.warnings = warnings;
    for (Checkpoint checkpoint : checkpoints) {
      byShard.put(byShard.size(), new Progress(checkpoints.size(), checkpoint.getIndex(), 0, ""));
    }
    follower.setDaemon(true);
  }

  /** Copies log entries until every shard's copy covers the time of the last checkpoint. */
  void reachBackup() throws IOException, InterruptedException {
    copy();
    for (int left = MAX_WAITS; storedUntil.isBefore(backup); left--) {
      if (storedUntil.plus(PERIOD.multipliedBy(left)).isBefore(backup)) {
        throw new BackupException(
            "the checkpoint's timestamp is %s, but a node's clock shows %s; correct the clocks (see \"brokerctl cluster\")"
                .formatted(backup, storedUntil));
      }
      Thread.sleep(PERIOD.toMillis()); // wait for a node whose clock is behind
      copy();
    }
  }

  /** Continues to copy in the background, until this object is closed or the log has a gap. */
  void startFollowing() {
    follower.start();
  }

  /** Stops the background copy once the copied log covers the time of the next backup. */
  void closeAfter(Instant nextBackup) {
    neededUntil = nextBackup;
  }

  Instant storedUntil() {
    return storedUntil;
  }

  /** Returns whether copying has stopped because the next entries are unavailable. */
  boolean hasGap() {
    return hasGap;
  }

  private void follow() {
    try {
      for (String problem = null; storedUntil.isBefore(neededUntil); ) {
        Thread.sleep(PERIOD.toMillis()); // let entries accumulate for the next segment
        String now = copyDespiteOutage(problem != null);
        if ((now == null) != (problem == null)) {
          warnings.accept(now == null ? "log copying has resumed" : now + "; retrying");
        }
        problem = now;
      }
    } catch (InterruptedException closed) {
      Thread.currentThread().interrupt();
    } catch (RuntimeException e) {
      String why = e instanceof Failure failure ? failure.text() : e.toString();
      warnings.accept("the log has a gap after %s: %s".formatted(storedUntil, why));
      hasGap = true;
    }
  }

  /**
   * Copies the log. Returns null on success, or a description of the outage that prevented the
   * copy.
   */
  private @Nullable String copyDespiteOutage(boolean hasFailed) throws InterruptedException {
    try {
      if (hasFailed) {
        nodes = BackupNodes.find(nodes.servers());
      }
      copy();
      return null;
    } catch (IOException e) {
      return "cannot store the log: " + BackupException.text(e);
    } catch (Failure e) {
      if (e.exitCode() != ExitCode.UNAVAILABLE) {
        throw e;
      }
      return "cannot read the log: " + e.text();
    }
  }

  /** Reads each shard's log to its current end, and stores the new entries. */
  private void copy() throws IOException, InterruptedException {
    Queue<Integer> behind = new ArrayDeque<>(byShard.keySet());
    while (!behind.isEmpty()) {
      if (isStoring || unstoredBytes >= SEGMENT_BYTES) {
        store();
      }
      int shard = behind.remove();
      ReadLogResponse page = read(shard);
      if (page.getCompleteUntilMillis() == 0) {
        behind.add(shard);
      }
      if (page.getNewShard() != 0) {
        behind.add(page.getNewShard());
        nodes = BackupNodes.awaitShard(nodes.servers(), page.getNewShard());
      }
    }
    if (unstored.getEntriesCount() > 0 || storedUntil.isBefore(backup)) {
      store();
    }
  }

  /**
   * Reads one page of a shard's log. If the page ends with a split entry, the new shard's log is
   * read from that point.
   */
  private ReadLogResponse read(int shard) throws InterruptedException {
    Progress before = Objects.requireNonNull(byShard.get(shard));
    ReadLogRequest request =
        ReadLogRequest.newBuilder()
            .setClusterId(checkpoints.get(0).getClusterId())
            .setShard(shard)
            .setShards(before.shards)
            .setAfterIndex(before.lastIndex)
            .build();
    var response = nodes.ask(shard, before.lastNode, AdminGrpc.getReadLogMethod(), request);
    ReadLogResponse page = response.value();
    for (CommittedEntry entry : page.getEntriesList()) {
      unstored
          .addEntriesBuilder()
          .setShard(shard)
          .setTerm(entry.getTerm())
          .setIndex(entry.getIndex())
          .setContent(entry.getContent());
    }
    unstoredBytes += page.getSerializedSize();
    Progress after =
        new Progress(
            Math.max(before.shards, page.getNewShard() + 1),
            page.getLastIndex(),
            Math.max(before.untilMillis, page.getCompleteUntilMillis()),
            response.node().id());
    byShard.put(shard, after);
    if (page.getNewShard() != 0) {
      byShard.put(page.getNewShard(), after);
    }
    return page;
  }

  private void store() throws IOException {
    Instant until =
        Instant.ofEpochMilli(
            byShard.values().stream().mapToLong(Progress::untilMillis).min().orElseThrow());
    isStoring = true;
    repository.put(backup, new Segment(segments, until), unstored.build());
    isStoring = false;
    segments++;
    unstored.clear();
    unstoredBytes = 0;
    storedUntil = until;
  }

  @Override
  public void close() {
    follower.interrupt();
  }
}

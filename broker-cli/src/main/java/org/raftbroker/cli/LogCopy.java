package org.raftbroker.cli;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.backup.Backup.Segment;
import org.raftbroker.backup.BackupException;
import org.raftbroker.backup.Repository;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.Checkpoint;
import org.raftbroker.proto.admin.CommittedEntry;
import org.raftbroker.proto.admin.ReadLogRequest;
import org.raftbroker.proto.admin.ReadLogResponse;
import org.raftbroker.proto.backup.LogSegment;

/**
 * Copies the log of all shards, from the checkpoints of one backup on. One thread at a time copies;
 * any thread may ask how far it has come.
 */
final class LogCopy implements AutoCloseable {
  /** Each segment is an object, and object stores charge for requests. */
  private static final Duration PERIOD = Duration.ofSeconds(1);

  private static final int SEGMENT_BYTES = 8 << 20;

  private final Repository repository;
  private final Instant backup;
  private final List<Checkpoint> checkpoints;
  private final Consumer<String> warnings;
  private final Thread follower = new Thread(this::follow, "log");

  // By shard: what has been read, although it may not be stored yet.
  private final long[] lastIndex;
  private final long[] untilMillis;
  private final String[] lastNode;

  private final LogSegment.Builder unstored = LogSegment.newBuilder();
  private long unstoredBytes;
  private long segments;

  // A put that failed may have succeeded, so it is repeated unchanged before anything is read.
  private boolean isStoring;
  private BackupNodes nodes;

  private volatile Instant storedUntil = Instant.EPOCH;
  private volatile Instant neededUntil = Instant.MAX;
  private volatile boolean hasGap;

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
    lastIndex = checkpoints.stream().mapToLong(Checkpoint::getIndex).toArray();
    untilMillis = new long[lastIndex.length];
    lastNode = new String[lastIndex.length];
    Arrays.fill(lastNode, "");
    follower.setDaemon(true);
  }

  /** Copies until all shards have reached the time of the last checkpoint. */
  void reachBackup() throws IOException, InterruptedException {
    copy();
    while (storedUntil.isBefore(backup)) {
      Thread.sleep(PERIOD.toMillis()); // a node's clock is behind
      copy();
    }
  }

  /** Continues to copy in the background, until it is closed or the log has a gap. */
  void startFollowing() {
    follower.start();
  }

  /** Stops following once the log has reached the next backup. */
  void closeAfter(Instant nextBackup) {
    neededUntil = nextBackup;
  }

  Instant storedUntil() {
    return storedUntil;
  }

  /** Returns whether it has stopped following, because it cannot get the next entries. */
  boolean hasGap() {
    return hasGap;
  }

  private void follow() {
    try {
      for (String problem = null; storedUntil.isBefore(neededUntil); ) {
        Thread.sleep(PERIOD.toMillis()); // collects the entries of one segment
        String now = copyDespiteOutage(problem != null);
        if ((now == null) != (problem == null)) {
          warnings.accept(now == null ? "the log is copied again" : now + "; retrying");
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

  /** Returns the outage that has prevented the copy; null if there was none. */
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

  /** Reads until every shard has been at its end once, and stores what is new. */
  private void copy() throws IOException, InterruptedException {
    boolean[] isAtEnd = new boolean[lastIndex.length];
    for (int behind = isAtEnd.length; behind > 0; ) {
      for (int shard = 0; shard < isAtEnd.length; shard++) {
        if (isStoring || unstoredBytes >= SEGMENT_BYTES) {
          store();
        }
        if (!isAtEnd[shard] && read(shard)) {
          isAtEnd[shard] = true;
          behind--;
        }
      }
    }
    if (unstored.getEntriesCount() > 0 || storedUntil.isBefore(backup)) {
      store();
    }
  }

  /** Reads one page, and returns whether it was the last. */
  private boolean read(int shard) throws InterruptedException {
    ReadLogRequest request =
        ReadLogRequest.newBuilder()
            .setClusterId(checkpoints.get(0).getClusterId())
            .setShard(shard)
            .setAfterIndex(lastIndex[shard])
            .build();
    var answer = nodes.ask(shard, lastNode[shard], AdminGrpc.getReadLogMethod(), request);
    ReadLogResponse page = answer.value();
    for (CommittedEntry entry : page.getEntriesList()) {
      unstored
          .addEntriesBuilder()
          .setShard(shard)
          .setTerm(entry.getTerm())
          .setIndex(entry.getIndex())
          .setContent(entry.getContent());
    }
    unstoredBytes += page.getSerializedSize();
    lastNode[shard] = answer.node().id();
    lastIndex[shard] = page.getLastIndex();
    untilMillis[shard] = Math.max(untilMillis[shard], page.getCompleteUntilMillis());
    return page.getCompleteUntilMillis() > 0;
  }

  private void store() throws IOException {
    Instant until = Instant.ofEpochMilli(Arrays.stream(untilMillis).min().orElseThrow());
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

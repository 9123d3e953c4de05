package org.raftbroker.engine.subscription.pattern;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Function;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.peer.MatchResponse;
import org.raftbroker.proto.peer.ShardPosition;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.JournalReader;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.MessageRange;

/**
 * Reads a pattern's matching messages from a time range that the journal no longer covers. Scans
 * the range subject by subject, after which reading continues from the journal. Must be started on
 * its executor, where it runs one step at a time and blocks only on the disk.
 */
final class ScanRead {
  private static final int PAGE = 256;

  private final ReplicatedShard shard;
  private final SubjectPattern pattern;
  private final HashRange range;
  private final Executor executor;
  private final ShardPosition.Builder position;
  private final MatchResponse.Builder response = MatchResponse.newBuilder();
  private int left = PatternReader.MAX_BYTES;

  ScanRead(
      ReplicatedShard shard,
      SubjectPattern pattern,
      HashRange range,
      ShardPosition from,
      Executor executor) {
    this.shard = shard;
    this.pattern = pattern;
    this.range = range;
    this.executor = executor;
    this.position = from.toBuilder();
  }

  /**
   * Returns the start position of a scan from the given time to the start of the journal. If that
   * start moves, the scan continues to the present, so that the reader does not fall behind again.
   */
  static ShardPosition since(long timeMillis, JournalReader reader) {
    JournalPosition end = reader.journalEnd();
    long untilMillis =
        reader.fixedJournalStart().map(start -> start.timeMillis() + 1).orElse(Long.MAX_VALUE);
    untilMillis = Math.min(untilMillis, end.timeMillis());
    ShardPosition.Builder scan = ShardPosition.newBuilder().setTimeMillis(timeMillis);
    // Check whether the journal covers that whole millisecond. It may not if it was just created,
    // or if a faulty clock has frozen the log time.
    boolean isCovered =
        reader.journal(JournalPosition.at(untilMillis), SubjectPattern.ALL, HashRange.ALL, 0)
            != null;
    return (isCovered
            ? scan.setUntilMillis(untilMillis)
            : scan.setUntilMillis(end.timeMillis() + 1).setLogIndex(end.logIndex()))
        .build();
  }

  /**
   * Returns the journal position at which reading continues after the scan. Later log entries may
   * have the same timestamp as the end of the scan.
   */
  private JournalPosition end() {
    return position.getLogIndex() == 0
        ? JournalPosition.at(position.getUntilMillis())
        : new JournalPosition(position.getUntilMillis() - 1, position.getLogIndex(), 0);
  }

  CompletableFuture<MatchResponse> messages() {
    // Check the position's subject against the pattern, because positions come from clients and may
    // name any subject.
    boolean isInSubject =
        position.getNextId() > 0 && isWanted(Subject.accepted(position.getSubject()));
    CompletableFuture<Void> resumed =
        isInSubject
            ? read(Subject.accepted(position.getSubject()), position.getNextId())
            : completedFuture(null);
    return resumed.thenCompose(done -> nextSubjects());
  }

  private CompletableFuture<MatchResponse> nextSubjects() {
    List<KnownSubject> page =
        left <= 0
            ? List.of()
            : shard.reader().subjects(pattern.prefix(), position.getSubject(), PAGE);
    CompletableFuture<Void> scanned = completedFuture(null);
    for (KnownSubject known : page) {
      scanned =
          scanned.thenCompose(done -> left > 0 ? scan(known.subject()) : completedFuture(null));
    }
    return scanned.thenApply(done -> {
      boolean isOver = left > 0 && page.size() < PAGE;
      return response.setNext(isOver ? PatternReader.toProto(end()) : position.build()).build();
    });
  }

  private CompletableFuture<Void> scan(Subject subject) {
    position.setSubject(subject.name()).setNextId(0);
    return isWanted(subject)
        ? onExecutor(shard.local().firstIdNow(subject, position.getTimeMillis()))
            .thenCompose(firstId -> read(subject, firstId))
        : completedFuture(null);
  }

  private boolean isWanted(Subject subject) {
    return pattern.matches(subject) && range.contains(subject);
  }

  private CompletableFuture<Void> read(Subject subject, long fromId) {
    return read(subject, fromId, shard.reader().head(subject));
  }

  private CompletableFuture<Void> read(Subject subject, long fromId, long head) {
    if (fromId > head || left <= 0) {
      position.setNextId(fromId <= head ? fromId : 0);
      return completedFuture(null);
    }
    return onExecutor(shard.local().readNow(subject, fromId, left))
        .thenCompose(run ->
            add(subject, run) ? read(subject, run.knownHead() + 1, head) : completedFuture(null));
  }

  /** Adds messages to the response. Returns false at the first one after the scan's time range. */
  private boolean add(Subject subject, MessageRange run) {
    for (StoredMessage message : run.messages()) {
      if (MessageFrame.publishedAtMillis(message.frame()) >= position.getUntilMillis()) {
        if (message.id() <= shard.reader().firstId(subject)
            && MessageFrame.previousId(message.frame()) > 0) {
          response.setReplacedByMillis(shard.reader().lastTimeMillis());
        }
        position.setNextId(0);
        return false;
      }
      response.addMessages(
          PatternReader.matched(message, position.setNextId(message.id() + 1).build()));
      // Also count the two copies of the subject name, which dominate the size of a small message.
      left -= message.frame().length + 2 * subject.name().length();
    }
    return true;
  }

  /** Keeps the disk reads that follow an archive read off the archive's threads. */
  private <T> CompletableFuture<T> onExecutor(CompletableFuture<T> read) {
    return read.isDone() ? read : read.thenApplyAsync(Function.identity(), executor);
  }
}

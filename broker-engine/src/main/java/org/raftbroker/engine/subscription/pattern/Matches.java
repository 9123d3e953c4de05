package org.raftbroker.engine.subscription.pattern;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.UnsafeByteOperations;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.peer.MatchAnswer;
import org.raftbroker.proto.peer.MatchQuestion;
import org.raftbroker.proto.peer.MatchedMessage;
import org.raftbroker.proto.peer.ShardPosition;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.raft.Shards;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.StoreException;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads the messages of patterns from this node's replicas, for its own subscribers and for other
 * nodes. Any thread; nothing blocks.
 */
public final class Matches implements ApplyListener, AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(Matches.class);

  /**
   * A read ends with the message that reaches this size: about what a client's connection accepts
   * at once.
   */
  static final int MAX_BYTES = 64 * 1024;

  /**
   * A read that finds nothing ends after this time, so that the subscription can report progress.
   */
  static final Duration WAIT = Duration.ofSeconds(3);

  private final List<ReplicatedShard> shards;
  private final List<Arrivals> arrivals;
  private final Scheduler reads;

  /** Their own threads, because sweeps wait for the archive. */
  private final Scheduler sweeps;

  public Matches(List<ReplicatedShard> shards, Scheduler scheduler) {
    this.reads = scheduler.fork("pattern-read", 2);
    this.sweeps = scheduler.fork("pattern-sweep", 2);
    this.shards = List.copyOf(shards);
    this.arrivals = shards.stream().map(shard -> new Arrivals()).toList();
  }

  /**
   * Returns the next messages after a position, including expired ones; a refusal is a normal
   * answer.
   */
  public CompletableFuture<MatchAnswer> read(MatchQuestion question) {
    return completedFuture(question)
        .thenComposeAsync(this::readNow, reads)
        .exceptionally(Matches::refusal);
  }

  private static MatchAnswer refusal(Throwable failure) {
    if (BrokerException.reasonOf(failure) == null
        && !(failure.getCause() instanceof StoreException)) {
      log.atError().setCause(failure).log("reading a pattern failed unexpectedly");
    }
    return MatchAnswer.newBuilder()
        .setRefusal(BrokerException.of(failure, Reason.REPLICA_UNAVAILABLE).toProto())
        .build();
  }

  private CompletableFuture<MatchAnswer> readNow(MatchQuestion question) {
    ReplicatedShard shard = Shards.get(shards, question.getShard());
    if (!shard.servesHere()) {
      throw new BrokerException(
          Reason.REPLICA_UNAVAILABLE,
          "no replica of shard " + shard.number() + " serves; retry later, or at another node");
    }
    if (!question.hasFrom()) {
      return shard
          .local()
          .readBarrier()
          .thenApply(done -> nothingBefore(shard.reader().journalEnd()));
    }
    SubjectPattern pattern = SubjectPattern.accepted(question.getPattern());
    ShardPosition from = question.getFrom();
    return from.getUntilMillis() != 0
        ? reach(shard, from.getUntilMillis())
            .thenApplyAsync(reached -> new SweepRead(shard, pattern, from).messages(), sweeps)
        : follow(
            shard,
            pattern,
            new JournalPosition(from.getTimeMillis(), from.getLogIndex(), from.getOffset()),
            true);
  }

  private CompletableFuture<MatchAnswer> follow(
      ReplicatedShard shard, SubjectPattern pattern, JournalPosition from, boolean mayWait) {
    // Before the read, so that no entry falls between the two.
    Arrivals.Arrival arrival = arrivals.get(shard.number()).await(pattern);
    boolean waits = false;
    try {
      JournalPage page = shard.reader().journal(from, pattern::matches, JournalRead.MAX_RUNS);
      if (page == null) {
        return completedFuture(
            MatchAnswer.newBuilder()
                .setNext(SweepRead.since(from.timeMillis(), shard.reader()))
                .build());
      }
      waits = mayWait && page.runs().isEmpty() && page.isLast();
      if (!waits) {
        return new JournalRead(shard, page).messages();
      }
      Scheduler.Timer timeout = reads.schedule(WAIT, arrival::close);
      return arrival
          .position()
          .thenComposeAsync(
              quietUpTo -> {
                timeout.cancel();
                return follow(shard, pattern, page.next().atLeast(quietUpTo), false);
              },
              reads);
    } finally {
      if (!waits) {
        arrival.close();
      }
    }
  }

  /** Catches up if a sweep began at a replica that was further. */
  private static CompletableFuture<Void> reach(ReplicatedShard shard, long timeMillis) {
    return shard.reader().lastTimeMillis() < timeMillis
        ? shard.local().readBarrier()
        : completedFuture(null);
  }

  private static MatchAnswer nothingBefore(JournalPosition next) {
    return MatchAnswer.newBuilder().setNext(toProto(next)).build();
  }

  static ShardPosition toProto(JournalPosition position) {
    return ShardPosition.newBuilder()
        .setTimeMillis(position.timeMillis())
        .setLogIndex(position.logIndex())
        .setOffset(position.offset())
        .build();
  }

  static MatchedMessage matched(StoredMessage message, ShardPosition after) {
    return MatchedMessage.newBuilder()
        .setSubject(message.subject().name())
        .setMessage(UnsafeByteOperations.unsafeWrap(message.frame()))
        .setAfter(after)
        .build();
  }

  @Override
  public void onApplied(int shard, List<StoredMessage> messages) {
    try {
      arrivals.get(shard).applied(messages, shards.get(shard).reader()::journalEnd);
    } catch (StoreException e) {
      onSkippedAhead(shard); // it does not serve, so its readers must look for themselves
    }
  }

  @Override
  public void onSkippedAhead(int shard) {
    arrivals.get(shard).skippedAhead();
  }

  @Override
  public void onReplicaChanged(int shard) {
    onSkippedAhead(shard);
  }

  @Override
  public void close() {
    reads.close();
    sweeps.close();
  }
}

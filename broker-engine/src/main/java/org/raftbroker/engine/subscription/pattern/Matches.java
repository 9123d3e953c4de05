package org.raftbroker.engine.subscription.pattern;

import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.UnsafeByteOperations;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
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
  static final long WAIT_MILLIS = 3_000;

  private final List<ReplicatedShard> shards;
  private final List<Arrivals> arrivals;
  private final ScheduledThreadPoolExecutor reads = threads("pattern-read");

  /** Their own threads, because sweeps wait for the archive. */
  private final ExecutorService sweeps = threads("pattern-sweep");

  public Matches(List<ReplicatedShard> shards) {
    this.shards = List.copyOf(shards);
    this.arrivals = shards.stream().map(shard -> new Arrivals()).toList();
  }

  private static ScheduledThreadPoolExecutor threads(String name) {
    var threads =
        new ScheduledThreadPoolExecutor(
            2, task -> new Thread(task, name), new ThreadPoolExecutor.DiscardPolicy());
    threads.setRemoveOnCancelPolicy(true);
    return threads;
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

  /** Returns an executor that runs its tasks after a pause. */
  Executor after(long millis) {
    return task -> {
      var unused = reads.schedule(task, millis, TimeUnit.MILLISECONDS);
    };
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
        ? CompletableFuture.supplyAsync(
            () -> new SweepRead(shard, pattern, from).messages(), sweeps)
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
      Future<?> timeout = reads.schedule(arrival::close, WAIT_MILLIS, TimeUnit.MILLISECONDS);
      return arrival
          .position()
          .thenComposeAsync(
              quietUpTo -> {
                timeout.cancel(false);
                return follow(shard, pattern, page.next().atLeast(quietUpTo), false);
              },
              reads);
    } finally {
      if (!waits) {
        arrival.close();
      }
    }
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
    reads.shutdownNow();
    sweeps.shutdownNow();
  }
}

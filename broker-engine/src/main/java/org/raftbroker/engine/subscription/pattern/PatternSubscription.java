package org.raftbroker.engine.subscription.pattern;

import java.util.BitSet;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.raftbroker.engine.subscription.Outbound;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.Progress;
import org.raftbroker.proto.Rollback;
import org.raftbroker.proto.peer.MatchMode;
import org.raftbroker.proto.peer.MatchRequest;
import org.raftbroker.proto.peer.MatchResponse;
import org.raftbroker.proto.peer.MatchedMessage;
import org.raftbroker.proto.peer.PatternPosition;
import org.raftbroker.proto.peer.ShardPosition;

/**
 * One client's pattern subscription: a position in each shard, and at most one in-flight read per
 * shard. Messages that the transport does not accept are dropped and read again. Confined to the
 * outbound's executor, unless stated otherwise.
 */
public final class PatternSubscription {
  private static final long PROGRESS_NANOS = TimeUnit.SECONDS.toNanos(2);

  final SubjectPattern pattern;

  private final PatternDelivery patterns;
  private final Outbound outbound;
  private final boolean progress;
  private final PatternPosition.Builder position;

  // Hidden scan positions, keyed by shard. A position is hidden from the client if it names a
  // subject outside the pattern. The client sees an earlier position instead; no matching message
  // lies between the two positions.
  private final Map<Integer, ShardPosition> hidden = new HashMap<>();

  // The next read mode of each shard that has a backlog.
  private final Map<Integer, MatchMode> nextModes = new HashMap<>();
  private final BitSet idle = new BitSet();
  // The shards that were checked for a rollback. Once is enough, because a recovery ends all
  // streams.
  private final BitSet checked = new BitSet();
  private long reportedPointMillis = Long.MAX_VALUE;
  private long sentNanos;
  private boolean started;
  private volatile boolean closed;

  PatternSubscription(
      PatternDelivery patterns,
      SubjectPattern pattern,
      PatternPosition from,
      boolean progress,
      Outbound outbound) {
    this.patterns = patterns;
    this.pattern = pattern;
    this.position = from.toBuilder();
    this.progress = progress;
    this.outbound = outbound;
    this.sentNanos = patterns.scheduler.nanoTime();
    idle.set(0, from.getShardsCount());
  }

  /** Starts or resumes sending once the transport is ready. */
  public void onReady() {
    followSplits();
    if (!started) {
      started = true;
      sendProgress();
      outbound.flush();
    }
    for (int shard = idle.nextSetBit(0);
        shard >= 0 && isReady();
        shard = idle.nextSetBit(shard + 1)) {
      idle.clear(shard);
      read(shard);
    }
  }

  private void read(int shard) {
    HashRange range = range(shard);
    MatchRequest request =
        MatchRequest.newBuilder()
            .setShard(shard)
            .setShards(position.getShardsCount())
            .setPattern(pattern.toString())
            .setFrom(hidden.getOrDefault(shard, position.getShards(shard)))
            .setReceivedMillis(
                progress && !checked.get(shard) ? position.getShards(shard).getReceivedMillis() : 0)
            .setMode(Objects.requireNonNullElse(nextModes.remove(shard), MatchMode.MATCH_MODE_POLL))
            .build();
    Supplier<CompletableFuture<Void>> delivery =
        () ->
            closed
                ? CompletableFuture.completedFuture(null)
                : patterns
                    .read(request)
                    .thenAcceptAsync(
                        response -> finishRead(range, () -> send(shard, response)),
                        outbound.executor());
    var unused =
        patterns
            .retry(() -> patterns.limit(pattern, request, delivery))
            .exceptionallyAsync(
                failure -> {
                  finishRead(range, () -> fail(failure));
                  return null;
                },
                outbound.executor());
  }

  /** Handles the result of a read, unless its shard was split meanwhile. */
  private void finishRead(HashRange range, Runnable result) {
    try {
      followSplits();
      if (range(range.number()).equals(range)) {
        result.run();
      } else {
        idle.set(range.number()); // the child shard started at this read's position
        onReady();
      }
    } catch (RuntimeException e) {
      fail(e); // a retry could send messages twice
    }
  }

  private void fail(Throwable failure) {
    end(BrokerException.of(failure, Reason.REPLICA_UNAVAILABLE));
  }

  /**
   * Starts each child shard at its parent's position. That position is not past the split, and both
   * shards have the same journal up to that point.
   */
  private void followSplits() {
    Layout layout = patterns.shards.layout();
    for (int child = position.getShardsCount(); child < layout.count(); child++) {
      position.addShards(position.getShards(layout.parentOf(child).number()));
      idle.set(child);
    }
  }

  private HashRange range(int shard) {
    return new Layout(patterns.shards.layout().first(), position.getShardsCount()).range(shard);
  }

  private void send(int shard, MatchResponse reply) {
    if (reply.hasRecoveryPointMillis()) {
      reportRollback(shard, reply.getRecoveryPointMillis());
      return;
    }
    checked.set(shard);
    long nowMillis = patterns.clock.millis();
    int sent = 0;
    long bytes = 0;
    boolean isCut = false;
    for (MatchedMessage matched : reply.getMessagesList()) {
      ShardPosition before = position.getShards(shard);
      ShardPosition after =
          withReceived(
              matched.getAfter(), Math.max(before.getReceivedMillis(), publishedAtMillis(matched)));
      StoredMessage message =
          StoredMessage.ofFrame(
              Subject.accepted(matched.getSubject()),
              MessageFrame.withPosition(
                  matched.getMessage(), position.setShards(shard, after).build().toByteString()));
      if (message.isExpiredAt(nowMillis)) {
        position.setShards(shard, withReceived(after, before.getReceivedMillis()));
        continue;
      }
      isCut = !isReady() || !outbound.hasRoomFor(message);
      if (isCut) {
        position.setShards(shard, before);
        break;
      }
      outbound.send(message);
      sent++;
      bytes += message.frame().length;
    }
    if (sent > 0) {
      hidden.remove(shard);
    }
    if (!isCut) {
      advance(shard, reply.getNext());
    }
    if (PatternReader.isRead(reply.getNextMode())) {
      nextModes.put(shard, reply.getNextMode());
    }
    if (sent > 0) {
      sentNanos = patterns.scheduler.nanoTime();
      patterns.observer.onDelivered(sent, bytes);
    } else if (patterns.scheduler.nanoTime() - sentNanos > PROGRESS_NANOS) {
      sendProgress();
    }
    outbound.flush();
    idle.set(shard);
    onReady();
  }

  /**
   * Sends a rollback notice, unless an earlier notice already covers this rollback. If the
   * transport is not ready, the next read repeats the check.
   */
  private void reportRollback(int shard, long pointMillis) {
    if (isReady()) {
      position.setShards(shard, withReceived(position.getShards(shard), pointMillis));
      if (pointMillis < reportedPointMillis) {
        reportedPointMillis = pointMillis;
        Rollback rollback = Rollback.newBuilder().setRecoveryPointMillis(pointMillis).build();
        outbound.sendRollback(frameOf(Progress.newBuilder().setRollback(rollback).build()));
        outbound.flush();
      }
    }
    idle.set(shard);
    onReady();
  }

  private static long publishedAtMillis(MatchedMessage matched) {
    // Take the publish time from the journal position if possible, to avoid copying the frame.
    return matched.getAfter().getUntilMillis() == 0
        ? matched.getAfter().getTimeMillis()
        : MessageFrame.publishedAtMillis(matched.getMessage().toByteArray());
  }

  private static ShardPosition withReceived(ShardPosition position, long receivedMillis) {
    return position.toBuilder().setReceivedMillis(receivedMillis).build();
  }

  private void advance(int shard, ShardPosition next) {
    if (next.getSubject().isEmpty() || pattern.matches(Subject.accepted(next.getSubject()))) {
      hidden.remove(shard);
      position.setShards(shard, withReceived(next, position.getShards(shard).getReceivedMillis()));
    } else {
      hidden.put(shard, next);
    }
  }

  private void sendProgress() {
    if (progress && isReady()) {
      sentNanos = patterns.scheduler.nanoTime();
      outbound.sendBroadcast(frameOf(Progress.getDefaultInstance()));
    }
  }

  private byte[] frameOf(Progress content) {
    return MessageResponse.newBuilder()
        .setProgress(content)
        .setPosition(position.build().toByteString())
        .build()
        .toByteArray();
  }

  private boolean isReady() {
    return !closed && outbound.isReady();
  }

  Outbound outbound() {
    return outbound;
  }

  /** Ends the stream with an error. Thread-safe. */
  void end(BrokerException reason) {
    cancel();
    outbound.executor().execute(() -> outbound.end(reason));
  }

  /** Cancels the subscription without notifying the client. Thread-safe. */
  public void cancel() {
    closed = true;
    patterns.remove(this);
  }
}

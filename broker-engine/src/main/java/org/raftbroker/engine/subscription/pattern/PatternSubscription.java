package org.raftbroker.engine.subscription.pattern;

import java.util.BitSet;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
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
 * shard. While a client keeps up with a backlog, each page is read while the previous page is sent.
 * Messages that the transport does not accept are dropped and read again. Confined to the
 * outbound's executor, unless stated otherwise.
 *
 * <p>The subscription has caught up when all shards have reached their {@link Target}. Once they
 * have all passed it, each shard stops after its current log entry, until that is reported.
 */
public final class PatternSubscription {
  private static final long PROGRESS_NANOS = TimeUnit.SECONDS.toNanos(2);

  /** A busy stream sends progress frames less often. A poll can add three seconds to this. */
  private static final long BUSY_PROGRESS_NANOS = TimeUnit.SECONDS.toNanos(5);

  /** How often the target moves to include replacements. A slow client would never reach it. */
  private static final int MAX_TARGET_MOVES = 32;

  /**
   * How many pages are sent without reading ahead after the transport has not accepted a page. It
   * limits the reads that a slow client wastes to a ninth.
   */
  private static final int PAGES_BEFORE_READING_AHEAD = 8;

  enum For {
    CLIENT,
    CLIENT_WITH_PROGRESS,
    /** A client whose stream ends once it has caught up. */
    READER
  }

  final SubjectPattern pattern;

  private final PatternDelivery patterns;
  private final Outbound outbound;
  private final For whom;
  private final PatternPosition.Builder position;

  // Hidden scan positions, keyed by shard. A position is hidden from the client if it names a
  // subject outside the pattern. The client sees an earlier position instead; no matching message
  // lies between the two positions.
  private final Map<Integer, ShardPosition> hidden = new HashMap<>();

  // The next read mode of each shard that has a backlog.
  private final Map<Integer, MatchMode> nextModes = new HashMap<>();
  // The in-flight read of each shard that has one. The result of any other read is ignored.
  private final Map<Integer, MatchRequest> reading = new HashMap<>();
  // The shards that were checked for a rollback. Once is enough, because a recovery ends all
  // streams.
  private final BitSet checked = new BitSet();
  private long reportedPointMillis = Long.MAX_VALUE;
  // Null before it is known, and after the subscription has caught up.
  private @Nullable Target target;
  private int targetMoves;
  private int pagesUntilReadingAhead;
  // See MatchResponse.replaced_by_millis. Keyed by shard, and reset when the target moves.
  private final Map<Integer, Long> replacedByMillis = new HashMap<>();
  private long sentNanos;
  private long progressNanos;
  private boolean started;
  private boolean isCaughtUp;
  private volatile boolean closed;

  PatternSubscription(
      PatternDelivery patterns,
      SubjectPattern pattern,
      PatternPosition from,
      For whom,
      Outbound outbound) {
    this.patterns = patterns;
    this.pattern = pattern;
    this.position = from.toBuilder();
    this.whom = whom;
    this.outbound = outbound;
    this.sentNanos = patterns.scheduler.nanoTime();
    this.progressNanos = sentNanos;
  }

  /** Starts or resumes sending once the transport is ready. */
  public void onReady() {
    followSplits();
    if (!started) {
      started = true;
      if (whom != For.READER) {
        sendProgress();
        outbound.flush();
      }
      findTarget();
    }
    if (!closed && target != null && shards().allMatch(this::hasCaughtUp)) {
      if (shards().anyMatch(this::lacksReplacement) && targetMoves++ < MAX_TARGET_MOVES) {
        target = null;
        replacedByMillis.clear();
        findTarget();
      } else {
        reportCaughtUp();
      }
    }
    for (int shard = 0; shard < position.getShardsCount() && isReady(); shard++) {
      if (!reading.containsKey(shard) && !stopsAt(shard, position.getShards(shard))) {
        read(shard);
      }
    }
  }

  private IntStream shards() {
    return IntStream.range(0, position.getShardsCount());
  }

  /** Runs beside the reads, so that a subscription works without a quorum. */
  private void findTarget() {
    if (whom != For.CLIENT && !closed) {
      var _ = patterns.newest().whenCompleteAsync(this::onTarget, outbound.executor());
    }
  }

  private void onTarget(@Nullable PatternPosition ends, Throwable failure) {
    if (ends != null) {
      target = new Target(ends, patterns.shards.layout().first());
      // Replace the polls that may be waiting for new messages.
      reading
          .entrySet()
          .removeIf(read ->
              !PatternReader.isRead(read.getValue().getMode()) && !hasCaughtUp(read.getKey()));
      onReady();
    } else if (whom == For.READER) {
      fail(failure);
    } else {
      findTarget(); // an attempt fails only after several seconds
    }
  }

  private boolean hasCaughtUp(int shard) {
    ShardPosition current = position.getShards(shard);
    return target != null
        && target.isReached(shard, current)
        && (checked.get(shard) || current.getReceivedMillis() == 0);
  }

  /** Returns whether a message was skipped whose replacement may not have been sent yet. */
  private boolean lacksReplacement(int shard) {
    return replacedByMillis.getOrDefault(shard, -1L) >= position.getShards(shard).getTimeMillis();
  }

  /** Returns whether a shard must wait at a position until the others have caught up. */
  private boolean stopsAt(int shard, ShardPosition next) {
    Target current = target;
    return current != null
        && checked.get(shard)
        && current.isReached(shard, next)
        && (whom == For.READER
            || shards()
                .allMatch(
                    other -> other == shard || current.isPassed(other, position.getShards(other))));
  }

  private void reportCaughtUp() {
    target = null;
    isCaughtUp = true;
    progressNanos = patterns.scheduler.nanoTime();
    outbound.sendNotice(frameOf(Progress.newBuilder().setCaughtUp(true).build()));
    outbound.flush();
    if (whom == For.READER) {
      cancel();
      outbound.complete();
    }
  }

  private void read(int shard) {
    read(
        shard,
        hidden.getOrDefault(shard, position.getShards(shard)),
        Objects.requireNonNullElse(nextModes.remove(shard), MatchMode.MATCH_MODE_POLL));
  }

  private void read(int shard, ShardPosition from, MatchMode mode) {
    HashRange range = range(shard);
    MatchRequest request =
        MatchRequest.newBuilder()
            .setShard(shard)
            .setShards(position.getShardsCount())
            .setPattern(pattern.toString())
            .setFrom(from)
            .setReceivedMillis(
                whom != For.CLIENT && !checked.get(shard)
                    ? position.getShards(shard).getReceivedMillis()
                    : 0)
            .setMode(mode)
            .setWantedLogIndex(
                target == null || hasCaughtUp(shard)
                    ? 0
                    : target.wantedLogIndex(shard, position.getShards(shard)))
            .build();
    reading.put(shard, request);
    Supplier<CompletableFuture<Void>> delivery =
        () ->
            closed
                ? CompletableFuture.completedFuture(null)
                : patterns
                    .read(request)
                    .thenAcceptAsync(
                        response -> finishRead(request, range, () -> send(shard, response)),
                        outbound.executor());
    var _ =
        patterns
            .retry(() -> patterns.limit(pattern, request, delivery))
            .exceptionally(failure -> {
              outbound.executor().execute(() -> finishRead(request, range, () -> fail(failure)));
              return null;
            });
  }

  /** Handles the result of a read, unless it was replaced or its shard was split meanwhile. */
  @SuppressWarnings("ReferenceEquality") // a replacement can equal the read that it replaces
  private void finishRead(MatchRequest request, HashRange range, Runnable result) {
    if (reading.get(range.number()) != request) {
      return;
    }
    reading.remove(range.number());
    try {
      followSplits();
      if (range(range.number()).equals(range)) {
        result.run();
      } else {
        onReady(); // the child shard started at this read's position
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
    if (reply.getReplacedByMillis() > 0) {
      replacedByMillis.merge(shard, reply.getReplacedByMillis(), Math::max);
    }
    boolean readsAhead =
        reply.getNextMode() == MatchMode.MATCH_MODE_READ
            && pagesUntilReadingAhead == 0
            && isReady();
    if (readsAhead) {
      read(shard, reply.getNext(), MatchMode.MATCH_MODE_READ);
    }
    long nowMillis = patterns.clock.millis();
    int sent = 0;
    long bytes = 0;
    boolean isCut = false;
    for (MatchedMessage matched : reply.getMessagesList()) {
      ShardPosition before = position.getShards(shard);
      ShardPosition after =
          withReceived(
              matched.getAfter(), Math.max(before.getReceivedMillis(), publishedAtMillis(matched)));
      boolean startsEntry = before.getOffset() == 0 || before.getLogIndex() != after.getLogIndex();
      if (target != null && startsEntry && stopsAt(shard, startOfEntry(after))) {
        position.setShards(shard, withReceived(startOfEntry(after), before.getReceivedMillis()));
        isCut = true;
        break;
      }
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
    pagesUntilReadingAhead =
        isCut ? PAGES_BEFORE_READING_AHEAD : Math.max(0, pagesUntilReadingAhead - 1);
    if (isCut || stopsAt(shard, position.getShards(shard))) {
      reading.remove(shard); // the next page must not be sent yet
    }
    if (!reading.containsKey(shard) && PatternReader.isRead(reply.getNextMode())) {
      nextModes.put(shard, reply.getNextMode());
    }
    long nowNanos = patterns.scheduler.nanoTime();
    if (sent > 0) {
      sentNanos = nowNanos;
      patterns.observer.onDelivered(sent, bytes);
    }
    if (nowNanos - sentNanos > PROGRESS_NANOS || nowNanos - progressNanos > BUSY_PROGRESS_NANOS) {
      sendProgress();
    }
    outbound.flush();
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
        outbound.sendNotice(frameOf(Progress.newBuilder().setRollback(rollback).build()));
        outbound.flush();
      }
    }
    onReady();
  }

  private static long publishedAtMillis(MatchedMessage matched) {
    // Take the publish time from the journal position if possible, to avoid copying the frame.
    return matched.getAfter().getUntilMillis() == 0
        ? matched.getAfter().getTimeMillis()
        : MessageFrame.publishedAtMillis(matched.getMessage().toByteArray());
  }

  private static ShardPosition startOfEntry(ShardPosition position) {
    return position.toBuilder().clearOffset().build();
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
    if (whom != For.CLIENT && isReady()) {
      sentNanos = patterns.scheduler.nanoTime();
      progressNanos = sentNanos;
      outbound.sendBroadcast(frameOf(Progress.newBuilder().setCatchingUp(!isCaughtUp).build()));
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

  boolean receivesBroadcasts() {
    return whom != For.READER;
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

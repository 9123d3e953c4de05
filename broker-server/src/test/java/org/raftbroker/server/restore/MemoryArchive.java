package org.raftbroker.server.restore;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.LogPosition;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.RangeSize;

/** A model of Cassandra that can be copied. Writes are durable after 20 s. */
final class MemoryArchive implements Archive {
  final String owner;
  boolean isDown;
  @Nullable String shortfall;

  /** The number of outages. Each outage voids the earlier receipts. */
  long outages;

  /** The number of range reads. */
  long reads;

  final List<StoredMessage> overwritten = new ArrayList<>();
  private final LongSupplier clockMillis;
  private final Map<Subject, NavigableMap<Long, StoredMessage>> rows = new HashMap<>();
  private final Map<Key, LogPosition> positions = new LinkedHashMap<>();
  private final Map<Key, OptionalLong> checkpoints = new HashMap<>();

  private record Key(int shard, long incarnation) {}

  MemoryArchive(String owner, LongSupplier clockMillis) {
    this.owner = owner;
    this.clockMillis = clockMillis;
  }

  MemoryArchive copy(String newOwner) {
    var copy = new MemoryArchive(newOwner, clockMillis);
    rows.forEach((subject, byId) -> copy.of(subject).putAll(byId));
    copy.positions.putAll(positions);
    copy.checkpoints.putAll(checkpoints);
    return copy;
  }

  NavigableMap<Long, StoredMessage> of(Subject subject) {
    return rows.computeIfAbsent(subject, absent -> new TreeMap<>());
  }

  @Override
  public CompletableFuture<Receipt> write(
      List<StoredMessage> messages, ToLongFunction<Subject> startIds, long nowMillis) {
    for (StoredMessage message : messages) {
      StoredMessage before = of(message.subject()).put(message.id(), message);
      if (before != null && !Arrays.equals(before.frame(), message.frame())) {
        overwritten.add(before);
      }
    }
    return completedFuture(new Receipt(nowMillis, outages));
  }

  @Override
  public CompletableFuture<Receipt> rewrite(
      List<StoredMessage> messages, ToLongFunction<Subject> startIds, long nowMillis) {
    return write(messages, startIds, nowMillis);
  }

  @Override
  public Durability durability(Receipt receipt) {
    if (receipt.outages() != outages) {
      return Durability.LOST;
    }
    return clockMillis.getAsLong() - receipt.nanos() < 20_000
        ? Durability.PENDING
        : Durability.DURABLE;
  }

  @Override
  public @Nullable String replicationShortfall() {
    return shortfall;
  }

  @Override
  public CompletableFuture<OptionalLong> checkpoint(int shard, Incarnation incarnation) {
    return completedFuture(
        checkpoints.getOrDefault(new Key(shard, incarnation.number()), OptionalLong.empty()));
  }

  @Override
  public CompletableFuture<Void> setCheckpoint(
      int shard, Incarnation incarnation, OptionalLong logIndex) {
    checkpoints.put(new Key(shard, incarnation.number()), logIndex);
    return completedFuture(null);
  }

  @Override
  public CompletableFuture<Void> setPosition(LogPosition position) {
    positions.put(new Key(position.shard(), position.incarnation()), position);
    return completedFuture(null);
  }

  @Override
  public CompletableFuture<List<LogPosition>> positions(String archiveId) {
    if (isDown || !(archiveId.isEmpty() || archiveId.equals(owner))) {
      return CompletableFuture.failedFuture(new ArchiveException("down or foreign"));
    }
    List<LogPosition> all = new ArrayList<>();
    positions.forEach((key, at) ->
        all.add(
            new LogPosition(
                key.shard,
                key.incarnation,
                at.logIndex(),
                at.timeMillis(),
                checkpoints.getOrDefault(key, OptionalLong.empty()),
                at.skippedIds())));
    return completedFuture(all);
  }

  @Override
  public CompletableFuture<@Nullable StoredMessage> message(Subject subject, long id) {
    return completedFuture(of(subject).get(id));
  }

  @Override
  public CompletableFuture<MessageRange> read(
      Subject subject, long fromId, long toId, int maxBytes, RangeSize size) {
    reads++;
    return completedFuture(
        new MessageRange(List.copyOf(of(subject).subMap(fromId, toId + 1).values()), toId));
  }

  @Override
  public CompletableFuture<MessageRange> readIntact(
      Subject subject, long fromId, long toId, int maxBytes, RangeSize size) {
    return read(subject, fromId, toId, maxBytes);
  }

  @Override
  public CompletableFuture<Long> firstIdAtOrAfter(
      Subject subject, long fromId, long toId, long timeMillis) {
    reads++;
    return completedFuture(
        of(subject).subMap(fromId, toId + 1).values().stream()
            .filter(message -> MessageFrame.publishedAtMillis(message.frame()) >= timeMillis)
            .mapToLong(StoredMessage::id)
            .findFirst()
            .orElse(toId + 1));
  }

  @Override
  public CompletableFuture<Long> remove(
      Subject subject, long fromId, long toId, boolean isLast, long writtenByMillis) {
    of(subject).subMap(fromId, toId + 1).clear();
    return completedFuture(toId);
  }

  @Override
  public void close() {}
}

package org.raftbroker.simulation;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.Archive.Durability;
import org.raftbroker.storage.Archive.Receipt;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.DamagedMessageException;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.LogPosition;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.RangeSize;

/**
 * A model of Cassandra. It can fail requests, respond late, lose writes that were not fsynced, and
 * omit rows until an operator runs a repair.
 */
final class SimulatedArchive implements Archive {
  private final World world;
  private final long fsyncNanos;
  private final Map<String, NavigableMap<Long, Row>> rows = new TreeMap<>();
  private final Map<String, Long> removedIds = new HashMap<>();
  private final Map<Integer, Long> checkpoints = new HashMap<>();
  private final Map<Integer, LogPosition> positions = new TreeMap<>();
  private long outages;
  private long downUntilNanos;

  private static final class Row {
    final StoredMessage message;
    final long writtenNanos;
    long lostUntilNanos;
    boolean isDamaged;

    Row(StoredMessage message, long writtenNanos) {
      this.message = message;
      this.writtenNanos = writtenNanos;
    }
  }

  SimulatedArchive(World world) {
    this.world = world;
    this.fsyncNanos = world.between(0, 1_000).toNanos();
  }

  void fail(Duration duration) {
    world.trace("the archive fails for", duration);
    outages++;
    downUntilNanos = Math.max(downUntilNanos, world.nanos() + duration.toNanos());
    rows.values()
        .forEach(
            byId -> byId.values().removeIf(row -> world.nanos() - row.writtenNanos < fsyncNanos));
  }

  /** Drops some rows. A later repair restores the rows that the cluster has not rewritten. */
  void loseRows(Duration untilRepair) {
    world.trace("the archive loses rows for", untilRepair);
    double share = world.random.nextDouble();
    rows.values().stream()
        .flatMap(byId -> byId.values().stream())
        .filter(row -> world.chance(share))
        .forEach(row -> row.lostUntilNanos = world.nanos() + untilRepair.toNanos());
    if (world.chance(0.5)) {
      checkpoints.clear();
    }
  }

  /** Drops a message's row until the cluster rewrites it. */
  void lose(Subject subject, long id) {
    requireNonNull(of(subject).get(id)).lostUntilNanos = Long.MAX_VALUE;
  }

  /** Drops part of a message until the cluster rewrites it. */
  void damage(Subject subject, long id) {
    lose(subject, id);
    requireNonNull(of(subject).get(id)).isDamaged = true;
  }

  private MessageRange requireIntact(Subject subject, long fromId, MessageRange read) {
    for (Row row : of(subject).subMap(fromId, read.completeTo() + 1).values()) {
      if (row.isDamaged) {
        throw new DamagedMessageException(row.message.id(), "a part is missing");
      }
    }
    return read;
  }

  List<String> subjects() {
    return rows.entrySet().stream()
        .filter(byId -> !byId.getValue().isEmpty())
        .map(Map.Entry::getKey)
        .toList();
  }

  private NavigableMap<Long, Row> of(Subject subject) {
    return rows.computeIfAbsent(subject.name(), name -> new TreeMap<>());
  }

  /** Completes a request synchronously, because the archiver would otherwise block. */
  private <T extends @Nullable Object> CompletableFuture<T> now(Supplier<T> request) {
    return world.nanos() < downUntilNanos
        ? CompletableFuture.failedFuture(new ArchiveException("the archive is down"))
        : completedFuture(request.get());
  }

  private <T extends @Nullable Object> CompletableFuture<T> later(Supplier<T> request) {
    CompletableFuture<Boolean> arrived = new CompletableFuture<>();
    world.after(world.between(0.5, world.chance(0.02) ? 100 : 3), () -> arrived.complete(true));
    return arrived.thenCompose(done -> now(request));
  }

  @Override
  public CompletableFuture<Receipt> write(
      List<StoredMessage> messages, ToLongFunction<Subject> startIds, long nowMillis) {
    return now(() -> {
      for (StoredMessage message : messages) {
        if (message.id() > removedIds.getOrDefault(message.subject().name(), 0L)
            && !message.isExpiredAt(nowMillis)) {
          Row row =
              of(message.subject())
                  .computeIfAbsent(message.id(), id -> new Row(message, world.nanos()));
          row.lostUntilNanos = 0;
          row.isDamaged = false;
        }
      }
      return new Receipt(world.nanos(), outages);
    });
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
    return world.nanos() - receipt.nanos() < fsyncNanos ? Durability.PENDING : Durability.DURABLE;
  }

  @Override
  public @Nullable String replicationShortfall() {
    return null;
  }

  @Override
  public CompletableFuture<OptionalLong> checkpoint(int shard, Incarnation incarnation) {
    return now(() -> Stream.ofNullable(checkpoints.get(shard)).mapToLong(index -> index).findAny());
  }

  @Override
  public CompletableFuture<Void> setCheckpoint(
      int shard, Incarnation incarnation, OptionalLong logIndex) {
    return now(() -> logIndex)
        .thenAccept(index ->
            index.ifPresentOrElse(
                known -> checkpoints.put(shard, known), () -> checkpoints.remove(shard)));
  }

  @Override
  public CompletableFuture<Void> setPosition(LogPosition position) {
    return now(() -> position).thenAccept(at -> positions.put(at.shard(), at));
  }

  @Override
  public CompletableFuture<List<LogPosition>> positions(String archiveId) {
    return now(() -> List.copyOf(positions.values()));
  }

  private Stream<StoredMessage> visible(Subject subject, long fromId, long toId) {
    return of(subject).tailMap(fromId).values().stream()
        .takeWhile(row -> row.message.id() <= toId)
        .filter(row -> row.lostUntilNanos <= world.nanos() && isKept(row.message))
        .map(row -> row.message);
  }

  private boolean isKept(StoredMessage message) {
    return message.expiresAtMillis() == 0 || world.millis() < EvictedRange.keptUntilMillis(message);
  }

  private MessageRange range(Subject subject, long fromId, long toId, int maxBytes) {
    List<StoredMessage> found = new ArrayList<>();
    long bytes = 0;
    for (StoredMessage message : visible(subject, fromId, toId).toList()) {
      found.add(message);
      bytes += message.frame().length;
      if (bytes >= maxBytes) {
        return new MessageRange(found, message.id());
      }
    }
    return new MessageRange(found, toId);
  }

  @Override
  public CompletableFuture<@Nullable StoredMessage> message(Subject subject, long id) {
    return this.<@Nullable StoredMessage>later(() ->
        requireIntact(subject, id, range(subject, id, id, 1)).messages().stream()
            .findAny()
            .orElse(null));
  }

  @Override
  public CompletableFuture<MessageRange> read(
      Subject subject, long fromId, long toId, int maxBytes, RangeSize size) {
    return later(() -> requireIntact(subject, fromId, range(subject, fromId, toId, maxBytes)));
  }

  @Override
  public CompletableFuture<MessageRange> readIntact(
      Subject subject, long fromId, long toId, int maxBytes, RangeSize size) {
    return now(() -> range(subject, fromId, toId, maxBytes));
  }

  @Override
  public CompletableFuture<Long> firstIdAtOrAfter(
      Subject subject, long fromId, long toId, long timeMillis) {
    return later(() ->
        visible(subject, fromId, toId)
            .filter(message -> MessageFrame.publishedAtMillis(message.frame()) < timeMillis)
            .mapToLong(message -> message.id() + 1)
            .reduce(fromId, Math::max));
  }

  @Override
  public CompletableFuture<Long> remove(
      Subject subject, long fromId, long toId, boolean isLast, long writtenByMillis) {
    return now(() -> {
      removedIds.merge(subject.name(), toId, Math::max);
      of(subject).headMap(toId, true).clear();
      return toId;
    });
  }

  @Override
  public void close() {}
}

package org.raftbroker.raft.read;

import java.util.List;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.raft.consensus.RaftReplica;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.StoreException;
import org.raftbroker.time.Scheduler;

/**
 * Routes a shard's reads to this node's replica while it is serving, and otherwise to other nodes.
 * This is decided per read, so replicas can be added and removed at any time. Reads of a subject
 * that a split has moved go to the child shard.
 */
public final class ReadRouter implements ShardReads {
  /**
   * Maximum number of subjects in the settings cache, which is used when the settings are not in a
   * local replica's memory.
   */
  private static final int MAX_SETTINGS = 10_000;

  private final int number;
  private final ShardReader reader;
  private final RaftReplica replica;
  private final LocalReplica local;
  private final OtherReplicas others;
  private final RefreshingCache<Subject, SubjectSettings> settings;

  // The child shards from splits that this node has observed, with their hash ranges at the time of
  // the split.
  private final List<Child> children = new CopyOnWriteArrayList<>();

  private record Child(HashRange range, ReadRouter reads) {}

  public ReadRouter(
      int number,
      ShardReader reader,
      RaftReplica replica,
      LocalReplica local,
      OtherReplicas others,
      Scheduler timer) {
    this.number = number;
    this.reader = reader;
    this.replica = replica;
    this.local = local;
    this.others = others;
    this.settings =
        new RefreshingCache<>(timer, MAX_SETTINGS, SubjectSettings.DEFAULT, this::readSettings);
  }

  /** Sends all later reads of the subjects in a range to a child shard. */
  public void splitInto(HashRange range, ReadRouter child) {
    children.add(new Child(range, child));
  }

  /** Returns the shard that currently owns a subject. */
  private ReadRouter owner(Subject subject) {
    for (Child child : children) {
      if (child.range.contains(subject)) {
        return child.reads.owner(subject);
      }
    }
    return this;
  }

  @Override
  public CompletableFuture<StoredMessage> fetch(Subject subject, long id) {
    return about(subject, reads -> reads.fetch(subject, id));
  }

  @Override
  public CompletableFuture<StoredMessage> last(Subject subject) {
    return new LastMessage(this, subject).read();
  }

  @Override
  public CompletableFuture<MessageRange> read(
      Subject subject, long fromId, int maxBytes, long knownHead) {
    return atOwner(subject, owner -> owner.readOwn(subject, fromId, maxBytes, knownHead));
  }

  private CompletableFuture<MessageRange> readOwn(
      Subject subject, long fromId, int maxBytes, long knownHead) {
    boolean elsewhere = others.exist();
    if (!elsewhere || replica.serves()) {
      try {
        CompletableFuture<MessageRange> here = local.readNow(subject, fromId, maxBytes);
        // Use the local result unless it ends before the highest ID known to the caller. In that
        // case the local replica may be rebuilding, so query another replica instead of waiting.
        if (!elsewhere
            || !here.isDone()
            || here.isCompletedExceptionally()
            || !here.join().isShortOf(knownHead)) {
          return here;
        }
      } catch (StoreException e) {
        requireOtherSource(subject, e);
      }
    }
    return owner(subject) == this
        ? others.ask(
            unlessMoved(subject, reads -> reads.read(subject, fromId, maxBytes, knownHead)))
        : read(subject, fromId, maxBytes, knownHead);
  }

  /** Rethrows a store failure, unless another replica or a child shard can serve the subject. */
  private void requireOtherSource(Subject subject, StoreException failure) {
    if (!others.exist() && owner(subject) == this) {
      throw failure;
    }
  }

  @Override
  public CompletableFuture<SubjectBounds> bounds(Subject subject, boolean upToDate) {
    return about(subject, reads -> reads.bounds(subject, upToDate));
  }

  @Override
  public CompletableFuture<Long> firstIdAtOrAfter(Subject subject, long timeMillis) {
    return about(subject, reads -> reads.firstIdAtOrAfter(subject, timeMillis));
  }

  @Override
  public CompletableFuture<@Nullable KnownSubject> describe(Subject subject) {
    return about(subject, reads -> reads.describe(subject));
  }

  @Override
  public CompletableFuture<List<KnownSubject>> subjects(
      String prefix, String afterName, int limit) {
    return anywhere(reads -> reads.subjects(prefix, afterName, limit));
  }

  @Override
  public CompletableFuture<SubjectSettings> readSettings(Subject subject) {
    return about(subject, reads -> reads.readSettings(subject));
  }

  @Override
  public CompletableFuture<ArchiveState> readArchiveState() {
    return anywhere(ShardQueries::readArchiveState);
  }

  @Override
  public CompletableFuture<Void> readBarrier() {
    // While the local replica is serving, it handles the caller's next read, so the barrier must be
    // local too.
    return replica.serves() ? local.readBarrier() : anywhere(ShardQueries::readBarrier);
  }

  @Override
  public CompletableFuture<RaftState> raftState() {
    return anywhere(ShardQueries::raftState);
  }

  private <T extends @Nullable Object> CompletableFuture<T> about(
      Subject subject, Function<ShardQueries, CompletableFuture<T>> query) {
    return atOwner(subject, owner -> owner.anywhere(owner.unlessMoved(subject, query)));
  }

  /**
   * Queries the shard that owns a subject. A replica that rejects the query because of a split also
   * reports the split.
   */
  private <T extends @Nullable Object> CompletableFuture<T> atOwner(
      Subject subject, Function<ReadRouter, CompletableFuture<T>> query) {
    ReadRouter owner = owner(subject);
    return query
        .apply(owner)
        .exceptionallyCompose(failure ->
            owner.owner(subject) == owner
                ? CompletableFuture.failedFuture(failure)
                : atOwner(subject, query));
  }

  /** Wraps a query so that replica failover stops once the subject has moved to another shard. */
  private <T extends @Nullable Object> Function<ShardQueries, CompletableFuture<T>> unlessMoved(
      Subject subject, Function<ShardQueries, CompletableFuture<T>> query) {
    return reads ->
        owner(subject) == this
            ? query.apply(reads)
            : CompletableFuture.failedFuture(
                new BrokerException(Reason.SHARD_INVALID, "shard " + number + " was split"));
  }

  /** Queries the local replica if it is serving, and otherwise any remote replicas. */
  private <T extends @Nullable Object> CompletableFuture<T> anywhere(
      Function<ShardQueries, CompletableFuture<T>> query) {
    if (!others.exist()) {
      return query.apply(local);
    }
    return replica.serves()
        ? query
            .apply(local)
            .exceptionallyCompose(failure ->
                BrokerException.reasonOf(failure) == Reason.REPLICA_UNAVAILABLE
                    ? others.ask(query)
                    : CompletableFuture.failedFuture(failure))
        : others.ask(query);
  }

  @Override
  public int maxBodyBytes(Subject subject) {
    if (!replica.serves()) {
      return others.exist() ? settings.get(subject).maxBodyBytes() : 0;
    }
    return reader
        .ifServed(store -> store.maxBodyBytesInMemory(subject))
        .orElse(OptionalInt.empty())
        .orElseGet(() -> settings.get(subject).maxBodyBytes());
  }

  @Override
  public boolean isStoredLocally(Subject subject, long fromId) {
    try {
      return replica.serves()
          && Math.max(fromId, reader.firstId(subject)) > reader.evictedId(subject);
    } catch (StoreException e) {
      requireOtherSource(subject, e);
      return false;
    }
  }

  @Override
  public long localHead(Subject subject) {
    try {
      return replica.serves() ? reader.head(subject) : 0;
    } catch (StoreException e) {
      if (owner(subject) == this) {
        throw e;
      }
      return owner(subject).localHead(subject);
    }
  }
}

package org.raftbroker.raft.read;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.ArchiveQuery;
import org.raftbroker.storage.DamagedMessageException;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.LostRange;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.TierReader;

/**
 * Reads a replica's evicted messages from the archive, and validates each response against the
 * evicted ranges. A message that the archive should have, but does not return, fails the read with
 * {@link Reason#MESSAGE_LOST}. May be called on any thread that is allowed to do disk reads.
 */
final class ArchiveReads {
  private final TierReader reader;
  private final DiskReads disk;
  private final ReadBarrier barrier;
  private final ReadContext context;
  private final AtomicReference<@Nullable LostRange> lastLoss = new AtomicReference<>();

  ArchiveReads(TierReader reader, DiskReads disk, ReadBarrier barrier, ReadContext context) {
    this.reader = reader;
    this.disk = disk;
    this.barrier = barrier;
    this.context = context;
  }

  /**
   * Returns the most recent loss detected by a read since the last call, or null if there is none.
   */
  @Nullable LostRange takeLoss() {
    return lastLoss.getAndSet(null);
  }

  /** Returns an evicted message, or null if no message has this ID. */
  CompletableFuture<@Nullable StoredMessage> message(Subject subject, long id) {
    ArchiveQuery query = ArchiveQuery.from(reader, subject, id, now());
    if (query.expected().isEmpty() || query.fromId() > id) {
      return completedFuture(null);
    }
    return CachedArchive.rejecting(
            archive(subject)
                .message(subject, id)
                .exceptionallyCompose(failure ->
                    withoutDamaged(query, 1, failure)
                        .<@Nullable StoredMessage>thenApply(
                            read -> read.messages().stream().findAny().orElse(null))))
        .thenCompose(found ->
            found != null || !query.expected().get(0).mustExistAt(now())
                ? completedFuture(found)
                : confirm(new LostRange(subject, id, id)).thenApply(removed -> null));
  }

  /**
   * Reads messages from the archive, starting at an evicted ID and stopping before the first lost
   * message. The returned range may contain no messages, in which case the caller continues after
   * the range.
   */
  CompletableFuture<MessageRange> read(Subject subject, long fromId, int maxBytes) {
    return cached(subject)
        .readAhead()
        .read(subject, fromId, maxBytes, bytes -> start(subject, fromId, bytes));
  }

  private ReadAheadCache.Read start(Subject subject, long fromId, int maxBytes) {
    ArchiveQuery whole = ArchiveQuery.from(reader, subject, fromId, now());
    if (whole.expected().isEmpty()) {
      return new ReadAheadCache.Read(
          completedFuture(new MessageRange(List.of(), whole.toId())), whole.toId());
    }
    ArchiveQuery.Sized sized = whole.sized(reader, maxBytes);
    ArchiveQuery query = sized.query();
    return new ReadAheadCache.Read(
        CachedArchive.rejecting(
                archive(subject)
                    .read(subject, query.fromId(), query.toId(), maxBytes, sized.size())
                    .exceptionallyCompose(failure -> withoutDamaged(query, maxBytes, failure)))
            .thenCompose(response -> check(query, response)),
        query.toId());
  }

  /**
   * Retries a failed read, stopping before the corrupt message, which is then treated as lost. This
   * requires the log to record that the message exists. Otherwise the read that starts at it fails,
   * because omitting the message would make it look expired.
   */
  private CompletableFuture<MessageRange> withoutDamaged(
      ArchiveQuery query, int maxBytes, Throwable failure) {
    if (!(failure.getCause() instanceof DamagedMessageException damaged)) {
      return CompletableFuture.failedFuture(failure);
    }
    long toId = query.requires(damaged.id(), now()) ? damaged.id() : damaged.id() - 1;
    return toId < query.fromId()
        ? CompletableFuture.failedFuture(failure)
        : archive(query.subject()).readIntact(query.subject(), query.fromId(), toId, maxBytes);
  }

  private CompletableFuture<MessageRange> check(ArchiveQuery query, MessageRange response) {
    List<LostRange> lost = query.lost(response, now());
    if (lost.isEmpty()) {
      return completedFuture(response);
    }
    LostRange first = lost.get(0);
    MessageRange before =
        new MessageRange(
            response.messages().stream().takeWhile(found -> found.id() < first.fromId()).toList(),
            first.fromId() - 1);
    return before.messages().isEmpty()
        ? confirm(first).thenApply(removed -> before)
        : completedFuture(before);
  }

  /**
   * Rechecks a suspected message loss, which may be a false alarm if this replica was lagging.
   * Succeeds if the range's first message has since been removed or skipped, and fails otherwise.
   */
  private CompletableFuture<Void> confirm(LostRange lost) {
    return barrier
        .await()
        .thenCompose(
            done -> disk.read(lost.subject(), () -> mustExist(lost.subject(), lost.fromId())))
        .thenAccept(isLost -> {
          if (isLost) {
            lastLoss.set(lost);
            throw new BrokerException(
                Reason.MESSAGE_LOST,
                "Cassandra is missing "
                    + lost
                    + ", and the nodes have no local copy; repair or restore the keyspace,"
                    + " or run \"brokerctl storage skip-lost\" to skip the lost messages");
          }
        });
  }

  private boolean mustExist(Subject subject, long id) {
    EvictedRange range = reader.evictedRange(subject, id);
    return range != null && range.mustExistAt(now()) && id >= reader.firstId(subject);
  }

  /**
   * Returns an ID before which all evicted messages were published before the given time. The ID
   * may have no message.
   */
  CompletableFuture<Long> firstIdAtOrAfter(Subject subject, long evictedId, long timeMillis) {
    return CachedArchive.rejecting(
        archive(subject).firstIdAtOrAfter(subject, reader.firstId(subject), evictedId, timeMillis));
  }

  private Archive archive(Subject subject) {
    return cached(subject).archive();
  }

  private CachedArchive cached(Subject subject) {
    CachedArchive archive = context.archive();
    if (archive == null) {
      throw new BrokerException(
          Reason.ARCHIVE_UNAVAILABLE,
          String.format(
              "messages in \"%s\" are archived, but no archive is configured on this node"
                  + " (archive.enabled)",
              subject));
    }
    return archive;
  }

  private long now() {
    return context.clockMillis().getAsLong();
  }
}

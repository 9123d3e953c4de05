package org.raftbroker.storage.cassandra;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.Archive.Durability;
import org.raftbroker.storage.Archive.Receipt;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.time.Scheduler;

/**
 * The archive in Apache Cassandra, 4.0 or newer.
 *
 * <p>Tables, in the keyspace of {@link CassandraConfig}; {@link Schema} creates them:
 *
 * <ul>
 *   <li>{@code messages}: a row for each message, and a partition for each 1,024 ids of a subject,
 *       of at most 64 MiB; {@link Buckets} has the arithmetic
 *   <li>{@code large_frames}: frames of more than 64 KiB, in parts of at most 1 MiB; a partition is
 *       one message. The row in {@code messages} says how many parts there are
 *   <li>{@code buckets} and {@code epochs}: which partitions of {@code messages} have rows
 * </ul>
 *
 * <p>Rows of messages that expire have a TTL; {@link Lifetime} says which. The time in a message's
 * frame and the reader's clock decide whether it has expired, as everywhere. So an expired message
 * may still be returned for a moment.
 */
public final class CassandraArchive implements Archive {
  private final CommitLog commitLog;
  private final Connection connection;
  private final Writes writes;
  private final Reads reads;
  private final Removals removals;

  private CassandraArchive(CassandraConfig config, Scheduler scheduler) {
    DriverFailure failures = new DriverFailure(config);
    Outage outage = new Outage(config.where(), System::nanoTime);
    IndexRows index = new IndexRows();
    this.commitLog = new CommitLog(index);
    this.connection = new Connection(config, commitLog, failures, outage, scheduler);
    Requests requests = new Requests(config, connection, failures, outage);
    this.writes = new Writes(requests, index);
    this.reads = new Reads(config, requests, new FrameSizes());
    this.removals = new Removals(requests, reads);
  }

  /**
   * Begins to connect, and returns at once. Until there is a connection, all futures fail with the
   * reason; connecting is retried until {@link #close()}.
   */
  public static CassandraArchive connect(CassandraConfig config, Scheduler scheduler) {
    CassandraArchive archive = new CassandraArchive(config, scheduler);
    archive.connection.start();
    return archive;
  }

  /**
   * Creates the tables of a feature level. Versions below this level refuse the archive afterwards.
   * Blocks; may be repeated.
   */
  public void raiseLevel(int level) {
    connection.raiseLevel(level);
  }

  @Override
  public CompletableFuture<Void> create() {
    return connection.create();
  }

  @Override
  public CompletableFuture<Receipt> write(List<StoredMessage> messages, long nowMillis) {
    // A node that failed during the write may have lost a part of it, too.
    Receipt begun = commitLog.receipt();
    return writes
        .write(messages, nowMillis)
        .thenApply(written -> new Receipt(commitLog.receipt().nanos(), begun.outages()));
  }

  @Override
  public Durability durability(Receipt receipt) {
    return commitLog.durability(receipt);
  }

  @Override
  public CompletableFuture<@Nullable StoredMessage> message(Subject subject, long id) {
    return reads.message(subject, id);
  }

  @Override
  public CompletableFuture<MessageRange> read(
      Subject subject, long fromId, long toId, int maxBytes) {
    return reads.read(subject, fromId, toId, maxBytes);
  }

  @Override
  public CompletableFuture<Long> firstIdAtOrAfter(Subject subject, long toId, long timeMillis) {
    return reads.firstIdAtOrAfter(subject, toId, timeMillis);
  }

  @Override
  public CompletableFuture<Long> remove(
      Subject subject, long fromId, long toId, long publishedByMillis) {
    return removals.remove(subject, fromId, toId, publishedByMillis);
  }

  /** Takes a few seconds at most. Requests in progress may still complete; later ones fail. */
  @Override
  public void close() {
    connection.close();
  }
}

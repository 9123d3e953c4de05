package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.cql.Row;
import java.time.Instant;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.Archive.Durability;
import org.raftbroker.storage.Archive.Receipt;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.LogPosition;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.RangeSize;
import org.raftbroker.storage.StorageCheck;
import org.raftbroker.time.Scheduler;

/**
 * The archive in Apache Cassandra, 4.0 or newer.
 *
 * <p>Tables, in the keyspace of {@link CassandraConfig}; {@link Schema} creates them:
 *
 * <ul>
 *   <li>{@code messages}: one row per message, and one partition (at most 64 MiB) per 1,024 IDs of
 *       a subject; see {@link Buckets} and {@link MessageColumns}
 *   <li>{@code large_frames}: messages of more than 64 KiB, in parts of at most 1 MiB; a partition
 *       is one message. The row in {@code messages} says how many parts there are
 *   <li>{@code buckets} and {@code epochs}: which partitions of {@code messages} have rows
 *   <li>{@code owner}: the archive ID of the cluster
 *   <li>{@code checkpoints}: the log index up to which each shard was written
 * </ul>
 *
 * <p>Rows of messages that expire have a TTL; {@link Lifetime} computes it. An expired message may
 * still be returned briefly, so readers must compare the expiration time in the frame with their
 * own clock.
 */
public final class CassandraArchive implements Archive {
  private final CassandraConfig config;
  private final Supplier<KeyspaceOwner> owner;
  private final Requests requests;
  private final CommitLog commitLog;
  private final Connection connection;
  private final IndexRows index = new IndexRows();
  private final Reads reads;
  private final Removals removals;

  private CassandraArchive(
      CassandraConfig config, Supplier<KeyspaceOwner> owner, Scheduler scheduler, long readBytes) {
    this.config = config;
    this.owner = owner;
    DriverFailure failures = new DriverFailure(config);
    Outage outage = new Outage(config.where(), System::nanoTime);
    this.commitLog = new CommitLog(index);
    SessionFactory sessions = new SessionFactory(config, commitLog);
    this.connection =
        new Connection(config, sessions::open, commitLog, failures, outage, owner, scheduler);
    this.requests = new Requests(config, connection, failures, outage, readBytes);
    this.reads = new Reads(config, requests, new FrameSizes());
    this.removals = new Removals(requests, reads);
  }

  /**
   * Starts connecting, and returns immediately. Client reads wait for the first attempt. All other
   * requests fail with the connection error while there is no connection; connecting is retried
   * until {@link #close()}.
   *
   * @param owner supplies the expected keyspace owner; called before each check of the keyspace, on
   *     any thread; must not block
   * @param readBytes the memory for responses with messages; further reads wait
   */
  public static CassandraArchive connect(
      CassandraConfig config, Supplier<KeyspaceOwner> owner, Scheduler scheduler, long readBytes) {
    CassandraArchive archive = new CassandraArchive(config, owner, scheduler, readBytes);
    archive.connection.start();
    return archive;
  }

  /**
   * Creates the tables for a feature level. Afterwards, broker versions that do not support this
   * level reject the archive. Blocks; idempotent.
   */
  public void raiseLevel(int level) {
    var _ = connection.connected(); // fails unless the keyspace belongs to this cluster
    ArchiveException.join(change(schema -> schema.raise(level)));
  }

  /** Returns whether the keyspace is connected and needs {@link #raiseLevel}. Does not block. */
  public boolean isBelow(int level) {
    return connection.isBelow(level);
  }

  /** Creates the keyspace and the tables of a new cluster. No other method creates a keyspace. */
  public CompletableFuture<Void> create() {
    return change(schema -> schema.createIfAbsent(owner.get().localCopies()));
  }

  /**
   * Records the keyspace's owner unless it already has an owner, and migrates it to a feature
   * level, which must be at least 3.
   *
   * @param isNew whether the cluster has archived nothing yet
   */
  public CompletableFuture<Void> claim(String archiveId, boolean isNew, int level) {
    return change(schema -> schema.claim(archiveId, isNew, level));
  }

  /** Fails unless the keyspace's recorded owner is the given archive ID. */
  public CompletableFuture<Void> requireOwner(String archiveId) {
    return change(schema -> schema.requireOwner(archiveId, false));
  }

  /**
   * Rechecks the keyspace without waiting for the periodic check. Used after the expected owner has
   * changed.
   */
  public CompletableFuture<Void> refresh() {
    return connection.refresh();
  }

  private CompletableFuture<Void> change(Consumer<Schema> step) {
    return connection
        .administer(schema -> {
          step.accept(schema);
          return true;
        })
        .thenCompose(done -> refresh());
  }

  /** Checks ownership, replication and privileges. Blocks. */
  public List<StorageCheck> check() {
    KeyspaceOwner expected = owner.get();
    return List.of(
        check(
            "ownership",
            schema -> {
              int version = schema.requireTables();
              schema.requireOwner(
                  expected.archiveId(), expected.claim() != KeyspaceOwner.Claim.RECORDED);
              return "keyspace " + config.keyspace() + ", version " + version;
            }),
        check(
            "replication",
            schema -> {
              String shortfall = schema.replicationShortfall(expected.localCopies());
              if (shortfall != null) {
                throw new ArchiveException(shortfall);
              }
              return "replication factor " + schema.copies() + " in " + config.localDatacenter();
            }),
        check(
            "privileges",
            schema -> {
              var _ = schema.requireTables();
              schema.requireOwner(
                  expected.archiveId(), expected.claim() != KeyspaceOwner.Claim.RECORDED);
              schema.requirePrivileges();
              return "read and write access";
            }));
  }

  private StorageCheck check(String name, Function<Schema, String> check) {
    return StorageCheck.run(
        "cassandra " + name, () -> ArchiveException.join(connection.administer(check)));
  }

  /**
   * Returns the CQL that creates the keyspace and grants the broker's user the required privileges.
   */
  public String schema(int level) {
    return new SchemaStatements(config).script(owner.get(), level);
  }

  @Override
  public @Nullable String replicationShortfall() {
    return connection.replicationShortfall();
  }

  @Override
  public CompletableFuture<Receipt> write(
      List<StoredMessage> messages, ToLongFunction<Subject> startIds, long nowMillis) {
    Writes writes = new Writes(requests, index, 0, requests.level());
    return withReceipt(() -> writes.write(messages, startIds, nowMillis));
  }

  @Override
  public CompletableFuture<Receipt> rewrite(
      List<StoredMessage> messages, ToLongFunction<Subject> startIds, long nowMillis) {
    Writes repairs = new Writes(requests, new IndexRows(), nowMillis * 1000, requests.level());
    return withReceipt(() -> repairs.write(messages, startIds, nowMillis));
  }

  private CompletableFuture<Receipt> withReceipt(Supplier<CompletableFuture<Void>> write) {
    // Capture the outage count before writing, because a Cassandra node that fails during the write
    // may lose part of the data.
    Receipt begun = commitLog.receipt();
    return write
        .get()
        .thenApply(written -> new Receipt(commitLog.receipt().nanos(), begun.outages()));
  }

  @Override
  public CompletableFuture<OptionalLong> checkpoint(int shard, Incarnation incarnation) {
    return requests
        .send("a checkpoint read", Cql.SELECT_CHECKPOINT, shard, incarnation.number())
        .thenApply(rows -> {
          Row row = rows.one();
          return row == null || row.isNull(0)
              ? OptionalLong.empty()
              : OptionalLong.of(row.getLong(0));
        });
  }

  @Override
  public CompletableFuture<Void> setCheckpoint(
      int shard, Incarnation incarnation, OptionalLong logIndex) {
    return (logIndex.isPresent()
            ? requests.send(
                "a checkpoint write",
                Cql.UPDATE_CHECKPOINT,
                logIndex.getAsLong(),
                shard,
                incarnation.number())
            : requests.send(
                "a checkpoint write", Cql.DELETE_CHECKPOINT, shard, incarnation.number()))
        .thenAccept(rows -> {});
  }

  @Override
  public CompletableFuture<Void> setPosition(LogPosition position) {
    return requests
        .send(
            "a checkpoint write",
            Cql.UPDATE_POSITION,
            position.logIndex(),
            Instant.ofEpochMilli(position.timeMillis()),
            position.skippedIds(),
            position.shard(),
            position.incarnation())
        .thenAccept(rows -> {});
  }

  @Override
  public CompletableFuture<List<LogPosition>> positions(String archiveId) {
    return connection.administer(schema -> schema.positions(archiveId));
  }

  @Override
  public Durability durability(Receipt receipt) {
    return commitLog.durability(receipt);
  }

  @Override
  public CompletableFuture<@Nullable StoredMessage> message(Subject subject, long id) {
    return connection.<@Nullable StoredMessage>afterFirstAttempt(() -> reads.message(subject, id));
  }

  @Override
  public CompletableFuture<MessageRange> read(
      Subject subject, long fromId, long toId, int maxBytes, RangeSize size) {
    return connection.afterFirstAttempt(() -> reads.read(subject, fromId, toId, maxBytes, size));
  }

  @Override
  public CompletableFuture<MessageRange> readIntact(
      Subject subject, long fromId, long toId, int maxBytes, RangeSize size) {
    return reads.readIntact(subject, fromId, toId, maxBytes, size);
  }

  @Override
  public CompletableFuture<Long> firstIdAtOrAfter(
      Subject subject, long fromId, long toId, long timeMillis) {
    return connection.afterFirstAttempt(
        () -> reads.firstIdAtOrAfter(subject, fromId, toId, timeMillis));
  }

  @Override
  public CompletableFuture<Long> remove(
      Subject subject, long fromId, long toId, boolean isLast, long writtenByMillis) {
    return removals.remove(subject, fromId, toId, isLast, writtenByMillis);
  }

  /**
   * Closes the archive within a few seconds. In-flight requests may still complete; later requests
   * fail.
   */
  @Override
  public void close() {
    connection.close();
  }
}

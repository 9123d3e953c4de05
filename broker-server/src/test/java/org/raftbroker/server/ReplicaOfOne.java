package org.raftbroker.server;

import java.nio.file.Path;
import java.time.InstantSource;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.RaftState;
import org.raftbroker.raft.ReplicaStatus;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.SubjectBounds;
import org.raftbroker.raft.apply.Applied;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.AppendBatch;
import org.raftbroker.raft.command.Command.Expire;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.ShardReader.KnownSubject;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.raftbroker.storage.rocksdb.StoreConfig;

/**
 * A shard with a single, local replica: the real store and the real apply logic, with one thread
 * instead of the Raft log. For tests of the code in front of a shard.
 */
@NullMarked
public final class ReplicaOfOne implements Shard, AutoCloseable {
  private static final long TERM = 1;

  private final int number;
  private final InstantSource clock;
  private final RocksStores stores;
  private final ExecutorService applyThread =
      Executors.newSingleThreadExecutor(task -> new Thread(task, "apply"));

  // Replaced on the apply thread; any thread may read it.
  private volatile RocksShardStore store;

  private volatile boolean inTouch = true;
  private final Set<Subject> hanging = ConcurrentHashMap.newKeySet();

  // Confined to the apply thread.
  private long logIndex;
  private @Nullable ApplyListener listener;

  public ReplicaOfOne(Path directory) {
    this(0, directory, InstantSource.system());
  }

  /**
   * Opens the shard.
   *
   * @param clock replaces the leader's clock
   */
  public ReplicaOfOne(int number, Path directory, InstantSource clock) {
    this.number = number;
    this.clock = clock;
    this.stores = new RocksStores(StoreConfig.DEFAULT, 1);
    this.store = stores.open(directory);
    this.logIndex = store.appliedIndex();
  }

  /** Makes reads of a subject wait forever, like an archive that does not respond. */
  public void hang(Subject subject) {
    hanging.add(subject);
  }

  /** Notifies {@code listener} of everything that is applied after this call. */
  public void listen(ApplyListener listener) {
    onApplyThread(() -> this.listener = listener).join();
  }

  @Override
  public int number() {
    return number;
  }

  @Override
  public CompletableFuture<Outcome> publish(List<NewMessage> messages) {
    return onApplyThread(() -> applyAndTell(new AppendBatch(messages)));
  }

  @Override
  public CompletableFuture<Long> submit(SingleCommand command) {
    return onApplyThread(() -> applyAndTell(command).id(0));
  }

  @Override
  public CompletableFuture<@Nullable KnownSubject> describe(Subject subject) {
    return onApplyThread(
        () -> {
          SubjectState state = reader().subject(subject);
          return state == null
              ? null
              : new KnownSubject(subject, state, reader().settings(subject));
        });
  }

  @Override
  public CompletableFuture<SubjectSettings> readSettings(Subject subject) {
    return CompletableFuture.completedFuture(reader().settings(subject));
  }

  @Override
  public CompletableFuture<ArchiveState> readArchiveState() {
    return CompletableFuture.completedFuture(reader().archive());
  }

  @Override
  public int maxBodyBytes(Subject subject) {
    return reader().settings(subject).maxBodyBytes();
  }

  @Override
  public CompletableFuture<List<KnownSubject>> subjects(
      String prefix, String afterName, int limit) {
    return onApplyThread(() -> reader().subjects(prefix, afterName, limit));
  }

  /** Removes expired messages, as the leader does from time to time. */
  public CompletableFuture<Outcome> expire(int maxRows) {
    return onApplyThread(() -> applyAndTell(new Expire(maxRows)));
  }

  /**
   * Behaves as if a snapshot with these messages was installed: listeners do not get the messages.
   */
  public CompletableFuture<Void> skipAhead(List<NewMessage> messages) {
    return onApplyThread(
        () -> {
          apply(new AppendBatch(messages));
          if (listener != null) {
            listener.onSkippedAhead(number);
          }
          return null;
        });
  }

  @Override
  public CompletableFuture<StoredMessage> fetch(Subject subject, long id) {
    return onApplyThread(
        () -> {
          StoredMessage message = reader().message(subject, id);
          if (message != null && !message.isExpiredAt(clock.millis())) {
            return message;
          }
          if (id > reader().head(subject)) {
            throw new BrokerException(Reason.ID_NOT_PUBLISHED, id + " is past the head");
          }
          if (id < reader().firstId(subject)) {
            throw new BrokerException(Reason.MESSAGE_REMOVED, id + " was removed");
          }
          throw reader().isReserved(subject, id)
              ? new BrokerException(Reason.ID_RESERVED, id + " was reserved")
              : new BrokerException(Reason.MESSAGE_EXPIRED, id + " expired");
        });
  }

  @Override
  public CompletableFuture<MessageRange> read(
      Subject subject, long fromId, int maxBytes, long knownHead) {
    if (hanging.contains(subject)) {
      return new CompletableFuture<>();
    }
    long keptFrom = Math.max(fromId, reader().firstId(subject));
    long head = reader().head(subject);
    List<StoredMessage> messages = reader().read(subject, keptFrom, maxBytes);
    long bytes = messages.stream().mapToLong(message -> message.frame().length).sum();
    long completeTo = bytes < maxBytes ? head : messages.get(messages.size() - 1).id();
    return CompletableFuture.completedFuture(new MessageRange(messages, completeTo));
  }

  @Override
  public CompletableFuture<SubjectBounds> bounds(Subject subject, boolean upToDate) {
    return onApplyThread(
        () -> new SubjectBounds(reader().firstId(subject), reader().head(subject)));
  }

  @Override
  public CompletableFuture<Long> firstIdAtOrAfter(Subject subject, long timeMillis) {
    return onApplyThread(() -> reader().firstIdAtOrAfter(subject, timeMillis));
  }

  @Override
  public CompletableFuture<Void> readBarrier() {
    return onApplyThread(() -> null);
  }

  @Override
  public CompletableFuture<RaftState> raftState() {
    return CompletableFuture.completedFuture(new RaftState(1, true, 0, Set.of("n1"), Set.of()));
  }

  @Override
  public boolean isStoredHere(Subject subject, long fromId) {
    return !hanging.contains(subject);
  }

  @Override
  public boolean servesHere() {
    return true;
  }

  @Override
  public boolean servesElsewhere() {
    return false;
  }

  @Override
  public @Nullable String leaderId() {
    return status().leaderId();
  }

  @Override
  public boolean isInTouch() {
    return inTouch;
  }

  /** Simulates an unreachable shard leader. */
  public void loseTouch() {
    inTouch = false;
  }

  @Override
  public long headHere(Subject subject) {
    return reader().head(subject);
  }

  public ShardReader reader() {
    return store.reader();
  }

  @Override
  public ReplicaStatus status() {
    long index = store.appliedIndex();
    return new ReplicaStatus(
        number,
        ReplicaStatus.Role.LEADER,
        "n1",
        TERM,
        index,
        index,
        -1,
        store.diskBytes(),
        store.subjects(),
        null,
        store.reader().archive(),
        false);
  }

  @Override
  public CompletableFuture<String> transferLeadership(@Nullable String toMemberId) {
    return CompletableFuture.failedFuture(
        new BrokerException(Reason.TRANSFER_FAILED, "there is only one replica"));
  }

  /** Replaces the store with an empty one, as after corruption. IDs also restart. */
  public void startEmpty(Path directory) {
    onApplyThread(
            () -> {
              store.close();
              store = stores.open(directory);
              logIndex = store.appliedIndex();
              return null;
            })
        .join();
  }

  /** Closes the store while it is in use: every later read fails. */
  public void closeStore() {
    onApplyThread(
            () -> {
              store.close();
              return null;
            })
        .join();
  }

  @Override
  public void close() {
    applyThread.shutdown();
    try {
      if (!applyThread.awaitTermination(10, TimeUnit.SECONDS)) {
        throw new IllegalStateException("the apply thread is stuck");
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(e);
    }
    store.close();
    stores.close();
  }

  private Outcome applyAndTell(Command command) {
    Applied applied = apply(command);
    List<StoredMessage> messages = applied.changes().messages();
    if (listener != null && !messages.isEmpty()) {
      listener.onApplied(number, messages);
    }
    return applied.outcomes().get(0);
  }

  private Applied apply(Command command) {
    Submission submission = new Submission(Submission.NO_ORIGIN, 0, command);
    Entry entry = new Entry(TERM, ++logIndex, clock.millis(), List.of(submission));
    Applied applied = Applier.apply(store.view(), entry);
    store.write(applied.changes());
    return applied;
  }

  private <T extends @Nullable Object> CompletableFuture<T> onApplyThread(Supplier<T> action) {
    try {
      return CompletableFuture.supplyAsync(action, applyThread);
    } catch (RejectedExecutionException e) {
      return CompletableFuture.failedFuture(
          new BrokerException(Reason.SHUTTING_DOWN, "this replica is closed"));
    }
  }
}

package org.raftbroker.raft.ratis;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Pending;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.raft.replica.ReplicaProblem;
import org.raftbroker.retention.Retention;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.BacklogRange;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.EvictedRange;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.ShardReader.AgingSubject;
import org.raftbroker.storage.ShardReader.Failure;
import org.raftbroker.storage.ShardReader.KnownSubject;
import org.raftbroker.storage.SplitState;
import org.raftbroker.storage.StoreException;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.storage.VersionedMap;
import org.raftbroker.storage.rocksdb.RocksShardStore;

/**
 * Reads a replica's current store; installing a snapshot replaces the store. A read that is
 * interrupted by the replacement is retried on the new store. A read that finds corruption takes
 * the replica out of service, because the next read could miss the corruption and return incomplete
 * results. A read of a subject that a split has moved fails, because the store's copy is stale or
 * deleted.
 */
final class GuardedReader implements ShardReader {
  private final int shard;
  private final ReplicaProblem problem;
  private final Consumer<StoreException> damaged;
  private volatile @Nullable RocksShardStore store;

  GuardedReader(int shard, ReplicaProblem problem, Consumer<StoreException> damaged) {
    this.shard = shard;
    this.problem = problem;
    this.damaged = damaged;
  }

  /** Switches reads to the given store. Null makes the replica unreadable. */
  void use(@Nullable RocksShardStore store) {
    this.store = store;
  }

  @Nullable RocksShardStore store() {
    return store;
  }

  @Override
  public @Nullable StoredMessage message(Subject subject, long id) {
    return read(subject, reader -> reader.message(subject, id));
  }

  @Override
  public @Nullable StoredMessage messageInMemory(Subject subject, long id) {
    return read(subject, reader -> reader.messageInMemory(subject, id));
  }

  @Override
  public long firstId(Subject subject) {
    return read(subject, reader -> reader.firstId(subject));
  }

  @Override
  public @Nullable SubjectState subject(Subject subject) {
    return read(subject, reader -> reader.subject(subject));
  }

  @Override
  public Changes.@Nullable ReservedRange nextReservedRange(Subject subject, long fromId) {
    return read(subject, reader -> reader.nextReservedRange(subject, fromId));
  }

  @Override
  public long firstIdAtOrAfter(Subject subject, long timeMillis) {
    return read(subject, reader -> reader.firstIdAtOrAfter(subject, timeMillis));
  }

  @Override
  public ArchiveState archive() {
    return read(ShardReader::archive);
  }

  @Override
  public int level() {
    return read(ShardReader::level);
  }

  @Override
  public List<EvictedRange> evictedRanges(Subject subject, long fromId, int limit) {
    return read(subject, reader -> reader.evictedRanges(subject, fromId, limit));
  }

  @Override
  public List<KnownSubject> archiveRemovalsDue(
      @Nullable SubjectState after, long heldBeforeMillis, int limit) {
    return read(reader -> reader.archiveRemovalsDue(after, heldBeforeMillis, limit));
  }

  @Override
  public long deadLetterBytes(String prefix) {
    return read(reader -> reader.deadLetterBytes(prefix));
  }

  @Override
  public int fanOut(Subject subject) {
    return read(reader -> reader.fanOut(subject));
  }

  @Override
  public SplitState split() {
    return read(ShardReader::split);
  }

  @Override
  public VersionedMap clusterMap() {
    return read(ShardReader::clusterMap);
  }

  @Override
  public List<BacklogRange> backlog(long afterIndex, long maxMessages, long maxBytes) {
    return read(reader -> reader.backlog(afterIndex, maxMessages, maxBytes));
  }

  @Override
  public boolean hasRemovable(long nowMillis) {
    return read(reader -> reader.hasRemovable(nowMillis));
  }

  @Override
  public OptionalInt maxBodyBytesInMemory(Subject subject) {
    return read(subject, reader -> reader.maxBodyBytesInMemory(subject));
  }

  @Override
  public SubjectSettings settings(Subject subject) {
    return read(subject, reader -> reader.settings(subject));
  }

  @Override
  public List<KnownSubject> subjects(String prefix, String afterName, int limit) {
    return read(reader -> reader.subjects(prefix, afterName, limit));
  }

  @Override
  public List<KnownSubject> removalsDue(int limit) {
    return read(reader -> reader.removalsDue(limit));
  }

  @Override
  public List<AgingSubject> aging(long afterNumber, int limit) {
    return read(reader -> reader.aging(afterNumber, limit));
  }

  @Override
  public long lastTimeMillis() {
    return read(ShardReader::lastTimeMillis);
  }

  @Override
  public List<StoredMessage> stored(Subject subject, long fromId, int maxBytes) {
    return read(subject, reader -> reader.stored(subject, fromId, maxBytes));
  }

  @Override
  public @Nullable Group group(String name) {
    return read(reader -> reader.group(name));
  }

  @Override
  public List<Group> groups(String afterName, int limit) {
    return read(reader -> reader.groups(afterName, limit));
  }

  @Override
  public Retention retention() {
    return read(ShardReader::retention);
  }

  @Override
  public List<Group> groupsOf(Subject subject) {
    return read(subject, reader -> reader.groupsOf(subject));
  }

  @Override
  public List<Group> searchingGroups() {
    return read(ShardReader::searchingGroups);
  }

  @Override
  public @Nullable Pending pending(Group group, Subject subject) {
    return read(subject, reader -> reader.pending(group, subject));
  }

  @Override
  public List<Pending> pending(Pending from, int limit) {
    return read(reader -> reader.pending(from, limit));
  }

  @Override
  public Map<Long, Long> workers(Group group) {
    return read(reader -> reader.workers(group));
  }

  @Override
  public @Nullable StoredMessage resent(Group group, Subject subject, long fromId, long toId) {
    return read(subject, reader -> reader.resent(group, subject, fromId, toId));
  }

  @Override
  public List<Failure> failures(Group group, String afterSubject, long afterId, int limit) {
    return read(reader -> reader.failures(group, afterSubject, afterId, limit));
  }

  @Override
  public Cursor cursor(Group group, Subject subject) {
    return read(subject, reader -> reader.cursor(group, subject));
  }

  @Override
  public String lastFailure(Group group, Subject subject, long id) {
    return read(subject, reader -> reader.lastFailure(group, subject, id));
  }

  @Override
  public @Nullable LogDeadLetter deadLetter(Group group, Subject subject, long id) {
    return read(subject, reader -> reader.deadLetter(group, subject, id));
  }

  @Override
  public List<LogDeadLetter> deadLetters(
      Group group, String afterSubject, long afterId, int limit) {
    return read(reader -> reader.deadLetters(group, afterSubject, afterId, limit));
  }

  @Override
  public JournalPosition journalEnd() {
    return read(ShardReader::journalEnd);
  }

  @Override
  public @Nullable JournalPage journal(
      JournalPosition from, Predicate<Subject> wanted, int maxRuns) {
    return read(reader -> reader.journal(from, wanted, maxRuns));
  }

  Extent extent() {
    Extent extent =
        readIfServed(
            current ->
                new Extent(
                    current.diskBytes(),
                    current.subjects(),
                    current.reader().archive(),
                    current.reader().split().isPruning()));
    return extent == null ? Extent.NOTHING : extent;
  }

  /** The size of the current store. */
  record Extent(long diskBytes, long subjects, ArchiveState archive, boolean isPruning) {
    static final Extent NOTHING = new Extent(0, 0, ArchiveState.NONE, false);
  }

  private <T extends @Nullable Object> T read(Subject subject, Function<ShardReader, T> action) {
    return read(
        reader -> {
          T response = action.apply(reader);
          // Check the hash range after the read, because a split may be applied during the read.
          if (!reader.split().range().contains(subject)) {
            throw new StoreException("a split has moved \"" + subject + "\" out of shard " + shard);
          }
          return response;
        });
  }

  private <T extends @Nullable Object> T read(Function<ShardReader, T> action) {
    // Wrap the result in a list to distinguish a null result from a replica that is not serving.
    List<T> response =
        readIfServed(current -> Collections.singletonList(action.apply(current.reader())));
    if (response == null) {
      String why = problem.text();
      throw new StoreException(
          "shard " + shard + " is not served by this node" + (why == null ? " yet" : ": " + why));
    }
    return response.get(0);
  }

  private <T> @Nullable T readIfServed(Function<RocksShardStore, T> action) {
    while (true) {
      RocksShardStore current = store;
      if (current == null || problem.text() != null) {
        return null;
      }
      try {
        return action.apply(current);
      } catch (StoreException e) {
        if (current == store) {
          if (e.isDamage()) {
            damaged.accept(e);
          }
          throw e;
        }
      }
    }
  }
}

package org.raftbroker.raft;

import com.google.protobuf.ByteString;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.function.Function;
import java.util.function.IntConsumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.message.Tenants;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.LostRange;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.StoreException;
import org.raftbroker.time.Scheduler;

/**
 * A shard, whether or not this node has a replica of it. Publishes go through group commit. Reads
 * go to this node's replica while it is serving, otherwise to other nodes; this is decided per
 * read, so replicas can be added and removed at any time.
 */
public final class ReplicatedShard implements Shard {
  /**
   * The placeholder state until a remote replica reports the archive state. It rejects no writes,
   * leaving that decision to the leader.
   */
  private static final ArchiveState UNKNOWN = new ArchiveState(Incarnation.NONE, true);

  /**
   * Maximum number of subjects in the settings cache, which is used when the settings are not in a
   * local replica's memory.
   */
  private static final int MAX_SETTINGS = 10_000;

  /**
   * The probe interval while clients are publishing. It bounds how long a node takes to learn that
   * the disks are full or have space again.
   */
  private static final long BUSY_PROBE_MILLIS = 100;

  private static final long IDLE_PROBE_MILLIS = 900;

  private final int number;
  private final Context shared;
  private final ReplicatedLog log;
  private final LeaderSearch leaders;
  private final ShardReader reader;
  private final Replica replica;
  private final GroupCommit groupCommit;
  private final EntryQueue entries;
  private final ApplyCost cost;
  private final LocalReplica local;
  private final OtherReplicas others;
  private final RefreshingCache<Subject, SubjectSettings> settings;
  private final RefreshingCache<Integer, ArchiveState> archiveState;
  private final @Nullable SharedArchive archive;

  // The child shards from splits that this node has observed, with their hash ranges at the time of
  // the split.
  private final List<Child> children = new CopyOnWriteArrayList<>();
  private volatile HashRange range;
  private volatile @Nullable BrokerException fence;
  private volatile Supplier<Tenants> tenants = () -> Tenants.NONE;

  private record Child(HashRange range, ReplicatedShard shard) {}

  /** The replica operations that depend on the Raft implementation. */
  public interface Replica {
    /**
     * Returns whether the replica can currently serve reads. Must not block, because it is called
     * on the publish and read paths.
     */
    boolean serves();

    ReplicaStatus status();

    /** Returns why the replica cannot keep up although its data is intact, or null otherwise. */
    @Nullable String impairment();

    /**
     * Returns the error for publishes if the shard's disks are full, or null if they have space. A
     * follower considers only its own disk.
     */
    @Nullable BrokerException diskFull();

    /** Returns whether half of the local disk's reserved space has been consumed. */
    boolean isNearlyFull();

    CompletableFuture<String> transferLeadership(@Nullable String toMemberId);
  }

  /**
   * Dependencies shared by all shards of a node.
   *
   * @param timer the scheduler for tasks that never block
   * @param leaderlessTimeoutMillis the time without a known leader after which publishes are
   *     rejected; longer than an election takes
   * @param archive the shared archive, or null if archiving is disabled
   */
  public record Context(
      String selfId,
      GroupCommitConfig groupCommit,
      Peers peers,
      CommitObserver observer,
      Scheduler timer,
      Executor diskReads,
      LongSupplier clockMillis,
      long leaderlessTimeoutMillis,
      @Nullable SharedArchive archive,
      ReplicaDirectory directory) {
    /** Returns how long work may stall before it is considered failed. */
    public long stallMillis() {
      return leaderlessTimeoutMillis * 4 / 5;
    }
  }

  public ReplicatedShard(
      int number, ReplicatedLog log, ShardReader reader, Replica replica, Context shared) {
    this.number = number;
    this.shared = shared;
    this.log = log;
    this.reader = reader;
    this.replica = replica;
    this.archive = shared.archive;
    this.leaders = new LeaderSearch(number, log, replica::serves, shared, shared.timer::nanoTime);
    this.range = new HashRange(number, number + 1);
    this.cost =
        new ApplyCost(
            this::fanOut, () -> range().modulus(), () -> hasLevel(FeatureLevel.ISOLATION));
    this.entries = new EntryQueue(number, log, shared, cost);
    this.groupCommit = new GroupCommit(number, shared, leaders, entries, cost, this::tenants);
    this.local = new LocalReplica(number, log, reader, shared, this::tenants);
    this.others = new OtherReplicas(number, shared);
    this.settings =
        new RefreshingCache<>(
            shared.timer, MAX_SETTINGS, SubjectSettings.DEFAULT, this::readSettings);
    this.archiveState =
        new RefreshingCache<>(
            shared.timer, 1, UNKNOWN, shard -> others.ask(ShardQueries::readArchiveState));
  }

  @Override
  public int number() {
    return number;
  }

  /**
   * Returns the shard's hash range, based on the splits known to this node. The local replica may
   * not have applied them yet.
   */
  public HashRange range() {
    return range;
  }

  /**
   * Sets the hash range before first use. {@code onMoved} is notified when a higher shard count is
   * discovered.
   */
  void begin(HashRange first, IntConsumer onMoved) {
    range = first;
    groupCommit.begin(first, onMoved);
  }

  /**
   * Sets the tenant supplier, which is created after the shards because shard 0 stores the tenants.
   */
  public void useTenants(Supplier<Tenants> source) {
    tenants = source;
  }

  @Override
  public Tenants tenants() {
    return tenants.get();
  }

  @Override
  public void requireLevel(int level) {
    BrokerException tooNew = shared.directory.rejection(level);
    if (tooNew != null) {
      throw tooNew;
    }
  }

  /** Returns whether commands of a feature level may be written. */
  public boolean hasLevel(int level) {
    return shared.directory.rejection(level) == null;
  }

  /**
   * Returns the length of the longest prefix of a non-empty subject list that fits within one
   * command's apply cost budget.
   */
  public int subjectsPerEntry(List<Subject> subjects) {
    return Math.max(1, cost.meter().add(subjects, cost.budget()));
  }

  private int fanOut(Subject subject) {
    try {
      return replica.serves() || log.leads() ? reader.fanOut(subject) : 0;
    } catch (StoreException e) {
      return 0; // replica just stopped serving; the next leader checks the cost
    }
  }

  /**
   * Transfers half of the subjects to the child shard. The transfer takes effect after the
   * in-flight requests for those subjects have completed.
   */
  void splitInto(ReplicatedShard child) {
    groupCommit.splitInto(child.groupCommit);
    children.add(new Child(range.child(), child));
    range = range.kept();
  }

  /** Returns the shard that currently owns a subject. */
  private ReplicatedShard owner(Subject subject) {
    for (Child child : children) {
      if (child.range.contains(subject)) {
        return child.shard.owner(subject);
      }
    }
    return this;
  }

  @Override
  public CompletableFuture<Outcome> publish(
      List<NewMessage> messages, @Nullable PublishFence fence) {
    BrokerException rejection = rejection();
    return rejection == null
        ? groupCommit.publish(messages, fence)
        : CompletableFuture.failedFuture(rejection);
  }

  @Override
  public CompletableFuture<Long> submit(SingleCommand command) {
    BrokerException tooNew = shared.directory.rejection(command.minLevel());
    if (tooNew != null) {
      return CompletableFuture.failedFuture(tooNew);
    }
    BrokerException rejection =
        command.proto().hasReserveIds()
            ? rejection()
            : command.proto().hasReplaceClusterMap() ? null : notOpen();
    return rejection == null
        ? groupCommit.submit(command).thenApply(outcome -> outcome.id(0))
        : CompletableFuture.failedFuture(rejection);
  }

  /** Returns an error if the shard cannot assign IDs now, or null otherwise. */
  private @Nullable BrokerException rejection() {
    BrokerException fenced = fence;
    BrokerException rejection = fenced == null ? notOpen() : fenced;
    if (rejection == null && archive != null) {
      rejection = archive.full(range, appliedState());
    }
    if (rejection == null && !leaders.leads()) {
      leaders.probe(BUSY_PROBE_MILLIS);
    }
    return rejection == null ? publishError() : rejection;
  }

  /**
   * Makes this node reject its clients' publishes with the given error. If it leads, other nodes
   * retry theirs. Passing null lifts the fence.
   */
  public void fence(@Nullable BrokerException error) {
    fence = error;
  }

  /**
   * Returns the error with which the leader rejects publishes when disks are full, or null if it
   * accepts publishes.
   */
  public @Nullable BrokerException publishError() {
    return leaders.leads() || leaders.leaderHint() == null
        ? replica.diskFull()
        : leaders.contact.rejection();
  }

  /**
   * Returns whether the local disk is so full that its remaining reserved space must be saved for a
   * purge.
   */
  public boolean isNearlyFull() {
    return replica.isNearlyFull();
  }

  /**
   * Probes whether the leader would accept a publish from this node. Must be called periodically.
   */
  public void probeLeader() {
    leaders.probe(IDLE_PROBE_MILLIS);
  }

  /** Returns whether requests should keep waiting for a leader to be elected, rather than fail. */
  public boolean toleratesElection() {
    return replica.serves() && log.leaderlessMillis() <= shared.leaderlessTimeoutMillis();
  }

  /** Returns whether this node has no contact with a shard leader. Does not access the disk. */
  public boolean isLeaderless() {
    return log.leaderId() == null
        && (replica.serves() || leaders.knownLeader() == null || !reachesLeader());
  }

  /**
   * Returns whether the leader responds to this node's probes within {@link Context#stallMillis}.
   */
  public boolean reachesLeader() {
    return leaders.leads() || leaders.silentMillis() < shared.stallMillis();
  }

  /**
   * Returns why clients should prefer another node even though the replica is in service and a
   * leader may be known, or null if there is no such reason. Does not access the disk.
   */
  public @Nullable String impairment() {
    String own = replica.impairment();
    return own != null || reachesLeader() || leaders.leaderHint() == null
        ? own
        : "has a leader that is not responding to this node on its gRPC port";
  }

  /** Writes a no-op entry. */
  public CompletableFuture<Long> writeEmptyEntry() {
    long noVersion = -1;
    return submit(Command.replaceClusterMap(noVersion, ByteString.EMPTY));
  }

  /**
   * Returns an error if the shard is not yet open for writes, or null otherwise. A shard is opened
   * by the log entry that initializes its archive. Checking the local replica's applied state is
   * sufficient, because any later submission follows that entry in the log. Without a serving
   * replica, the check uses the state last reported by a remote replica, and the leader has the
   * final say.
   */
  private @Nullable BrokerException notOpen() {
    return archive == null || leaders.problem() != null || isPastOpening()
        ? null
        : archive.notOpen(number, appliedState());
  }

  /**
   * Returns whether writes no longer have to wait for archive initialization. A shard initializes
   * its archive before its feature level is raised. A shard at level 3 therefore either has an
   * initialized archive, or was already running before archiving was enabled.
   */
  private boolean isPastOpening() {
    try {
      return replica.serves()
          ? reader.level() >= FeatureLevel.ISOLATION
          : others.exist() && hasLevel(FeatureLevel.ISOLATION);
    } catch (StoreException e) {
      return false; // the replica just stopped serving
    }
  }

  /** Returns whether the local replica is rejecting writes until its archive is initialized. */
  public boolean awaitsArchiveInitialization() {
    return archive != null && !state().open() && !isPastOpening();
  }

  /**
   * Returns the most recent loss detected by a read since the last call, or null if there is none.
   */
  public @Nullable LostRange takeLoss() {
    return local.archive.takeLoss();
  }

  /** Returns whether an upgrade to the given feature level has started but not yet finished. */
  public boolean isRaisingTo(int level) {
    BrokerException rejection = shared.directory.rejection(level);
    return rejection != null && rejection.reason() != Reason.LEVEL_TOO_LOW;
  }

  private ArchiveState appliedState() {
    return replica.serves() || !others.exist() ? state() : archiveState.get(number);
  }

  private ArchiveState state() {
    try {
      return reader.archive();
    } catch (StoreException e) {
      return ArchiveState.NONE; // not started yet
    }
  }

  /**
   * Appends submissions received through {@link Peers#forward}. Fails if this node is not the
   * leader.
   */
  public CompletableFuture<List<Outcome>> submit(List<Submission> submissions) {
    if (!leaders.leads()) {
      return CompletableFuture.failedFuture(notLeading());
    }
    BrokerException error = submissions.isEmpty() ? replica.diskFull() : null;
    if (error != null) {
      return CompletableFuture.failedFuture(error);
    }
    if ((awaitsArchiveInitialization() && !areClusterMapChanges(submissions))
        || (fence != null && submissions.stream().anyMatch(ReplicatedShard::assignsIds))) {
      return CompletableFuture.failedFuture(
          new IllegalStateException("shard " + number + " is not assigning IDs yet"));
    }
    List<CompletableFuture<Outcome>> outcomes = submissions.stream().map(entries::add).toList();
    return CompletableFuture.allOf(outcomes.toArray(CompletableFuture[]::new))
        .thenApply(done -> outcomes.stream().map(CompletableFuture::join).toList())
        .exceptionallyCompose(
            failure -> CompletableFuture.failedFuture(leaders.leads() ? failure : notLeading()));
  }

  private static boolean assignsIds(Submission submission) {
    return submission.command() instanceof Command.AppendBatch
        || (submission.command() instanceof SingleCommand one && one.proto().hasReserveIds());
  }

  private RuntimeException notLeading() {
    // Without a local replica, the leader hint may be stale. Return it anyway, because the caller
    // may have no hint at all.
    String leader = leaders.leaderHint();
    return leader == null || leader.equals(shared.selfId)
        ? new IllegalStateException("this node is not the leader of shard " + number)
        : new NotLeaderException(number, leader);
  }

  /**
   * Returns whether all submissions change the cluster map, which must be writable before the
   * shard's archive is initialized.
   */
  private static boolean areClusterMapChanges(List<Submission> submissions) {
    return submissions.stream()
        .allMatch(
            s -> s.command() instanceof SingleCommand one && one.proto().hasReplaceClusterMap());
  }

  /**
   * Proposes a command without deduplication, so the command may be applied twice. Fails if this
   * node is not the leader.
   */
  public CompletableFuture<Outcome> propose(Command command) {
    BrokerException tooNew = shared.directory.rejection(command.minLevel());
    return tooNew != null
        ? CompletableFuture.failedFuture(tooNew)
        : entries.add(new Submission(Submission.NO_ORIGIN, 0, command));
  }

  /** Returns whether this node's replica is the leader and accepts entries. */
  public boolean leads() {
    return leaders.leads();
  }

  /** Returns the Raft term in which this node's replica leads, or empty if it is not the leader. */
  public OptionalLong leadingTerm() {
    RaftState state = leads() ? local.raftState().exceptionally(stopped -> null).join() : null;
    return state != null && state.leads() ? OptionalLong.of(state.term()) : OptionalLong.empty();
  }

  @Override
  public CompletableFuture<StoredMessage> fetch(Subject subject, long id) {
    return about(subject, reads -> reads.fetch(subject, id));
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
        if (!elsewhere && owner(subject) == this) {
          throw e;
        }
      }
    }
    return owner(subject) == this
        ? others.ask(
            unlessMoved(subject, reads -> reads.read(subject, fromId, maxBytes, knownHead)))
        : read(subject, fromId, maxBytes, knownHead);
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
      Subject subject, Function<ReplicatedShard, CompletableFuture<T>> query) {
    ReplicatedShard owner = owner(subject);
    return query
        .apply(owner)
        .exceptionallyCompose(
            failure ->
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
            .exceptionallyCompose(
                failure ->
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
    try {
      return reader
          .maxBodyBytesInMemory(subject)
          .orElseGet(() -> settings.get(subject).maxBodyBytes());
    } catch (StoreException e) {
      return 0; // the replica just stopped serving
    }
  }

  @Override
  public boolean servesLocally() {
    return replica.serves();
  }

  @Override
  public boolean servesRemotely() {
    return others.exist();
  }

  @Override
  public boolean isStoredLocally(Subject subject, long fromId) {
    try {
      return replica.serves()
          && Math.max(fromId, reader.firstId(subject)) > reader.evictedId(subject);
    } catch (StoreException e) {
      return false; // the replica just stopped serving
    }
  }

  @Override
  public @Nullable String leaderId() {
    return leaders.leaderHint();
  }

  @Override
  public void verifyLeader(String memberId) {
    if (!replica.serves()) {
      var unused = leaders.forward(memberId, List.of());
    }
  }

  @Override
  public boolean hasLeaderContact() {
    return replica.serves() && log.leaderId() != null;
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

  /** Returns a view of the local replica only, for serving peer requests. */
  public ShardQueries local() {
    return local;
  }

  /**
   * Like {@link ShardQueries#read}, but reads only the local replica, on the calling thread. The
   * future is already complete unless the messages must be read from the archive.
   *
   * @throws StoreException if the replica cannot be read
   */
  public CompletableFuture<MessageRange> readLocal(Subject subject, long fromId, int maxBytes) {
    return local.readNow(subject, fromId, maxBytes);
  }

  /**
   * Finds the first ID at or after a time in the local replica's applied state; works like {@link
   * #readLocal}.
   */
  public CompletableFuture<Long> localFirstId(Subject subject, long timeMillis) {
    return timeMillis == 0
        ? CompletableFuture.completedFuture(1L)
        : local.firstIdNow(subject, timeMillis);
  }

  /** Returns a reader for the local replica's applied state. */
  public ShardReader reader() {
    return reader;
  }

  @Override
  public ReplicaStatus status() {
    ReplicaStatus status = replica.status();
    return status.isAbsent() ? ReplicaStatus.absent(number, leaders.knownLeader()) : status;
  }

  @Override
  public CompletableFuture<String> transferLeadership(@Nullable String toMemberId) {
    if (!replica.status().isAbsent()) {
      return replica.transferLeadership(toMemberId);
    }
    String leader = leaders.knownLeader();
    return CompletableFuture.failedFuture(
        new BrokerException(
            Reason.TRANSFER_FAILED,
            String.format(
                "this node has no replica of shard %s; send the request to %s",
                number, leader == null ? "a member that hosts a replica" : leader)));
  }

  /**
   * Stops accepting publishes. The future completes when all in-flight publishes have completed.
   */
  public CompletableFuture<Void> close() {
    return groupCommit.close();
  }
}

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
import org.raftbroker.raft.command.Command.ReplaceClusterMap;
import org.raftbroker.raft.command.Command.ReserveIds;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Incarnation;
import org.raftbroker.storage.LostRange;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.ShardReader.KnownSubject;
import org.raftbroker.storage.StoreException;
import org.raftbroker.time.Scheduler;

/**
 * A shard, whether or not this node has a replica of it. Publishes go through group commit. Reads
 * go to this node's replica while it serves, otherwise to other nodes; this is decided for each
 * read, so replicas may come and go.
 */
public final class ReplicatedShard implements Shard {
  /** Refuses nothing until another replica has reported its state; the leader does. */
  private static final ArchiveState UNKNOWN = new ArchiveState(Incarnation.NONE, true);

  /** Most subjects whose settings are remembered if no replica on this node has them in memory. */
  private static final int MAX_SETTINGS = 10_000;

  /** While clients publish, a node learns this soon that the disks are full, or have room. */
  private static final long BUSY_PROBE_MILLIS = 100;

  private static final long IDLE_PROBE_MILLIS = 900;

  private final int number;
  private final Shared shared;
  private final ReplicatedLog log;
  private final LeaderSearch leaders;
  private final ShardReader reader;
  private final Replica replica;
  private final GroupCommit groupCommit;
  private final EntryQueue entries;
  private final ApplyCost cost;
  private final LocalReplica local;
  private final OtherReplicas others;
  private final RecentAnswers<Subject, SubjectSettings> settings;
  private final RecentAnswers<Integer, ArchiveState> archiveState;
  private final @Nullable SharedArchive archive;

  // The shards that this node has seen it split into, and their subjects at that time.
  private final List<Child> children = new CopyOnWriteArrayList<>();
  private volatile HashRange range;
  private volatile @Nullable BrokerException fence;
  private volatile Supplier<Tenants> tenants = () -> Tenants.NONE;

  private record Child(HashRange range, ReplicatedShard shard) {}

  /** The parts of a replica that only its Raft implementation knows. */
  public interface Replica {
    /** Returns whether the replica may be read now. Never blocks: publishes and reads call it. */
    boolean serves();

    ReplicaStatus status();

    /** Returns why the replica cannot keep up although its data is intact; else null. */
    @Nullable String impairment();

    /**
     * Returns the refusal for publishes that the disks of the shard call for; null if they have
     * room. A replica that does not lead knows only its own disk.
     */
    @Nullable BrokerException diskFull();

    /** Returns whether half of the reserve of this node's disk is used. */
    boolean isNearlyFull();

    CompletableFuture<String> transferLeadership(@Nullable String toMemberId);

    /**
     * Returns the most unacknowledged bytes that this node's disk allows for one of so many shards.
     */
    default long maxPendingBytes(int shards) {
      return Long.MAX_VALUE;
    }
  }

  /**
   * What a node's shards share.
   *
   * @param timer for tasks that never block
   * @param leaderlessPatienceMillis refuses publishes after this long without a known leader;
   *     longer than an election takes
   * @param archive null if messages stay in the store
   */
  public record Shared(
      String selfId,
      GroupCommitConfig groupCommit,
      Peers peers,
      CommitObserver observer,
      Scheduler timer,
      Executor diskReads,
      LongSupplier clockMillis,
      long leaderlessPatienceMillis,
      @Nullable SharedArchive archive,
      ReplicaDirectory directory) {
    /** Returns how long work may make no progress before that counts as a failure. */
    public long stallMillis() {
      return leaderlessPatienceMillis * 4 / 5;
    }
  }

  public ReplicatedShard(
      int number, ReplicatedLog log, ShardReader reader, Replica replica, Shared shared) {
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
    this.groupCommit =
        new GroupCommit(
            number, shared, leaders, entries, cost, this::tenants, replica::maxPendingBytes);
    this.local = new LocalReplica(number, log, reader, shared, this::tenants);
    this.others = new OtherReplicas(number, shared);
    this.settings =
        new RecentAnswers<>(
            shared.timer, MAX_SETTINGS, SubjectSettings.DEFAULT, this::readSettings);
    this.archiveState =
        new RecentAnswers<>(
            shared.timer, 1, UNKNOWN, shard -> others.ask(ShardQueries::readArchiveState));
  }

  @Override
  public int number() {
    return number;
  }

  /** Returns its subjects, as far as this node knows of splits. Its replica may be behind. */
  public HashRange range() {
    return range;
  }

  /**
   * Sets its subjects before the first use; {@code onMoved} is told of a higher count of shards.
   */
  void begin(HashRange first, IntConsumer onMoved) {
    range = first;
    groupCommit.begin(first, onMoved);
  }

  /** Sets the source of the tenants. It is created after the shards, because shard 0 stores it. */
  public void useTenants(Supplier<Tenants> source) {
    tenants = source;
  }

  @Override
  public Tenants tenants() {
    return tenants.get();
  }

  /** Returns whether commands of a feature level may be written. */
  public boolean hasLevel(int level) {
    return shared.directory.refusal(level) == null;
  }

  /** Returns how many subjects from the front of a non-empty list one command may change. */
  public int subjectsPerEntry(List<Subject> subjects) {
    return Math.max(1, cost.meter().add(subjects, cost.budget()));
  }

  private int fanOut(Subject subject) {
    try {
      return replica.serves() || log.leads() ? reader.fanOut(subject) : 0;
    } catch (StoreException e) {
      return 0; // it has just stopped serving, so the next leader checks the cost
    }
  }

  /** Passes half of its subjects on, once what was sent for them has been answered. */
  void splitInto(ReplicatedShard child) {
    groupCommit.splitInto(child.groupCommit);
    children.add(new Child(range.child(), child));
    range = range.kept();
  }

  /** Returns the shard that has a subject now. */
  private ReplicatedShard owner(Subject subject) {
    for (Child child : children) {
      if (child.range.contains(subject)) {
        return child.shard.owner(subject);
      }
    }
    return this;
  }

  @Override
  public CompletableFuture<Outcome> publish(List<NewMessage> messages) {
    BrokerException refusal = refusal();
    return refusal == null
        ? groupCommit.publish(messages)
        : CompletableFuture.failedFuture(refusal);
  }

  @Override
  public CompletableFuture<Long> submit(SingleCommand command) {
    BrokerException tooNew = shared.directory.refusal(command.minLevel());
    if (tooNew != null) {
      return CompletableFuture.failedFuture(tooNew);
    }
    BrokerException refusal =
        command instanceof ReserveIds
            ? refusal()
            : command instanceof ReplaceClusterMap ? null : notOpen();
    return refusal == null
        ? groupCommit.submit(command).thenApply(outcome -> outcome.id(0))
        : CompletableFuture.failedFuture(refusal);
  }

  /** Returns why no ids are given out now; null if they are. */
  private @Nullable BrokerException refusal() {
    BrokerException refusal = notOpen();
    if (refusal == null && archive != null) {
      refusal = archive.full(range, appliedState());
    }
    if (refusal == null && !leaders.leads()) {
      leaders.probe(BUSY_PROBE_MILLIS);
    }
    return refusal == null ? publishError() : refusal;
  }

  /** Rejects publishes while this node leads the shard; null accepts them again. */
  public void fence(@Nullable BrokerException error) {
    fence = error;
  }

  /** Returns why the leader rejects publishes, because of full disks or a fence; else null. */
  public @Nullable BrokerException publishError() {
    return leaders.leads() || leaders.leaderHint() == null
        ? ownPublishError()
        : leaders.contact.refusal();
  }

  private @Nullable BrokerException ownPublishError() {
    BrokerException fenced = fence;
    return fenced == null ? replica.diskFull() : fenced;
  }

  /** Returns whether this node's disk needs the rest of its reserve for a purge. */
  public boolean isNearlyFull() {
    return replica.isNearlyFull();
  }

  /** Asks the leader whether it would accept a publish of this node. Call it regularly. */
  public void probeLeader() {
    leaders.probe(IDLE_PROBE_MILLIS);
  }

  /** Returns whether requests still wait for the shard's election, instead of failing. */
  public boolean toleratesElection() {
    return replica.serves() && log.leaderlessMillis() <= shared.leaderlessPatienceMillis();
  }

  /** Returns whether this node is in contact with no leader of the shard. Touches no disk. */
  public boolean isLeaderless() {
    return log.leaderId() == null
        && (replica.serves() || leaders.knownLeader() == null || !reachesLeader());
  }

  /** Returns whether the leader answers this node's probes within {@link Shared#stallMillis}. */
  public boolean reachesLeader() {
    return leaders.leads() || leaders.silentMillis() < shared.stallMillis();
  }

  /**
   * Returns why clients are better served by another node, although the replica is in service and a
   * leader may be known; else null. Touches no disk.
   */
  public @Nullable String impairment() {
    String own = replica.impairment();
    return own != null || reachesLeader() || leaders.leaderHint() == null
        ? own
        : "has a leader that does not answer this node on its gRPC port";
  }

  /** Writes an entry that changes nothing. */
  public CompletableFuture<Long> writeEmptyEntry() {
    long noVersion = -1;
    return submit(new ReplaceClusterMap(noVersion, ByteString.EMPTY));
  }

  /**
   * Returns why nothing may be changed yet; null if changes are allowed. The state that this
   * replica has applied decides: a log entry opens the shard, so what is submitted after that also
   * follows it in the log. Without a replica that serves, the last state that another replica
   * reported decides, and then the leader.
   */
  private @Nullable BrokerException notOpen() {
    return archive == null || leaders.problem() != null || isPastOpening()
        ? null
        : archive.notOpen(number, appliedState());
  }

  /**
   * Returns whether the shard needs no opening. With an archive, a shard opens before its level
   * rises. So one at level 3 is either open, or has run without an archive that is being enabled.
   */
  private boolean isPastOpening() {
    try {
      return replica.serves()
          ? reader.level() >= FeatureLevel.ISOLATION
          : others.exist() && hasLevel(FeatureLevel.ISOLATION);
    } catch (StoreException e) {
      return false; // it has just stopped serving
    }
  }

  /** Returns whether this node's replica accepts no changes until its archive is open. */
  public boolean awaitsOpening() {
    return archive != null && !state().open() && !isPastOpening();
  }

  /** Returns the newest loss that a read has found since the last call; null if there is none. */
  public @Nullable LostRange takeLoss() {
    return local.archive.takeLoss();
  }

  /** Returns whether the cluster is being raised to a feature level that it has not reached yet. */
  public boolean isRaisingTo(int level) {
    BrokerException refusal = shared.directory.refusal(level);
    return refusal != null && refusal.reason() != Reason.LEVEL_TOO_LOW;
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

  /** Appends what another node sent with {@link Peers#forward}; fails if this one does not lead. */
  public CompletableFuture<List<Outcome>> submit(List<Submission> submissions) {
    if (!leaders.leads()) {
      return CompletableFuture.failedFuture(notLeading());
    }
    BrokerException error = submissions.isEmpty() ? ownPublishError() : null;
    if (error != null) {
      return CompletableFuture.failedFuture(error);
    }
    if (awaitsOpening() && !areOfTheClusterMap(submissions)) {
      return CompletableFuture.failedFuture(
          new IllegalStateException("shard " + number + " does not give out ids yet"));
    }
    List<CompletableFuture<Outcome>> outcomes = submissions.stream().map(entries::add).toList();
    return CompletableFuture.allOf(outcomes.toArray(CompletableFuture[]::new))
        .thenApply(done -> outcomes.stream().map(CompletableFuture::join).toList())
        .exceptionallyCompose(
            failure -> CompletableFuture.failedFuture(leaders.leads() ? failure : notLeading()));
  }

  private RuntimeException notLeading() {
    // Without a replica, this is the last leader that it heard of; the asking node may know none.
    String leader = leaders.leaderHint();
    return leader == null || leader.equals(shared.selfId)
        ? new IllegalStateException("shard " + number + " is not led by this node")
        : new NotLeaderException(number, leader);
  }

  /** Returns whether all change the cluster map, which must be writable before a shard is open. */
  private static boolean areOfTheClusterMap(List<Submission> submissions) {
    return submissions.stream().allMatch(s -> s.command() instanceof ReplaceClusterMap);
  }

  /** Proposes a command that may be applied twice; fails if this node does not lead. */
  public CompletableFuture<Outcome> propose(Command command) {
    BrokerException tooNew = shared.directory.refusal(command.minLevel());
    return tooNew != null
        ? CompletableFuture.failedFuture(tooNew)
        : entries.add(new Submission(Submission.NO_ORIGIN, 0, command));
  }

  /** Returns whether this node's replica leads and accepts entries. */
  public boolean leads() {
    return leaders.leads();
  }

  /** Returns the Raft term in which this node's replica leads; empty if it does not lead. */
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
        // If the caller knows of a higher id, this replica may be being rebuilt: do not wait.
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
    // While this node's replica serves, the caller's next read goes there, so no other will do.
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

  /** Asks a subject's shard. A replica that refuses because of a split also reports that split. */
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

  /** Returns a query that ends the search for a replica once its subject has left this shard. */
  private <T extends @Nullable Object> Function<ShardQueries, CompletableFuture<T>> unlessMoved(
      Subject subject, Function<ShardQueries, CompletableFuture<T>> query) {
    return reads ->
        owner(subject) == this
            ? query.apply(reads)
            : CompletableFuture.failedFuture(
                new BrokerException(Reason.SHARD_INVALID, "shard " + number + " was split"));
  }

  /** Asks this node's replica if it serves, otherwise the replicas of other nodes, if any. */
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
      return 0; // it has just stopped serving
    }
  }

  @Override
  public boolean servesHere() {
    return replica.serves();
  }

  @Override
  public boolean servesElsewhere() {
    return others.exist();
  }

  @Override
  public boolean isStoredHere(Subject subject, long fromId) {
    try {
      return replica.serves()
          && Math.max(fromId, reader.firstId(subject)) > reader.evictedId(subject);
    } catch (StoreException e) {
      return false; // it has just stopped serving
    }
  }

  @Override
  public @Nullable String leaderId() {
    return leaders.leaderHint();
  }

  @Override
  public void doubtLeader(String memberId) {
    if (!replica.serves()) {
      var unused = leaders.forward(memberId, List.of());
    }
  }

  @Override
  public boolean isInTouch() {
    return replica.serves() && log.leaderId() != null;
  }

  @Override
  public long headHere(Subject subject) {
    try {
      return replica.serves() ? reader.head(subject) : 0;
    } catch (StoreException e) {
      if (owner(subject) == this) {
        throw e;
      }
      return owner(subject).headHere(subject);
    }
  }

  /** Returns this node's replica alone, for requests of other nodes. */
  public ShardQueries local() {
    return local;
  }

  /**
   * Reads as {@link ShardQueries#read} does, but only this node's replica, on the calling thread.
   * The future is complete unless the archive has the messages.
   *
   * @throws StoreException if the replica cannot be read
   */
  public CompletableFuture<MessageRange> readHere(Subject subject, long fromId, int maxBytes) {
    return local.readNow(subject, fromId, maxBytes);
  }

  /**
   * Finds the first id at or after a time in what this node's replica has applied; works like
   * {@link #readHere}.
   */
  public CompletableFuture<Long> firstIdHere(Subject subject, long timeMillis) {
    return timeMillis == 0
        ? CompletableFuture.completedFuture(1L)
        : local.firstIdNow(subject, timeMillis);
  }

  /** Returns what this node's replica has applied. */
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
                "this node has no replica of shard %s; ask %s",
                number, leader == null ? "a member that has one" : leader)));
  }

  /** Accepts no more publishes; completes when those in progress are answered. */
  public CompletableFuture<Void> close() {
    return groupCommit.close();
  }
}

package org.raftbroker.simulation;

import static java.time.Duration.ofMillis;
import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.apply.Applied;
import org.raftbroker.raft.apply.Applier;
import org.raftbroker.raft.apply.GroupInvariants;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.consensus.RaftReplica;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.raft.consensus.ReplicaStatus;
import org.raftbroker.raft.consensus.ReplicatedLog;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.NotServedException;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.time.Scheduler;

/**
 * The log of one shard, with the guarantees of Raft but not its protocol. There is one leader per
 * term, commits require a majority, and a new leader has all committed entries. A deposed leader
 * does not notice immediately, and some of its entries are committed without its knowledge.
 */
final class SimulatedRaft {
  /** The number of entries between two calls that clean the journal and reclaim space. */
  private static final int COMPACTION_INTERVAL = 16;

  private static final Duration HEARTBEAT = ofMillis(250);
  private static final long ELECTION_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final Cluster cluster;
  private final World world;
  private final Network network;
  private final Checker checker;
  private final int shard;
  private final List<Replica> replicas = new ArrayList<>();
  private final List<Entry> committed = new ArrayList<>();
  private final List<List<Outcome>> outcomes = new ArrayList<>();
  private @Nullable Replica elected;
  private long lastTerm;
  private long stalledUntilNanos;

  private record Proposal(
      long timeMillis, List<Submission> submissions, CompletableFuture<List<Outcome>> outcomes) {}

  SimulatedRaft(Cluster cluster, int shard) {
    this.cluster = cluster;
    this.world = cluster.world;
    this.network = cluster.network;
    this.checker = cluster.checker;
    this.shard = shard;
  }

  /** Initializes this log for a shard created by a split, as a continuation of the parent's log. */
  private void continueFrom(SimulatedRaft parent, int index) {
    committed.addAll(parent.committed.subList(0, index));
    outcomes.addAll(Collections.nCopies(index, List.of()));
    lastTerm = parent.lastTerm;
  }

  /** Simulates a slow disk by suspending commits for the given duration. */
  void stall(Duration duration) {
    stalledUntilNanos = Math.max(stalledUntilNanos, world.nanos() + duration.toNanos());
  }

  /** Transfers leadership to another replica immediately, if the leader can reach that replica. */
  void transferLeadership() {
    Replica next = world.anyOf(replicas);
    if (elected != null && elected.leads && elected.reaches(next)) {
      next.win(elected);
    }
  }

  /**
   * One node's copy of the log. Its term and its store outlive a crash. The replica is inactive
   * until it has a store.
   */
  final class Replica implements ReplicatedLog, RaftReplica {
    @Nullable RocksShardStore store;

    private final Node node;
    private final Queue<Proposal> uncommitted = new ArrayDeque<>();
    private final SortedMap<Long, CompletableFuture<Void>> awaited = new TreeMap<>();
    private Scheduler thread;
    private ApplyListener listener = ApplyListener.all();
    private long term;
    private boolean leads;
    private @Nullable String leaderId;
    // When this replica last heard from a leader or, if it is the leader, from a majority.
    private long contactNanos;
    private long leaderlessSinceNanos;

    Replica(Node node) {
      this.node = node;
      this.thread = node.process().main;
      replicas.add(this);
    }

    /**
     * Returns a reader that behaves as on a real node: it rejects reads if the replica has no store
     * or the subject belongs to another shard.
     */
    ShardReader reader() {
      InvocationHandler guard =
          (proxy, method, arguments) -> {
            if (method.getName().equals("ifServed")) {
              return InvocationHandler.invokeDefault(proxy, method, arguments);
            }
            ShardReader own = store == null ? null : store.reader();
            if (own == null
                || Stream.ofNullable(arguments)
                    .flatMap(Stream::of)
                    .anyMatch(
                        any -> any instanceof Subject one && !own.split().range().contains(one))) {
              throw new NotServedException("shard " + shard + " has no such data at " + node.id);
            }
            return method.invoke(own, arguments);
          };
      return (ShardReader)
          Proxy.newProxyInstance(
              getClass().getClassLoader(), new Class<?>[] {ShardReader.class}, guard);
    }

    void start(ApplyListener applied) {
      thread = node.process().main.fork("raft", 1);
      listener = applied;
      leads = false;
      forgetLeader();
      contactNanos = world.nanos();
      awaited.clear();
      uncommitted.clear();
      thread.every(world.between(0, 250), HEARTBEAT, this::tick);
    }

    private void tick() {
      long silentNanos = world.nanos() - contactNanos;
      if (leads && hasMajority()) {
        contactNanos = world.nanos();
        commit();
        sendHeartbeats();
      } else if (leads && silentNanos > 2 * ELECTION_NANOS) {
        follow(term);
      } else if (!leads && silentNanos > ELECTION_NANOS && world.chance(0.5)) {
        forgetLeader();
        replicas.stream()
            .filter(voter ->
                reaches(voter)
                    && !voter.leads
                    && world.nanos() - voter.contactNanos > ELECTION_NANOS)
            .findFirst()
            .ifPresent(this::win);
      }
    }

    private boolean reaches(Replica other) {
      return other != this
          && other.serves()
          && node.process().isRunning()
          && other.node.process().isRunning()
          && network.isOpen(node.id, other.node.id)
          && network.isOpen(other.node.id, node.id);
    }

    private boolean hasMajority() {
      return this == elected && replicas.stream().anyMatch(this::reaches);
    }

    private void win(Replica voter) {
      while (elected != null && !elected.uncommitted.isEmpty() && world.chance(0.6)) {
        Proposal survivor = elected.uncommitted.remove();
        elected.add(survivor);
        elected.thread.schedule(
            world.between(1, 2_000), () -> survivor.outcomes.completeExceptionally(notLeading()));
      }
      voter.follow(++lastTerm);
      voter.contactNanos = world.nanos();
      follow(lastTerm);
      elected = this;
      contactNanos = world.nanos();
      checker.elected(shard, node.id);
      long wonTerm = term;
      thread.execute(() -> {
        if (term == wonTerm) {
          applyUpTo(committed.size());
          leads = true;
          leaderId = node.id;
          sendHeartbeats();
        }
      });
    }

    private void follow(long newTerm) {
      term = newTerm;
      leads = false;
      forgetLeader();
      uncommitted.forEach(
          lost -> thread.execute(() -> lost.outcomes.completeExceptionally(notLeading())));
      uncommitted.clear();
    }

    private void forgetLeader() {
      leaderlessSinceNanos = leaderId == null && term > 0 ? leaderlessSinceNanos : world.nanos();
      leaderId = null;
    }

    private void sendHeartbeats() {
      long sentTerm = term;
      int index = committed.size();
      for (Replica other : replicas) {
        if (other != this && other.serves() && network.isOpen(node.id, other.node.id)) {
          other.thread.schedule(
              world.between(0.1, 3), () -> other.recordPresence(node.id, sentTerm, index));
        }
      }
    }

    private void recordPresence(String leader, long leaderTerm, int committedIndex) {
      if (leaderTerm > term) {
        follow(leaderTerm);
      }
      if (leaderTerm == term) {
        leaderId = leader;
        contactNanos = world.nanos();
        applyUpTo(committedIndex);
      }
    }

    @Override
    public CompletableFuture<List<Outcome>> append(List<Submission> submissions) {
      if (!leads) {
        return failedFuture(notLeading());
      }
      var proposal = new Proposal(node.millis(), submissions, new CompletableFuture<>());
      uncommitted.add(proposal);
      thread.schedule(world.between(0.5, world.chance(0.02) ? 100 : 5), this::commit);
      return proposal.outcomes;
    }

    private void commit() {
      if (uncommitted.isEmpty() || !hasMajority() || world.nanos() < stalledUntilNanos) {
        return; // retried on a later tick
      }
      for (int due = uncommitted.size(); due > 0; due--) {
        Proposal proposal = uncommitted.remove();
        add(proposal);
        applyUpTo(committed.size());
        proposal.outcomes.complete(outcomes.get(committed.size() - 1));
      }
      sendHeartbeats();
    }

    private void add(Proposal proposal) {
      committed.add(
          new Entry(term, committed.size() + 1, proposal.timeMillis, proposal.submissions));
    }

    private void applyUpTo(int index) {
      RocksShardStore own = requireNonNull(store);
      for (int done = Math.max(0, (int) own.appliedIndex()); done < index; done++) {
        HashRange range = own.view().split().range();
        SplitShard split = committed.get(done).split(range);
        if (split != null) {
          makeChild(own, committed.get(done), split.range().child().number());
        }
        Applied applied = Applier.apply(own.view(), committed.get(done));
        JournalPosition start = own.reader().journalEnd();
        if (done < outcomes.size()) {
          own.write(applied.changes());
        } else {
          GroupInvariants.checkWrite(
              own.view(), applied.changes(), () -> own.write(applied.changes()));
          outcomes.add(applied.outcomes());
          checker.committed(shard, range, applied.changes());
          cluster.streams.committed(applied.changes().messages());
          DataPath.takenBy(applied.changes(), own.reader(), start).forEach(world::cover);
        }
        Violation.unless(
            outcomes.get(done).equals(applied.outcomes()), "replicas differ", node.id, done + 1);
        if (done % COMPACTION_INTERVAL == 0) {
          own.compact(node.millis(), false, Long.MAX_VALUE / 4);
        }
        listener.onApplied(shard, applied.changes().messages());
        listener.onChanged(shard, applied.changes());
      }
      while (!awaited.isEmpty() && awaited.firstKey() <= index) {
        requireNonNull(awaited.remove(awaited.firstKey())).complete(null);
      }
    }

    /**
     * Creates the child replica, as a real node does before it applies a split entry to its store.
     */
    private void makeChild(RocksShardStore parent, Entry entry, int number) {
      if (number == cluster.shards()) {
        cluster.splitOff().continueFrom(SimulatedRaft.this, (int) entry.logIndex());
      }
      world.trace(node.id, "splits shard", number, "from", shard);
      Replica child = node.replicas.get(number);
      RocksShardStore copy = cluster.copy(parent, node, number);
      Changes changes = Applier.applyInChild(copy.view(), entry);
      GroupInvariants.checkWrite(copy.view(), changes, () -> copy.write(changes));
      child.store = copy;
      node.engine().shards.prepare(number + 1);
      child.start(listener);
      listener.onSkippedAhead(number);
      listener.onReplicaChanged(number);
      node.engine().shards.extendTo(number + 1);
    }

    private long appliedIndex() {
      return store == null ? -1 : store.appliedIndex();
    }

    private IllegalStateException notLeading() {
      return new IllegalStateException(node.id + " is not the leader");
    }

    @Override
    public boolean leads() {
      return leads;
    }

    @Override
    public @Nullable String leaderId() {
      return leaderId;
    }

    @Override
    public long leaderlessMillis() {
      return leaderId == null
          ? TimeUnit.NANOSECONDS.toMillis(world.nanos() - leaderlessSinceNanos)
          : 0;
    }

    @Override
    public RaftState raftState() {
      if (!serves()) {
        throw new BrokerException(Reason.REPLICA_UNAVAILABLE, node.id + " has no replica yet");
      }
      return new RaftState(term, leads, appliedIndex(), Set.copyOf(Node.IDS), Set.of());
    }

    @Override
    public CompletableFuture<Void> applied(long index) {
      return index <= appliedIndex()
          ? completedFuture(null)
          : awaited.computeIfAbsent(index, absent -> new CompletableFuture<>());
    }

    @Override
    public @Nullable String problem() {
      return null;
    }

    @Override
    public boolean serves() {
      return store != null;
    }

    @Override
    public ReplicaStatus status() {
      return ReplicaStatus.absent(shard, leaderId);
    }

    @Override
    public @Nullable String impairment() {
      return null;
    }

    @Override
    public @Nullable BrokerException diskFull() {
      return null;
    }

    @Override
    public boolean isNearlyFull() {
      return false;
    }

    @Override
    public CompletableFuture<String> transferLeadership(@Nullable String toMemberId) {
      throw new UnsupportedOperationException("only faults move the leadership");
    }
  }
}

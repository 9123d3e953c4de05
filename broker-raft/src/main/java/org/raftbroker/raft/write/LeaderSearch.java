package org.raftbroker.raft.write;

import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Failures;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.consensus.ReplicatedLog;
import org.raftbroker.storage.Outcome;

/**
 * Locates a shard's leader. While the local replica is serving, it knows the leader. Otherwise the
 * leader is learned from responses to forwarded submissions: a non-leader returns a leader hint,
 * and without a hint the replicas are tried in turn. Group commit forwards submissions through this
 * class, so this class sees every response.
 *
 * <p>The shard is considered leaderless once every replica has denied being the leader or was
 * unreachable, until a replica accepts a submission. After the leaderless timeout, publishes are
 * rejected without reaching any replica, so all replicas are polled with empty submissions.
 *
 * <p>Thread-safe. Never calls other classes while holding its lock.
 */
public final class LeaderSearch {
  /**
   * The interval at which all replicas are polled while the leader is unknown. Publishes can be
   * delayed by up to this interval.
   */
  private static final long ASK_ALL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  private final int shard;
  private final String selfId;
  private final ReplicatedLog own;
  private final BooleanSupplier serves;
  private final WriteContext context;
  private final LongSupplier nanoClock;
  final LeaderContact contact;

  // Guarded by "this".
  private @Nullable String leader;

  // Members that have rejected a submission since a submission was last accepted. Leader hints that
  // point to these members are ignored, because two members without a replica could redirect to
  // each other forever.
  private final Set<String> denied = new HashSet<>();
  private int turn;

  // The time since which all replicas have denied being the leader; empty if some replica has not.
  private OptionalLong leaderlessSinceNanos = OptionalLong.empty();
  private long lastAskedAllNanos;

  // The local replica's view of the leader, as of the last probe.
  private @Nullable String adopted;

  /**
   * @param own the local replica's log; this node does not necessarily have a replica
   */
  public LeaderSearch(
      int shard,
      ReplicatedLog own,
      BooleanSupplier serves,
      WriteContext context,
      LongSupplier nanoClock) {
    this.shard = shard;
    this.selfId = context.selfId();
    this.own = own;
    this.serves = serves;
    this.context = context;
    this.nanoClock = nanoClock;
    this.contact = new LeaderContact(nanoClock);
    this.lastAskedAllNanos = nanoClock.getAsLong() - ASK_ALL_NANOS;
  }

  /** Returns whether this node's replica is the leader and accepts entries. */
  public boolean leads() {
    return serves.getAsBoolean() && own.leads();
  }

  /**
   * Returns the member to contact next: the leader if known, otherwise a member that may know the
   * leader.
   */
  @Nullable String leaderId() {
    return usesLocalReplicaOnly() ? own.leaderId() : nextCandidate(others());
  }

  /**
   * Returns the leader. If it is unknown, returns null and polls all replicas in the background.
   */
  public @Nullable String knownLeader() {
    String hint = leaderHint();
    if (hint == null && !usesLocalReplicaOnly()) {
      askAll();
    }
    return hint;
  }

  /**
   * Like {@link #knownLeader}, but contacts no other node, so it is safe to use when responding to
   * peers.
   */
  public @Nullable String leaderHint() {
    if (usesLocalReplicaOnly()) {
      return own.leaderId();
    }
    synchronized (this) {
      return leader;
    }
  }

  /**
   * Returns whether to rely only on the local replica, because it is serving or is the only
   * replica.
   */
  private boolean usesLocalReplicaOnly() {
    return serves.getAsBoolean() || isOnlyReplica();
  }

  private synchronized @Nullable String nextCandidate(List<String> others) {
    if (leader != null) {
      return leader;
    }
    for (String other : others) {
      if (!denied.contains(other)) {
        return other;
      }
    }
    return others.isEmpty() ? null : others.get(Math.floorMod(turn, others.size()));
  }

  /** Returns whether no other node is known to have a replica. */
  boolean isOnlyReplica() {
    return others().isEmpty();
  }

  private List<String> others() {
    return context.directory().others(shard, selfId);
  }

  /** Forwards as {@link Forwarder#forward} does, and learns the leader from the response. */
  CompletableFuture<List<Outcome>> forward(String memberId, List<Submission> submissions) {
    return context
        .forwarder()
        .forward(memberId, shard, submissions)
        .whenComplete((outcomes, failure) -> learn(memberId, failure));
  }

  /** Asks a member in the background whether it is the leader. */
  public void verify(String memberId) {
    var _ = forward(memberId, List.of());
  }

  /** Probes whether the leader accepts publishes, at most once per {@code periodMillis}. */
  public void probe(long periodMillis) {
    if (!contact.beginProbe(periodMillis)) {
      return;
    }
    String member = leaderId();
    if (usesLocalReplicaOnly() && adopt(member)) {
      contact.reset(); // do not blame a new leader for the old leader's timeouts
    }
    if (member == null || member.equals(selfId)) {
      contact.reset();
      contact.endProbe(null);
      return;
    }
    var _ =
        forward(member, List.of())
            .whenComplete((none, failure) ->
                contact.endProbe(
                    failure != null && Forwarder.isPublishError(failure)
                        ? BrokerException.of(failure, Reason.DISK_FULL)
                        : null));
  }

  /**
   * Returns how long the leader has failed to respond to probes, or 0 if the leader was only just
   * elected.
   */
  public long silentMillis() {
    boolean usesLocalReplicaOnly = usesLocalReplicaOnly();
    String ownLeader = own.leaderId();
    synchronized (this) {
      if (usesLocalReplicaOnly && !Objects.equals(ownLeader, adopted)) {
        return 0;
      }
    }
    return contact.silentMillis();
  }

  /**
   * Copies the local replica's view of the leader. If the replica later stops serving, the search
   * starts with that leader. Returns whether the leader has changed.
   */
  private synchronized boolean adopt(@Nullable String ownLeader) {
    boolean isNew = !Objects.equals(ownLeader, adopted);
    adopted = ownLeader;
    restartAt(selfId.equals(ownLeader) ? null : ownLeader);
    return isNew;
  }

  private synchronized void restartAt(@Nullable String memberId) {
    leader = memberId;
    denied.clear();
    leaderlessSinceNanos = OptionalLong.empty();
  }

  private void learn(String memberId, @Nullable Throwable failure) {
    if (failure == null || Forwarder.isPublishError(failure)) {
      contact.reset();
      restartAt(memberId);
      return;
    }
    String hint =
        Failures.unwrap(failure) instanceof NotLeaderException elsewhere
            ? elsewhere.leaderId()
            : null;
    onDenied(memberId, hint, others(), nanoClock.getAsLong());
  }

  private synchronized void onDenied(
      String memberId, @Nullable String hint, List<String> others, long nowNanos) {
    denied.add(memberId);
    if (hint != null && !hint.equals(selfId) && !denied.contains(hint)) {
      leader = hint;
      leaderlessSinceNanos = OptionalLong.empty();
      return;
    }
    if (memberId.equals(leader)) {
      leader = null;
    }
    turn++;
    if (leaderlessSinceNanos.isEmpty() && denied.containsAll(others)) {
      leaderlessSinceNanos = OptionalLong.of(nowNanos);
    }
  }

  /** Returns how long no leader has been known, in milliseconds, or 0 if a leader is known. */
  long leaderlessMillis() {
    if (usesLocalReplicaOnly()) {
      return own.leaderlessMillis();
    }
    OptionalLong since;
    synchronized (this) {
      since = leaderlessSinceNanos;
    }
    if (since.isEmpty()) {
      return 0;
    }
    askAll();
    return TimeUnit.NANOSECONDS.toMillis(nanoClock.getAsLong() - since.getAsLong());
  }

  private void askAll() {
    long nowNanos = nanoClock.getAsLong();
    synchronized (this) {
      if (nowNanos - lastAskedAllNanos < ASK_ALL_NANOS) {
        return;
      }
      lastAskedAllNanos = nowNanos;
    }
    others().forEach(this::verify);
  }

  /** Returns why the local replica is out of service, or null if it is in service. */
  @Nullable String ownProblem() {
    return own.problem();
  }

  /**
   * Returns why the local replica is out of service, or null if it is in service or other replicas
   * exist.
   */
  @Nullable String problem() {
    return isOnlyReplica() ? own.problem() : null;
  }
}

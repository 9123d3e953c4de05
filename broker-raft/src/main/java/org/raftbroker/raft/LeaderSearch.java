package org.raftbroker.raft;

import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.storage.Outcome;

/**
 * Finds the leader of a shard. While this node's own replica serves, it knows the leader. Otherwise
 * the responses to forwarded submissions reveal it: a member that does not lead names the leader,
 * and if no leader is known, the replicas are asked one after the other. Group commit forwards
 * submissions through this class, so it sees every response.
 *
 * <p>The shard counts as leaderless once every replica has denied leading or was unreachable, until
 * one accepts a submission. During that time, empty submissions ask all replicas again at
 * intervals, because publishes are refused and therefore reach no replica.
 *
 * <p>Any thread. Calls no other class while it holds its lock.
 */
final class LeaderSearch {
  /** Pause between rounds of asking all replicas; publishes may wait this much longer. */
  private static final long ASK_ALL_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  private final int shard;
  private final ReplicatedLog own;
  private final BooleanSupplier serves;
  private final ReplicatedShard.Shared shared;
  private final LongSupplier nanoClock;
  final LeaderContact contact;

  // Guarded by "this".
  private @Nullable String leader;

  // Members that rejected a submission since one was last accepted. Who names one of them as the
  // leader is not believed: two members without a replica could name each other for ever.
  private final Set<String> denied = new HashSet<>();
  private int turn;

  // When the last replica was added to "denied"; 0 while some replica is not in it.
  private long leaderlessSinceNanos;
  private long lastAskedAllNanos;
  private @Nullable String adopted;

  /**
   * @param own the log of this node's replica, which may not exist
   */
  LeaderSearch(
      int shard,
      ReplicatedLog own,
      BooleanSupplier serves,
      ReplicatedShard.Shared shared,
      LongSupplier nanoClock) {
    this.shard = shard;
    this.own = own;
    this.serves = serves;
    this.shared = shared;
    this.nanoClock = nanoClock;
    this.contact = new LeaderContact(nanoClock);
    this.lastAskedAllNanos = nanoClock.getAsLong() - ASK_ALL_NANOS;
  }

  /** Returns whether this node's replica leads and accepts entries. */
  boolean leads() {
    return serves.getAsBoolean() && own.leads();
  }

  /** Returns the member to ask next: the leader, or else a member that may know it. */
  @Nullable String leaderId() {
    return relies() ? own.leaderId() : whomToAsk(others());
  }

  /** Returns the leader; null while unknown, and then asks all replicas in the background. */
  @Nullable String knownLeader() {
    String hint = leaderHint();
    if (hint == null && !relies()) {
      askAll();
    }
    return hint;
  }

  /** Does what {@link #knownLeader} does, but asks no other node; so it can answer others. */
  @Nullable String leaderHint() {
    if (relies()) {
      return own.leaderId();
    }
    synchronized (this) {
      return leader;
    }
  }

  /** Returns whether to rely on this node's own replica alone: it serves, or no other exists. */
  private boolean relies() {
    return serves.getAsBoolean() || others().isEmpty();
  }

  private synchronized @Nullable String whomToAsk(List<String> others) {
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

  private List<String> others() {
    return shared.directory().others(shard, shared.selfId());
  }

  /** Forwards as {@link Peers#forward} does, and learns the leader from the response. */
  CompletableFuture<List<Outcome>> forward(String memberId, List<Submission> submissions) {
    return shared
        .peers()
        .forward(memberId, shard, submissions)
        .whenComplete((outcomes, failure) -> learn(memberId, failure));
  }

  /** Asks the leader whether it accepts publishes, unless it was asked within the period. */
  void probe(long periodMillis) {
    if (!contact.beginProbe(periodMillis)) {
      return;
    }
    String member = leaderId();
    if (relies() && adopt(member)) {
      contact.reset(); // or a new leader would be blamed for the silence of the old one
    }
    if (member == null || member.equals(shared.selfId())) {
      contact.reset();
      contact.endProbe(null);
      return;
    }
    var unused =
        forward(member, List.of())
            .whenComplete(
                (none, failure) ->
                    contact.endProbe(
                        failure != null && Peers.isPublishError(failure)
                            ? BrokerException.of(failure, Reason.DISK_FULL)
                            : null));
  }

  /** Returns for how long the leader has answered no probe; 0 if it is too new for that. */
  long silentMillis() {
    boolean relies = relies();
    String ownLeader = own.leaderId();
    synchronized (this) {
      if (relies && !Objects.equals(ownLeader, adopted)) {
        return 0;
      }
    }
    return contact.silentMillis();
  }

  /**
   * Takes over what this node's replica knows, so that a search starts from there once the replica
   * stops serving. Returns whether the leader is a new one.
   */
  private synchronized boolean adopt(@Nullable String ownLeader) {
    boolean isNew = !Objects.equals(ownLeader, adopted);
    adopted = ownLeader;
    leader = shared.selfId().equals(ownLeader) ? null : ownLeader;
    denied.clear();
    leaderlessSinceNanos = 0;
    return isNew;
  }

  private synchronized void learn(String memberId, @Nullable Throwable failure) {
    if (failure == null || Peers.isPublishError(failure)) {
      contact.reset();
      leader = memberId;
      denied.clear();
      leaderlessSinceNanos = 0;
      return;
    }
    if (memberId.equals(leader)) {
      leader = null;
    }
    Throwable cause = failure instanceof CompletionException ? failure.getCause() : failure;
    if (cause instanceof NotLeaderException elsewhere
        && !elsewhere.leaderId().equals(memberId)
        && !elsewhere.leaderId().equals(shared.selfId())
        && !denied.contains(elsewhere.leaderId())) {
      leader = elsewhere.leaderId();
      denied.add(memberId);
      leaderlessSinceNanos = 0;
      return;
    }
    turn++;
    denied.add(memberId);
    if (leaderlessSinceNanos == 0 && denied.containsAll(others())) {
      leaderlessSinceNanos = nanoClock.getAsLong() | 1; // never 0
    }
  }

  /** Returns for how long no leader has been known, in milliseconds; 0 while one is known. */
  long leaderlessMillis() {
    if (relies()) {
      return own.leaderlessMillis();
    }
    long since;
    synchronized (this) {
      since = leaderlessSinceNanos;
    }
    if (since == 0) {
      return 0;
    }
    askAll();
    return TimeUnit.NANOSECONDS.toMillis(nanoClock.getAsLong() - since);
  }

  private void askAll() {
    synchronized (this) {
      long now = nanoClock.getAsLong();
      if (now - lastAskedAllNanos < ASK_ALL_NANOS) {
        return;
      }
      lastAskedAllNanos = now;
    }
    for (String other : others()) {
      var unused = forward(other, List.of());
    }
  }

  /** Returns why this node's replica is out of service; null if it is not. */
  @Nullable String ownProblem() {
    return own.problem();
  }

  /** Returns why this node's replica is out of service; null if others exist, or if it is not. */
  @Nullable String problem() {
    return others().isEmpty() ? own.problem() : null;
  }
}

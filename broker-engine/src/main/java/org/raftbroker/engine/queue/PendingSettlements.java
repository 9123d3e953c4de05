package org.raftbroker.engine.queue;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.peer.SettleStatus;

/**
 * The settlements that a worker must repeat to a new shard leader: those without a result, and the
 * accepted lease extensions, which exist only in the leader's memory. A leader responds to
 * settlements in order. Confined to the relay's event loop.
 */
final class PendingSettlements {
  /** Heap usage of a settlement and its lease, excluding their strings. */
  private static final int SETTLEMENT_BYTES = 200;

  /**
   * The actions that report a handler's result. A release reports none, so losing it is harmless.
   */
  private static final Set<Settlement.Action> OUTCOMES =
      Set.of(Settlement.Action.ACK, Settlement.Action.RETRY, Settlement.Action.DEAD_LETTER);

  private final Deque<Settlement> inFlight = new ArrayDeque<>();
  private int inFlightBytes;

  // By token. An extension is kept until another settlement of its batch has a result, or the batch
  // ends.
  private final Map<Long, Extension> extensions = new HashMap<>();

  private record Extension(Settlement settlement, long acceptedNanos) {}

  void add(Settlement settlement) {
    inFlight.add(settlement);
    inFlightBytes += heapBytes(settlement);
  }

  /**
   * Matches a leader's responses with the oldest settlements. Returns the results to forward to the
   * worker, which exclude extensions.
   */
  List<Relay.Result> complete(List<SettleStatus> statuses, long nowNanos) {
    List<Relay.Result> results = new ArrayList<>(statuses.size());
    for (SettleStatus status : statuses) {
      Settlement settlement = inFlight.remove();
      inFlightBytes -= heapBytes(settlement);
      long token = settlement.getLease().getToken();
      if (settlement.getAction() != Settlement.Action.EXTEND) {
        results.add(new Relay.Result(settlement.getLease(), status));
        extensions.remove(token);
      } else if (status == SettleStatus.SETTLED && settlement.getLeaseMillis() > 0) {
        extensions.put(token, new Extension(settlement, nowNanos));
      }
    }
    return results;
  }

  /** Drops the extensions of all other batches. */
  void retainExtensions(Set<Long> tokens) {
    extensions.keySet().retainAll(tokens);
  }

  /** Returns the leases for which a handler's result is in flight. */
  Stream<Lease> finishedLeases() {
    return inFlight.stream()
        .filter(settlement -> OUTCOMES.contains(settlement.getAction()))
        .map(Settlement::getLease);
  }

  /**
   * Puts the extensions in flight again, each with its remaining time, and returns everything to
   * send on a new connection.
   */
  List<Settlement> repeat(long nowNanos) {
    for (Extension extension : extensions.values()) {
      long usedMillis = TimeUnit.NANOSECONDS.toMillis(nowNanos - extension.acceptedNanos);
      long leftMillis = extension.settlement.getLeaseMillis() - usedMillis;
      if (leftMillis > 0) {
        inFlight.addFirst(extension.settlement.toBuilder().setLeaseMillis(leftMillis).build());
        inFlightBytes += heapBytes(extension.settlement);
      }
    }
    extensions.clear();
    return List.copyOf(inFlight);
  }

  /** Moves the settlements and extensions of the matching leases, keeping their order. */
  void moveTo(PendingSettlements other, Predicate<Lease> moves) {
    other.extensions.putAll(extensions);
    other.extensions.values().removeIf(one -> !moves.test(one.settlement.getLease()));
    extensions.keySet().removeAll(other.extensions.keySet());
    List<Settlement> all = List.copyOf(inFlight);
    inFlight.clear();
    inFlightBytes = 0;
    all.forEach(one -> (moves.test(one.getLease()) ? other : this).add(one));
  }

  boolean hasInFlight() {
    return !inFlight.isEmpty();
  }

  /** Returns the heap usage of the settlements without a result. */
  int inFlightBytes() {
    return inFlightBytes;
  }

  private static int heapBytes(Settlement settlement) {
    int characters = settlement.getReason().length() + settlement.getLease().getSubject().length();
    return SETTLEMENT_BYTES + Character.BYTES * characters;
  }
}

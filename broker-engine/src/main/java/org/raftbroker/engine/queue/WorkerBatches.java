package org.raftbroker.engine.queue;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.raftbroker.proto.Lease;

/**
 * The batches that a worker has received from one shard, by token. A batch is <em>held</em> while
 * the worker may rely on its leases. It is then <em>lost</em> if its leases expired or were
 * revoked, and keeps its concurrency slot, because its handler may still be running. It is removed
 * when the leader reports that it has ended, or, if it is lost, at the next connection. Confined to
 * the relay's event loop.
 */
final class WorkerBatches {
  private static final List<Lease> LOST = List.of();

  private final Map<Long, List<Lease>> leasesByToken = new LinkedHashMap<>();

  void hold(Lease lease) {
    leasesByToken.computeIfAbsent(lease.getToken(), token -> new ArrayList<>(1)).add(lease);
  }

  void lose(long token) {
    leasesByToken.replace(token, LOST);
  }

  /** Loses all held batches, and returns their tokens. */
  List<Long> loseAll() {
    List<Long> tokens =
        leasesByToken.entrySet().stream()
            .filter(batch -> !batch.getValue().isEmpty())
            .map(Map.Entry::getKey)
            .toList();
    tokens.forEach(this::lose);
    return tokens;
  }

  void end(long token) {
    leasesByToken.remove(token);
  }

  /** Removes the lost batches, whose end a new connection would never report. */
  void endLost() {
    leasesByToken.values().removeIf(List::isEmpty);
  }

  /** Returns a live view of the tokens of all batches, each of which occupies a slot. */
  Set<Long> tokens() {
    return leasesByToken.keySet();
  }

  Stream<Lease> leases() {
    return leasesByToken.values().stream().flatMap(List::stream);
  }

  boolean hasLeases() {
    for (List<Lease> leases : leasesByToken.values()) {
      if (!leases.isEmpty()) {
        return true;
      }
    }
    return false;
  }

  /** Moves the matching held batches. All leases of a batch have the same subject. */
  void moveTo(WorkerBatches other, Predicate<Lease> moves) {
    leases().filter(moves).forEach(other::hold);
    tokens().removeAll(other.tokens());
  }
}

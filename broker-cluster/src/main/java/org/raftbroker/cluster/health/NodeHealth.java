package org.raftbroker.cluster.health;

import java.util.Comparator;
import java.util.List;

/** A node's conditions, ordered by type. A node without conditions is healthy. Immutable. */
public record NodeHealth(List<Condition> conditions) {
  /** Omits the warm-up while anything else blocks readiness, because it needs a working node. */
  public NodeHealth {
    boolean blocked =
        conditions.stream()
            .map(Condition::type)
            .anyMatch(type -> type.blocksReadiness() && type != Condition.Type.WARMING_UP);
    conditions =
        conditions.stream()
            .filter(condition -> !blocked || condition.type() != Condition.Type.WARMING_UP)
            .sorted(Comparator.comparing(Condition::type))
            .toList();
  }

  /** Returns whether clients should use the node. */
  public boolean isReady() {
    return conditions.stream().noneMatch(condition -> condition.type().blocksReadiness());
  }

  public boolean has(Condition.Type type) {
    return conditions.stream().anyMatch(condition -> condition.type() == type);
  }

  /** Returns the messages that unauthenticated callers may see. */
  public List<String> publicMessages() {
    return conditions.stream()
        .filter(condition -> !condition.type().isRestricted())
        .map(Condition::message)
        .toList();
  }
}

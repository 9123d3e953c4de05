package org.raftbroker.server.membership;

import java.io.IOException;
import java.util.Optional;
import java.util.Set;
import org.raftbroker.time.Scheduler;

/** Detects which members are up, and reports them to the {@link Membership} that starts it. */
public interface MemberSource {
  /**
   * Starts discovering members and advertising this node. Called once. Throws with the reason if it
   * cannot start.
   */
  void start(Membership membership, Scheduler scheduler) throws IOException;

  /**
   * Returns the IDs of nodes that should exist, in addition to those that it has reported. Empty
   * until the source has read its external registry, which may list members that are down.
   */
  default Optional<Set<String>> expectedIds() {
    return Optional.of(Set.of());
  }

  /**
   * Stops the source and, if possible, tells the other members that this node has stopped or, with
   * {@code permanently}, has left permanently. Idempotent.
   */
  void close(boolean permanently);
}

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
   * Returns the IDs of nodes that should exist, in addition to the members that this source has
   * reported. Returns empty until the source has read its external registry. That registry may also
   * list members that are down.
   */
  default Optional<Set<String>> expectedIds() {
    return Optional.of(Set.of());
  }

  /**
   * Stops the source and, if possible, notifies the other members. If {@code permanently} is true,
   * they see this node as having left rather than stopped. Idempotent.
   */
  void close(boolean permanently);
}

package org.raftbroker.server.membership;

import java.io.IOException;
import java.util.Optional;
import java.util.Set;
import org.raftbroker.time.Scheduler;

/** Finds out which members are up, and reports it to the {@link Membership} that starts it. */
public interface MemberSource {
  /** Starts to find members and to be found. Called once; the exception says why it cannot. */
  void start(Membership membership, Scheduler scheduler) throws IOException;

  /**
   * Returns the IDs of nodes that should exist, in addition to those that it has reported. Empty
   * until the source has read its external registry, which may list members that are down.
   */
  default Optional<Set<String>> expectedIds() {
    return Optional.of(Set.of());
  }

  /**
   * Stops, and tells the other members, if it can, that this node has stopped or, {@code forGood},
   * left. Closing it again does nothing.
   */
  void close(boolean forGood);
}

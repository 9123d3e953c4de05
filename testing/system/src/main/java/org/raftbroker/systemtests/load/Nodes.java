package org.raftbroker.systemtests.load;

import java.util.List;
import org.raftbroker.systemtests.cluster.NodeClient;

/** The nodes that a client uses, starting with its home node. Immutable. */
record Nodes(List<NodeClient> clients) {
  Nodes {
    clients = List.copyOf(clients);
  }

  int size() {
    return clients.size();
  }

  /**
   * Returns the node for a turn.
   *
   * @param turn any non-negative number; consecutive turns map to different nodes
   */
  NodeClient at(int turn) {
    return clients.get(Math.floorMod(turn, clients.size()));
  }
}

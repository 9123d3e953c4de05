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
   * Selects a node round-robin.
   *
   * @param turn a non-negative counter; consecutive values map to different nodes
   */
  NodeClient at(int turn) {
    return clients.get(Math.floorMod(turn, clients.size()));
  }
}

package org.raftbroker.raft.ratis;

import java.io.IOException;

/** The requests between nodes on the Raft port. */
enum RaftMethod {
  /** Adds entries to a follower's log; without entries, a heartbeat. */
  APPEND(1),
  /** Sends a piece of a snapshot. */
  INSTALL(2),
  VOTE(3),
  /** Makes a follower a candidate at once, because the leader hands over. */
  TIMEOUT_NOW(4),
  /** Asks for the voters of a group; only its leader answers. */
  DESCRIBE(5),
  /** Changes the voters of a group. */
  CONFIGURE(6),
  /** Asks a follower how it is. */
  HEALTH(8);

  /** The number on the wire; the same in every version. */
  final int number;

  RaftMethod(int number) {
    this.number = number;
  }

  static RaftMethod of(int number) throws IOException {
    for (RaftMethod method : values()) {
      if (method.number == number) {
        return method;
      }
    }
    throw new IOException("this node knows no method " + number);
  }
}

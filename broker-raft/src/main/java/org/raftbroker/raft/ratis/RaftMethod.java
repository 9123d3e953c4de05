package org.raftbroker.raft.ratis;

import java.io.IOException;

/** The RPC methods of the Raft port. */
enum RaftMethod {
  /** Appends entries to a follower's log. An empty request is a heartbeat. */
  APPEND(1),
  /** Installs a downloaded snapshot. With a version before 1.5 on either side, pushes a chunk. */
  INSTALL(2),
  VOTE(3),
  /** Makes a follower start an election immediately, as part of a leadership transfer. */
  TIMEOUT_NOW(4),
  /** Requests a group's voters. Only the leader responds. */
  DESCRIBE(5),
  /** Changes the voters of a group. */
  CONFIGURE(6),
  /** Requests a follower's health report. */
  HEALTH(8),
  /** Tests the connection. */
  PING(9),
  /** Lists the files of a replica's latest snapshot. */
  LIST_SNAPSHOT(10),
  /** Reads a chunk of a listed file. */
  READ_SNAPSHOT(11);

  /** The wire identifier, which is stable across versions. */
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
    throw new IOException("unknown Raft RPC method " + number);
  }
}

package org.raftbroker.server.membership;

import java.io.IOException;
import org.raftbroker.cluster.address.Member;

/**
 * The members of one cluster in a test, which all use the same provider. Closing it stops all
 * members.
 */
public interface Fleet extends AutoCloseable {
  /** Returns a new member with its own addresses, without starting it. */
  Member member(String id);

  /** Starts a member in this JVM. */
  Membership start(Member member) throws IOException;

  /** Starts a member that can be killed. */
  Victim startVictim(Member member) throws IOException;

  @Override
  void close() throws IOException;

  /** A member that a test can kill. */
  interface Victim {
    /** Kills the member without a graceful shutdown. */
    void kill();
  }
}

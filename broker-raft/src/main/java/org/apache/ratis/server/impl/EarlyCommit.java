package org.apache.ratis.server.impl;

import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;

/**
 * Lets a follower apply committed entries while it waits for the fsync of later ones. Ratis starts
 * only after the fsync, when the answer to the leader needs the processor. This class is in Ratis'
 * package, because nothing public wakes the apply thread.
 */
public final class EarlyCommit {
  private EarlyCommit() {}

  /** Commits what the leader has committed of the entries before those of its request. */
  public static void before(AppendEntriesRequestProto request, RaftServer.Division follower) {
    TermIndex previous = TermIndex.valueOf(request.getPreviousLog());
    // Two logs that share an entry are equal up to it (Raft, section 5.3).
    if (request.hasPreviousLog() && follower.getRaftLog().contains(previous)) {
      long committed = Math.min(request.getLeaderCommit(), previous.getIndex());
      ServerState state = ((RaftServerImpl) follower).getState();
      state.updateCommitIndex(committed, request.getLeaderTerm(), false);
    }
  }
}

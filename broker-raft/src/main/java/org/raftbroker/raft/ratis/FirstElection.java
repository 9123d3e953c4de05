package org.raftbroker.raft.ratis;

import java.io.IOException;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.apache.ratis.server.protocol.TermIndex;
import org.raftbroker.raft.Peers;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.time.DaemonThreads;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Triggers a child shard's first election as soon as the local replica can win, because publishes
 * are blocked until there is a leader.
 */
record FirstElection(String selfId, Peers peers) {
  private static final Logger log = LoggerFactory.getLogger(FirstElection.class);

  /**
   * How long to try triggering the child shard's first election. After that, the normal election
   * timeout applies.
   */
  private static final long CAMPAIGN_MILLIS = 1_500;

  /**
   * Campaigns on a new thread. {@code entry} is the split entry, at which the child's log starts.
   */
  void start(RaftGroupHandle child, SplitShard split, Entry entry) {
    DaemonThreads.start("campaign", () -> campaign(child, split, entry));
  }

  private void campaign(RaftGroupHandle child, SplitShard split, Entry entry) {
    Set<String> running = new HashSet<>(Set.of(selfId));
    BooleanSupplier hasMajority =
        () -> {
          split.voters().keySet().stream()
              .filter(id -> !running.contains(id) && runs(id, child.shard))
              .forEach(running::add);
          return running.size() > split.voters().size() / 2;
        };
    try {
      if (RaftGroupHandle.await(hasMajority, CAMPAIGN_MILLIS)) {
        child.campaign(TermIndex.valueOf(entry.term(), entry.logIndex()));
      }
    } catch (IOException e) {
      log.atDebug()
          .setCause(e)
          .addKeyValue("shard", child.shard)
          .log("cannot start an early election");
    }
  }

  private boolean runs(String memberId, int shard) {
    try {
      var state = peers.replica(memberId, shard).raftState();
      return state.orTimeout(100, TimeUnit.MILLISECONDS).handle((is, why) -> why == null).join();
    } catch (RuntimeException unreachable) {
      return false;
    }
  }
}

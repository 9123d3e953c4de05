package org.raftbroker.raft;

import java.util.concurrent.ScheduledExecutorService;
import org.raftbroker.time.SystemScheduler;

/** Creates the dependencies shared by a node's shards, without an archive. */
final class SharedParts {
  static final CommitObserver UNOBSERVED =
      new CommitObserver() {
        @Override
        public void onCommitted(int shard, int messages, int bytes, long nanos) {}

        @Override
        public void onRetry(int shard, String cause) {}
      };

  private SharedParts() {}

  static ReplicatedShard.Context of(
      String selfId,
      GroupCommitConfig config,
      Peers peers,
      ReplicaDirectory directory,
      ScheduledExecutorService timer,
      long timeoutMillis) {
    return new ReplicatedShard.Context(
        selfId,
        config,
        peers,
        UNOBSERVED,
        new SystemScheduler(timer),
        timer,
        System::currentTimeMillis,
        timeoutMillis,
        null,
        directory);
  }
}

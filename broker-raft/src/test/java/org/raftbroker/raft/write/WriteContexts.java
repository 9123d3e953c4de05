package org.raftbroker.raft.write;

import java.util.OptionalLong;
import java.util.concurrent.ScheduledExecutorService;
import org.raftbroker.raft.consensus.ReplicaDirectory;
import org.raftbroker.time.SystemScheduler;

/** Creates the context of a write path without an archive. */
public final class WriteContexts {
  public static final CommitObserver UNOBSERVED =
      new CommitObserver() {
        @Override
        public void onCommitted(int shard, int messages, int bytes, long nanos) {}

        @Override
        public void onRetry(int shard, String cause) {}
      };

  private WriteContexts() {}

  static WriteContext of(
      String selfId,
      GroupCommitConfig config,
      Forwarder forwarder,
      ReplicaDirectory directory,
      ScheduledExecutorService timer,
      long timeoutMillis) {
    return new WriteContext(
        selfId,
        config,
        forwarder,
        directory,
        UNOBSERVED,
        new SystemScheduler(timer),
        timeoutMillis,
        OptionalLong.empty());
  }
}

package org.raftbroker.raft;

import java.util.List;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.raft.consensus.RaftReplica;
import org.raftbroker.storage.Changes;

/** Receives notifications about the entries that this node's replicas apply. */
public interface ApplyListener {
  /**
   * Called when new messages have been written to the local store and may be delivered. Runs on the
   * shard's apply thread, in log order. A message is reported at most once, unless the replica is
   * rebuilt. Must not block or throw.
   *
   * @param messages the new messages, in ID assignment order; subjects may be interleaved
   */
  default void onApplied(int shard, List<StoredMessage> messages) {}

  /** Called after {@link #onApplied}, on the same thread, with all of the entry's changes. */
  default void onChanged(int shard, Changes changes) {}

  /**
   * Called when this replica has skipped ahead by installing a snapshot: the store now has messages
   * that {@link #onApplied} never reported. Runs on the shard's apply thread.
   */
  default void onSkippedAhead(int shard) {}

  /**
   * Called when this node's replica has started or stopped serving; {@link RaftReplica#serves()}
   * already returns the new state. When the replica stops, all entries that it applied have already
   * been reported. When it starts, all subsequent entries will be reported. Thread-safe; must not
   * block or throw.
   */
  default void onReplicaChanged(int shard) {}

  /** Returns a listener that notifies the given listeners in order. */
  static ApplyListener all(ApplyListener... listeners) {
    return new ApplyListener() {
      @Override
      public void onApplied(int shard, List<StoredMessage> messages) {
        for (ApplyListener listener : listeners) {
          listener.onApplied(shard, messages);
        }
      }

      @Override
      public void onChanged(int shard, Changes changes) {
        for (ApplyListener listener : listeners) {
          listener.onChanged(shard, changes);
        }
      }

      @Override
      public void onSkippedAhead(int shard) {
        for (ApplyListener listener : listeners) {
          listener.onSkippedAhead(shard);
        }
      }

      @Override
      public void onReplicaChanged(int shard) {
        for (ApplyListener listener : listeners) {
          listener.onReplicaChanged(shard);
        }
      }
    };
  }
}

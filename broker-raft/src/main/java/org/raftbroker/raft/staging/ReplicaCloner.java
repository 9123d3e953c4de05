package org.raftbroker.raft.staging;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.command.Command.SplitShard;
import org.raftbroker.raft.command.Entry;
import org.raftbroker.raft.replica.DataDirectory;
import org.raftbroker.raft.replica.DurableFiles;
import org.raftbroker.storage.rocksdb.RocksShardStore;
import org.raftbroker.storage.rocksdb.RocksStores;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates the local replicas of child shards. Each replica of the parent copies its own store at
 * the split entry, so the new shard has all its replicas from the start, and no data crosses the
 * network. CockroachDB and YugabyteDB split ranges in the same way. The copy consists of hard
 * links.
 *
 * <p>The new replica is durable before the split entry is written to the parent's store. If the
 * node crashes before the new replica exists, the entry is therefore applied again. Thread-safe.
 */
public final class ReplicaCloner {
  private static final Logger log = LoggerFactory.getLogger(ReplicaCloner.class);

  private final DataDirectory data;
  private final RocksStores stores;
  private final LogFormat format;
  private final String selfId;
  private final Node node;

  // Guarded by this, which also protects the staging directory.
  private boolean isClosed;

  /** The node's shards. */
  public interface Node {
    ReplicatedShards shards();

    /** Returns whether the node has a replica, including a corrupt replica or a learner. */
    boolean isPresent(int shard);

    boolean isLearner(int shard);

    boolean leads(int shard);

    /** Returns whether the node has an intact replica that has not split the given range yet. */
    boolean isBefore(HashRange parent);

    /** Like {@link #isBefore}, but also true while a failed replica waits for its restart. */
    boolean mayBeBefore(HashRange parent);

    /** Starts a staged child replica, given the Raft addresses of its voters by member ID. */
    void start(int child, Map<String, String> voters);

    /** Triggers a child shard's first election. Must not block. */
    void campaign(int child, SplitShard split, Entry entry);
  }

  public ReplicaCloner(
      DataDirectory data, RocksStores stores, LogFormat format, String selfId, Node node) {
    this.data = data;
    this.stores = stores;
    this.format = format;
    this.selfId = selfId;
    this.node = node;
  }

  /**
   * Registers the splits implied by a store's hash range. Must be called before the store is read.
   */
  public void learn(HashRange stored) {
    if (stored.modulus() > node.shards().layout().first()) {
      node.shards().extendTo(stored.number() % (stored.modulus() / 2) + stored.modulus() / 2 + 1);
    }
  }

  /**
   * Creates and starts the child shard's replica, if this node should host it. Runs on the parent's
   * apply thread, before the split entry is written to the parent's store.
   */
  public void makeChild(int parent, RocksShardStore store, Entry entry, SplitShard split) {
    long beganNanos = System.nanoTime();
    int child = split.range().child().number();
    try {
      // Do not clone from a learner. The learner may be on a replacement disk, and this node may
      // already have voted in the child shard with its previous disk.
      if (node.isLearner(parent) || !split.voters().containsKey(selfId)) {
        var _ = data.bootstrap().claim(child, Map.of());
      } else if (stageAndStart(store, entry, split) && node.leads(parent)) {
        node.campaign(child, split, entry);
      }
    } catch (IOException e) {
      throw new UncheckedIOException("cannot create shard " + child, e);
    }
    node.shards().extendTo(child + 1);
    log.atInfo()
        .addKeyValue("shard", parent)
        .addKeyValue("newShard", child)
        .addKeyValue("millis", TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beganNanos))
        .log("shard split");
  }

  private synchronized boolean stageAndStart(RocksShardStore store, Entry entry, SplitShard split)
      throws IOException {
    int child = split.range().child().number();
    if (data.bootstrap().hasChildReplica(child)) {
      return false;
    }
    try (StagedReplica staged = StagedReplica.splitFrom(data, stores, format, store, entry)) {
      staged.writeSnapshot();
    }
    if (!data.bootstrap().claim(child, split.voters())) {
      DurableFiles.deleteTree(data.staged(child));
      return false;
    }
    // Starting a replica during shutdown would deadlock. In that case, the child replica
    // starts when the node restarts.
    if (!isClosed) {
      node.start(child, split.voters());
    }
    return !isClosed;
  }

  /**
   * Records that a child replica will be copied from other nodes instead of cloned from its parent.
   * Returns false if it has just been cloned, or may still be cloned.
   */
  public synchronized boolean skipCloning(int child) throws IOException {
    Layout layout = node.shards().layout();
    if (child < layout.first()) {
      return true;
    }
    // A copy needs a quorum of clones, which is lost if most of the parent's replicas give up.
    if (!data.bootstrap().hasChildReplica(child) && node.mayBeBefore(layout.parentOf(child))) {
      return false;
    }
    return data.bootstrap().claim(child, Map.of()) || !node.isPresent(child);
  }

  /** Returns whether the local parent replica has yet to apply the split that creates a shard. */
  public boolean isAboutToClone(int shard) {
    Layout layout = node.shards().layout();
    return shard >= layout.first() && node.isBefore(layout.parentOf(shard));
  }

  /**
   * Deletes the staging files left by restores and splits, unless a replica has yet to start from
   * them.
   */
  public synchronized void clearStaging() throws IOException {
    if (data.bootstrap().pending().isEmpty()) {
      DurableFiles.deleteTree(data.staging());
    }
  }

  /** Prevents further replicas from starting. */
  public synchronized void close() {
    isClosed = true;
  }
}

package org.raftbroker.engine.queue.dispatch;

import java.time.InstantSource;
import java.util.List;
import java.util.function.BiPredicate;
import java.util.function.Consumer;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.peer.Attach;
import org.raftbroker.proto.peer.DispatchResponse;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.raft.Shards;
import org.raftbroker.storage.Changes;
import org.raftbroker.time.Scheduler;

/** This node's dispatchers, one per shard. Thread-safe and non-blocking. */
public final class Dispatchers implements ApplyListener, AutoCloseable {
  /** Runs long reads. Uses two threads, so that one slow read does not delay all other reads. */
  private final Scheduler reads;

  private final ReplicatedShards shards;
  private final List<Dispatcher> byShard;
  private final NodeResources resources;

  /**
   * Creates the dispatchers without starting them.
   *
   * @param clock the cluster clock
   * @param heapBytes the approximate heap budget for the subjects and leases of all groups
   * @param payloadBytes the heap budget for messages on their way to workers
   */
  public Dispatchers(
      ReplicatedShards shards,
      InstantSource clock,
      Scheduler scheduler,
      long heapBytes,
      long payloadBytes) {
    resources = new NodeResources(payloadBytes);
    reads = scheduler.fork("group-reads", 2);
    this.shards = shards;
    byShard = shards.map(shard -> new Dispatcher(shard, clock, reads, heapBytes, resources));
  }

  /**
   * Sets the quota check, which charges the size of a new dead letter or returns false to reject
   * it.
   */
  public void useDeadLetterQuota(BiPredicate<Subject, Integer> quota) {
    resources.deadLetterQuota = quota;
  }

  public void start() {
    shards.watch(shard -> byShard.get(shard.number()).start());
  }

  /** Returns a shard's dispatcher, or throws {@link Reason#REPLICA_UNAVAILABLE}. */
  public Dispatcher get(int shard) {
    return Shards.get(byShard, shard);
  }

  /** Delegates to {@link Dispatcher#attach}. Rejects a shard that this node does not know yet. */
  public Link attach(Attach attach, Consumer<DispatchResponse> frames) {
    try {
      return get(attach.getShard()).attach(attach, frames);
    } catch (BrokerException unknown) {
      frames.accept(DispatchResponse.newBuilder().setRefusal(unknown.toProto()).build());
      return Link.ENDED;
    }
  }

  public List<Dispatcher> all() {
    return byShard;
  }

  @Override
  public void onChanged(int shard, Changes changes) {
    if (changes.split() != null) {
      byShard.get(shard).checkTerm();
    }
    if (!changes.groups().wakeups().isEmpty()) {
      byShard.get(shard).onApplied(changes.groups().wakeups());
    }
  }

  @Override
  public void close() {
    byShard.forEach(Dispatcher::close);
    reads.close();
  }
}

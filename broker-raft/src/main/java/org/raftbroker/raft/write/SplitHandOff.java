package org.raftbroker.raft.write;

import java.util.ArrayList;
import java.util.List;
import java.util.function.IntConsumer;
import org.raftbroker.message.HashRange;
import org.raftbroker.raft.command.Command;

/**
 * Hands a shard's requests to the shards that were split from it, without reordering them.
 *
 * <p>Requests for a child shard must not overtake requests that are in flight to the parent. Both
 * shards therefore hold back new requests until all in-flight batches have completed. Only the
 * parent can complete those batches, because it holds the deduplication state. The requests in the
 * parent's queue that belong to the child are then moved to the front of the child's queue.
 *
 * <p>State is guarded by the sender's lock. A parent's lock is taken before its child's lock.
 */
final class SplitHandOff {
  private final Sender sender;
  private final List<Child> children = new ArrayList<>();
  private volatile HashRange range = HashRange.ALL;
  private volatile IntConsumer onMoved = count -> {};
  private int releasedChildren;
  // Whether the leader has reported a split that this node has not registered yet.
  private boolean awaitsChild;
  private boolean awaitsParent;

  /** The owner of a shard's unsent requests. Its methods are called with its lock held. */
  interface Sender {
    /** Queues requests. Unless they go in front, fails those that their fence rejects. */
    void enqueue(List<Request> requests, boolean inFront);

    /** Removes and returns all queued requests. */
    List<Request> drain();

    /** Schedules an attempt to send the queued requests. */
    void sendSoon();
  }

  private record Child(HashRange range, SplitHandOff handOff) {}

  SplitHandOff(Sender sender) {
    this.sender = sender;
  }

  /** Implements {@link ShardWriter#begin}. */
  void begin(HashRange first, IntConsumer moveListener) {
    range = first;
    onMoved = moveListener;
  }

  HashRange range() {
    return range;
  }

  /** Records a split. Must be called before the child gets its first request. */
  void splitInto(SplitHandOff child) {
    synchronized (sender) {
      synchronized (child.sender) {
        child.awaitsParent = true;
      }
      children.add(new Child(range.child(), child));
      range = range.kept();
      awaitsChild = false;
      sender.sendSoon();
    }
  }

  /** Reports a higher shard count to the node. The caller must not hold the sender's lock. */
  void announce(int shards) {
    onMoved.accept(shards);
  }

  // -- called by the sender, with its lock held

  /**
   * Hands each child shard the new requests for its subjects, and returns the remaining requests.
   */
  List<Request> route(List<Request> requests) {
    return divide(requests, false);
  }

  /**
   * Unblocks any child shards that no longer need to wait, and returns whether this shard may send
   * new batches.
   *
   * @param isIdle whether the sender has no batch in flight
   */
  boolean advance(boolean isIdle) {
    if (awaitsParent || awaitsChild || (blocksChildren() && !isIdle)) {
      return false;
    }
    if (blocksChildren()) {
      sender.enqueue(divide(sender.drain(), true), false);
      children.subList(releasedChildren, children.size()).forEach(child -> child.handOff.release());
      releasedChildren = children.size();
    }
    return true;
  }

  /** Returns whether a split can explain why the leader rejected a command's subjects. */
  boolean mayHaveMoved(Command rejected) {
    return blocksChildren() || rejected.isWithin(range);
  }

  /**
   * Holds back requests until this node knows the split that caused a rejection. Returns the shard
   * count to {@link #announce}, or 0 if the split is known already.
   */
  int awaitSplit() {
    awaitsChild = !blocksChildren();
    return awaitsChild ? range.child().number() + 1 : 0;
  }

  private boolean blocksChildren() {
    return releasedChildren < children.size();
  }

  private List<Request> divide(List<Request> requests, boolean inFront) {
    List<Request> rest = requests;
    for (Child child : children) {
      List<Request> kept = new ArrayList<>(rest.size());
      List<Request> moved = new ArrayList<>(0);
      rest.forEach(request -> request.divide(child.range, kept, moved));
      if (!moved.isEmpty()) {
        child.handOff.inherit(moved, inFront);
      }
      rest = kept;
    }
    return rest;
  }

  // -- called by the parent

  /** Takes over requests that the parent has accepted, bypassing this shard's limits. */
  private void inherit(List<Request> requests, boolean inFront) {
    synchronized (sender) {
      // Requests added at the front are not handed to child shards yet. They are divided along with
      // the rest of the queue once the parent unblocks this shard.
      sender.enqueue(inFront ? requests : route(requests), inFront);
      sender.sendSoon();
    }
  }

  private void release() {
    synchronized (sender) {
      awaitsParent = false;
      // Check the fences again, because the parent may have abandoned earlier messages.
      sender.enqueue(sender.drain(), false);
      sender.sendSoon();
    }
  }
}

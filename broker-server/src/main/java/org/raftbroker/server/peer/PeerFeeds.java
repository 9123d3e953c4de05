package org.raftbroker.server.peer;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.raftbroker.engine.subscription.Feeds;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.consensus.ReplicaDirectory;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.time.SystemScheduler;

/**
 * Streams subjects' messages from replicas on other nodes, with one {@link ShardFeed} per shard.
 * Thread-safe.
 */
public final class PeerFeeds implements Feeds {
  private static final Duration PERIOD = Duration.ofSeconds(1);

  private final ReplicaDirectory directory;
  private final PeerConnections peers;
  private final EventLoops loops;
  private final Map<Integer, ShardFeed> feedByShard = new ConcurrentHashMap<>();

  public PeerFeeds(ReplicaDirectory directory, PeerConnections peers, EventLoops loops) {
    this.directory = directory;
    this.peers = peers;
    this.loops = loops;
  }

  @Override
  public Feed follow(int shard, Subject subject, long fromId, Receiver receiver) {
    return feedByShard.computeIfAbsent(shard, this::newFeed).follow(subject, fromId, receiver);
  }

  private ShardFeed newFeed(int shard) {
    ShardFeed created = new ShardFeed(shard, directory, peers, loops.next());
    new SystemScheduler(loops.next()).every(PERIOD, PERIOD, created::check);
    return created;
  }

  /** Ends all streams. Nothing is delivered afterwards. */
  public void close() {
    feedByShard.values().forEach(ShardFeed::close);
  }
}

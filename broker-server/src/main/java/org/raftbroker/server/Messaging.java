package org.raftbroker.server;

import org.raftbroker.config.MemoryPlan;
import org.raftbroker.engine.queue.GroupService;
import org.raftbroker.engine.queue.LeaderRouter;
import org.raftbroker.engine.queue.dispatch.Dispatchers;
import org.raftbroker.engine.retention.RetentionPolicies;
import org.raftbroker.engine.retention.Sweepers;
import org.raftbroker.engine.subscription.CursorDelivery;
import org.raftbroker.engine.subscription.pattern.PatternDelivery;
import org.raftbroker.engine.subscription.pattern.PatternReader;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.server.cluster.ClusterClock;
import org.raftbroker.server.config.NodeConfig;
import org.raftbroker.server.metrics.BrokerMetrics;
import org.raftbroker.server.peer.PeerBroadcast;
import org.raftbroker.server.peer.PeerConnections;
import org.raftbroker.server.peer.PeerFeeds;
import org.raftbroker.server.peer.PeerMatches;
import org.raftbroker.time.Scheduler;

/** What this node does with applied messages: subscriptions, consumer groups and retention. */
final class Messaging {
  final PeerFeeds feeds;
  final CursorDelivery delivery;
  final PatternReader matches;
  final PatternDelivery patterns;
  final PeerBroadcast broadcast;
  final Dispatchers dispatchers;
  final GroupService groups;
  final RetentionPolicies retention;
  final Sweepers sweepers;

  /** Notifies these components, and the database tier, of each applied entry. */
  final ApplyListener applied;

  private final ReplicatedShards shards;
  private final Int32Limit int32Limit = new Int32Limit();

  Messaging(
      NodeConfig config,
      Networking network,
      Replication replication,
      BrokerMetrics metrics,
      Scheduler scheduler) {
    shards = replication.shards();
    ClusterClock clock = replication.clock;
    PeerConnections peers = network.peers;

    feeds = new PeerFeeds(replication.directory, peers, network.loops);
    delivery = new CursorDelivery(shards, feeds, config.delivery(), clock, scheduler, metrics);
    shards.afterSplits(delivery::onSplit);
    matches = new PatternReader(shards, scheduler);
    patterns =
        new PatternDelivery(
            shards,
            matches,
            new PeerMatches(replication.directory, peers),
            clock,
            scheduler,
            metrics);
    broadcast = new PeerBroadcast(delivery, patterns, peers, clock);

    String selfId = config.self().id();
    MemoryPlan memory = config.memory();
    dispatchers = new Dispatchers(shards, clock, scheduler, memory.groups(), memory.payloads());
    LeaderRouter leaders = new LeaderRouter(selfId, shards, dispatchers, peers, scheduler);
    groups = new GroupService(leaders, clock);
    retention = new RetentionPolicies(selfId, shards, leaders::ask, scheduler);
    sweepers = new Sweepers(shards, clock, scheduler);

    ApplyListener tier =
        replication.sharedStorage == null ? ApplyListener.all() : replication.sharedStorage;
    applied = ApplyListener.all(delivery, dispatchers, matches, sweepers, int32Limit, tier);
  }

  /** Applies the tenants and their quotas, which exist only once the shards do. */
  void enforce(Security security) {
    shards.watch(shard -> shard.useTenants(() -> security.policy.get().tenants()));
    dispatchers.useDeadLetterQuota(security.quotas::storeDeadLetter);
  }

  void start() {
    delivery.start();
    dispatchers.start();
    shards.watch(shard -> groups.startRepairs(shard.number()));
    shards.watch(shard -> retention.startRepairs(shard.number()));
    sweepers.start();
  }

  /** Ends all subscriptions with a status that tells clients to resume on another node. */
  void endSubscriptions() {
    delivery.endAll(
        new BrokerException(
            Reason.SHUTTING_DOWN,
            "this node is stopping; resume on another node after the last ID received"));
    patterns.endAll(
        new BrokerException(
            Reason.SHUTTING_DOWN,
            "this node is stopping; resume on another node from the last position"));
  }

  /** Stops the work that proposes entries or reads the journal. */
  void stopBackgroundWork() {
    dispatchers.close();
    sweepers.close();
    matches.close();
  }

  void exportTo(BrokerMetrics metrics) {
    metrics.watch(delivery);
    metrics.watch(dispatchers);
    metrics.watchPatterns(patterns::subscriptions);
    metrics.watchInt32Limit(int32Limit::approaches);
    metrics.watchRetention(sweepers::isPaused);
  }
}

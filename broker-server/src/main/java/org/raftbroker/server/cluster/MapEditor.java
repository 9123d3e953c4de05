package org.raftbroker.server.cluster;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.Levels;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.Reason;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.SingleCommand;

/**
 * Updates the cluster map from any node, with a compare-and-swap that is retried on conflict.
 * Thread-safe and non-blocking.
 *
 * @param submit submits a command to the shard that stores the map
 */
public record MapEditor(
    CurrentMap current, Function<SingleCommand, CompletableFuture<Long>> submit) {
  private static final int MAX_ATTEMPTS = 20;

  /** How long to wait for another node's change to reach this node. */
  private static final long PROPAGATION_TIMEOUT_MILLIS = 1_000;

  /**
   * Applies a change to the newest map.
   *
   * @param change may be called several times, each time with a newer map. If it throws a {@link
   *     BrokerException}, the returned future fails with that exception
   * @return the changed map
   */
  public CompletableFuture<ClusterMap> change(UnaryOperator<ClusterMap> change) {
    return attempt(change, MAX_ATTEMPTS);
  }

  /**
   * Like {@link #change}, but fails only if the newest map rejects the change. This node's copy may
   * lack an update that the caller has seen on another node. A rejection costs a write, so periodic
   * tasks, which try again anyway, use {@link #change}.
   */
  public CompletableFuture<ClusterMap> changeLinearizably(UnaryOperator<ClusterMap> change) {
    AtomicReference<@Nullable BrokerException> lastRejection = new AtomicReference<>();
    return change(
            map -> {
              try {
                lastRejection.set(null);
                return change.apply(map);
              } catch (BrokerException rejection) {
                lastRejection.set(rejection);
                return map;
              }
            })
        .thenApply(changed -> {
          BrokerException rejection = lastRejection.get();
          if (rejection != null) {
            throw rejection;
          }
          return changed;
        });
  }

  private CompletableFuture<ClusterMap> attempt(UnaryOperator<ClusterMap> change, int left) {
    CurrentMap.Versioned before = current.get();
    ClusterMap changed;
    try {
      requireSupported(before.map().levels());
      changed = change.apply(before.map());
    } catch (BrokerException rejection) {
      return CompletableFuture.failedFuture(rejection);
    }
    // Write the map even if it is unchanged, because only a successful write proves that the change
    // was applied to the latest version.
    return submit
        .apply(Command.replaceClusterMap(before.version(), changed.encode()))
        .thenCompose(version -> {
          if (version != 0) {
            current.offer(version, changed);
            return CompletableFuture.completedFuture(changed);
          }
          if (left == 1) {
            return CompletableFuture.failedFuture(
                new BrokerException(
                    Reason.CONFLICT,
                    "the update repeatedly conflicted with concurrent changes to the"
                        + " cluster map; retry later"));
          }
          return current
              .newerThan(before.version(), PROPAGATION_TIMEOUT_MILLIS)
              .thenCompose(newer -> attempt(change, left - 1));
        });
  }

  /**
   * Throws if this node does not support the cluster's feature levels. This prevents outdated nodes
   * from registering, because registration updates the map.
   */
  private static void requireSupported(Levels levels) {
    if (!levels.isSupported()) {
      throw new BrokerException(
          Reason.LEVEL_UNSUPPORTED, FeatureLevel.tooHigh("the cluster", levels.target()));
    }
  }
}

package org.raftbroker.server.cluster;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.cluster.metadata.ClusterMember;
import org.raftbroker.cluster.placement.ClusterChange;
import org.raftbroker.cluster.placement.PlacementController;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes the initial cluster map, then changes it step by step until all replicas reach their
 * target placement. Active on the node that leads the shard that stores the map. It keeps no
 * important state, so the next leader can resume from the map alone. The background task may block.
 */
public final class PlacementDriver {
  private static final Logger log = LoggerFactory.getLogger(PlacementDriver.class);

  private static final Duration PERIOD = Duration.ofSeconds(1);
  private static final long CHANGE_SECONDS = 15;

  private final PlacementController controller;
  private final IntFunction<@Nullable Set<String>> settledVoters;
  private final MapEditor editor;
  private final BooleanSupplier leadsTheMap;
  private final Membership membership;

  /**
   * Creates the driver, which is idle until {@link #start} is called.
   *
   * @param leadsTheMap whether this node leads the shard that stores the map
   * @param settledVoters returns a shard's voters, or null if they are unknown or changing. May
   *     block
   */
  public PlacementDriver(
      PlacementConfig config,
      MapEditor editor,
      BooleanSupplier leadsTheMap,
      IntFunction<@Nullable Set<String>> settledVoters,
      Membership membership) {
    this.controller = new PlacementController(config.maxMoves());
    this.settledVoters = settledVoters;
    this.editor = editor;
    this.leadsTheMap = leadsTheMap;
    this.membership = membership;
  }

  public void start(Scheduler maintenance) {
    maintenance.repeat("placement", PERIOD, PERIOD, this::reconcile);
  }

  /** Makes the next placement change immediately, if one is due. Thread-safe; may block. */
  public synchronized void reconcile()
      throws InterruptedException, ExecutionException, TimeoutException {
    if (!leadsTheMap.getAsBoolean()) {
      controller.reset();
      return;
    }

    CurrentMap.Versioned before = editor.current().get();

    ClusterMap next =
        before.version() == 0 ? before.map() : decide(withoutScaledAway(before.map()));
    if (before.version() > 0 && next.equals(before.map())) {
      requireNoHeldDeparture(next);
      return;
    }
    // Skip the update if the map was modified concurrently. The next round uses the new map.
    ClusterMap after =
        editor
            .change(map -> map.equals(before.map()) ? next : map)
            .get(CHANGE_SECONDS, TimeUnit.SECONDS);
    if (after.equals(next)) {
      logChanges(before.map(), next);
    }
  }

  private ClusterMap decide(ClusterMap map) {
    Set<String> unreachable = membership.addresses().unreachable().keySet();
    Map<Integer, Set<String>> voters = new HashMap<>();
    for (int shard : controller.shardsToQuery(map, unreachable)) {
      Optional.ofNullable(settledVoters.apply(shard)).ifPresent(ids -> voters.put(shard, ids));
    }
    return controller.next(map, unreachable, voters);
  }

  /**
   * Removes the members whose pods were scaled away, as far as the replication factor allows. No
   * other observation removes a member.
   */
  private ClusterMap withoutScaledAway(ClusterMap map) {
    ClusterMap changed = map;
    for (String id : membership.scaledAway()) {
      if (changed.member(id) != null && ClusterChange.canSpare(changed, id)) {
        changed = ClusterChange.remove(changed, id);
      }
    }
    return changed;
  }

  /** Fails with the remedy if the replication factor holds up a member's departure. */
  private void requireNoHeldDeparture(ClusterMap map) {
    List<String> scaledAway = membership.scaledAway();
    for (ClusterMember member : map.members().values()) {
      if (member.state() != ClusterMember.State.ACTIVE || scaledAway.contains(member.id())) {
        ClusterChange.requireSpare(map, member.id());
      }
    }
  }

  private static void logChanges(ClusterMap before, ClusterMap after) {
    for (int shard = 0; shard < after.placements().size(); shard++) {
      if (!before.placement(shard).equals(after.placement(shard))) {
        log.atInfo()
            .addKeyValue("shard", shard)
            .addKeyValue("before", before.placement(shard))
            .addKeyValue("after", after.placement(shard))
            .log("shard placed");
      }
    }
    for (String id : before.members().keySet()) {
      if (after.member(id) == null) {
        log.atInfo().addKeyValue("member", id).log("member left the cluster");
      }
    }
  }
}

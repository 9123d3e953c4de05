package org.raftbroker.server.cluster;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.Layout;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Enters the shards that splits have made into the cluster map, from which all other nodes learn of
 * them. The parent's leader does so at once. Every node that knows of a split does so a little
 * later, in case that leader has died. Any thread; nothing blocks.
 */
public final class SplitRecorder {
  private static final Logger log = LoggerFactory.getLogger(SplitRecorder.class);

  private static final Duration PERIOD = Duration.ofMillis(100);
  private static final int PERIODS_FOR_OTHERS = 20;

  private final MapEditor editor;
  private final ReplicatedShards shards;

  // Only touched by step.
  private CompletableFuture<?> change = CompletableFuture.completedFuture(null);
  private int periodsBehind;

  public SplitRecorder(MapEditor editor, ReplicatedShards shards) {
    this.editor = editor;
    this.shards = shards;
  }

  public void start(Scheduler upkeep) {
    upkeep.every(PERIOD, PERIOD, this::step);
  }

  private void step() {
    Layout layout = shards.layout();
    int recorded = editor.current().map().placements().size();
    if (!editor.current().isKnown() || recorded >= layout.count() || !change.isDone()) {
      periodsBehind = 0;
      return;
    }
    boolean leadsParent = shards.all().get(layout.parentOf(recorded).number()).leads();
    if (leadsParent || ++periodsBehind >= PERIODS_FOR_OTHERS) {
      change =
          editor
              .change(map -> map.withShards(layout))
              .whenComplete(
                  (map, failure) -> {
                    if (failure != null) {
                      log.atDebug().setCause(failure).log("cannot record a split; retrying");
                    }
                  });
    }
  }
}

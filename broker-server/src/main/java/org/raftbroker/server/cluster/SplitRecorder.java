package org.raftbroker.server.cluster;

import java.time.Duration;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.raftbroker.message.Layout;
import org.raftbroker.raft.ReplicatedShards;
import org.raftbroker.time.Scheduler;

/**
 * Adds the shards created by splits to the cluster map, so that other nodes discover them. The
 * parent shard's leader records a split immediately. Every other node that knows of the split does
 * so after a delay, in case that leader has crashed. The task may block.
 */
public final class SplitRecorder {

  private static final Duration PERIOD = Duration.ofMillis(100);
  private static final int PERIODS_FOR_OTHERS = 20;
  private static final long CHANGE_SECONDS = 15;

  private final MapEditor editor;
  private final ReplicatedShards shards;

  // Accessed only by step().

  private int periodsBehind;

  public SplitRecorder(MapEditor editor, ReplicatedShards shards) {
    this.editor = editor;
    this.shards = shards;
  }

  public void start(Scheduler maintenance) {
    maintenance.repeat("split-recording", PERIOD, PERIOD, this::step);
  }

  private void step() throws InterruptedException, ExecutionException, TimeoutException {
    Layout layout = shards.layout();
    int recorded = editor.current().map().placements().size();
    if (!editor.current().isKnown() || recorded >= layout.count()) {
      periodsBehind = 0;
      return;
    }
    boolean leadsParent = shards.all().get(layout.parentOf(recorded).number()).status().leads();
    if (leadsParent || ++periodsBehind >= PERIODS_FOR_OTHERS) {
      var _ = editor.change(map -> map.withShards(layout)).get(CHANGE_SECONDS, TimeUnit.SECONDS);
    }
  }
}

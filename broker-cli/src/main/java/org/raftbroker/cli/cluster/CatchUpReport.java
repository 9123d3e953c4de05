package org.raftbroker.cli.cluster;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.raftbroker.cli.framework.Quantity;
import org.raftbroker.cluster.health.ClusterView;
import org.raftbroker.cluster.health.ShardReplicas;
import org.raftbroker.cluster.health.ShardReplicas.Placed;
import org.raftbroker.proto.admin.CatchUp;

/** Describes the replicas that are catching up. */
final class CatchUpReport {
  private CatchUpReport() {}

  /**
   * Returns a line per replica, such as {@code shard 0 on n3: snapshot, 1.2 GiB of 4.0 GiB at 64.0
   * MiB/s, 45s left}.
   */
  static List<String> lines(ClusterView view) {
    List<String> lines = new ArrayList<>();
    for (ShardReplicas shard : view.shards()) {
      for (Placed placed : shard.replicas()) {
        if (placed.replica().hasCatchUp()) {
          lines.add(
              "shard %s on %s: %s"
                  .formatted(
                      shard.number(), placed.memberId(), text(placed.replica().getCatchUp())));
        }
      }
    }
    return lines;
  }

  static String text(CatchUp progress) {
    return "%s, %s of %s at %s/s, %s"
        .formatted(
            progress.getKind() == CatchUp.Kind.SNAPSHOT ? "snapshot" : "log",
            Quantity.size(progress.getReceivedBytes()),
            Quantity.size(progress.getReceivedBytes() + progress.getRemainingBytes()),
            Quantity.size(progress.getBytesPerSecond()),
            progress.getRemainingSeconds() < 0
                ? "not gaining on the leader"
                : Quantity.duration(Duration.ofSeconds(progress.getRemainingSeconds())) + " left");
  }
}

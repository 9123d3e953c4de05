package org.raftbroker.server.restore;

import com.google.protobuf.TextFormat;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.raftbroker.cluster.metadata.ClusterMap;
import org.raftbroker.message.Layout;
import org.raftbroker.proto.cluster.DiskReport;
import org.raftbroker.proto.cluster.GroupCopies;
import org.raftbroker.proto.cluster.RecoveryPlan;
import org.raftbroker.proto.cluster.ShardRecovery;
import org.raftbroker.proto.cluster.ShardRecovery.Source;

/**
 * Encodes and explains recovery plans, and derives the recovered cluster's map. Has no side
 * effects.
 */
public final class RecoveryPlans {
  private RecoveryPlans() {}

  public static String encode(RecoveryPlan plan) {
    return TextFormat.printer().printToString(plan).replaceAll("\\n *", " ").strip();
  }

  /**
   * Decodes a plan. Returns empty if the text is not a plan, for example a release 1.1 restore
   * point.
   */
  public static Optional<RecoveryPlan> decode(String text) {
    try {
      return Optional.of(TextFormat.parse(text, RecoveryPlan.class))
          .filter(plan -> plan.getShardsCount() > 0);
    } catch (TextFormat.ParseException notAPlan) {
      return Optional.empty();
    }
  }

  /**
   * Returns the map of the recovered cluster, including each shard's initial replicas.
   *
   * @param layout the recovered layout, which may have more shards than the plan, if a recovered
   *     log contains splits
   */
  public static ClusterMap clusterMap(RecoveryPlan plan, Layout layout, int replicas) {
    var members =
        org.raftbroker.proto.cluster.ClusterMap.newBuilder()
            .addAllMembers(plan.getMembersList())
            .build();
    long backupMillis =
        plan.getShardsList().stream()
            .filter(shard -> shard.getSource() == Source.BACKUP)
            .mapToLong(ShardRecovery::getPointMillis)
            .max()
            .orElse(0);
    return ClusterMap.of(replicas, layout.first(), ClusterMap.of(members).members().values())
        .withShards(layout)
        .withPlacements(
            IntStream.range(0, layout.count())
                .<List<String>>mapToObj(shard -> sourceOf(plan, layout, shard).getMembersList())
                .toList())
        .withId(plan.getClusterId())
        .withBackupMillis(backupMillis);
  }

  /**
   * Adds the surviving nodes' newest group definitions to the plan, if the plan rolls shard 0 back
   * to a point before those definitions.
   */
  public static RecoveryPlan withNewerGroups(RecoveryPlan plan, List<DiskReport> reports) {
    ShardRecovery first = plan.getShards(0);
    long pointMillis =
        first.getSource() == Source.DATABASES ? first.getSnapshotMillis() : first.getPointMillis();
    List<String> clusterIds = List.of(plan.getPreviousClusterId(), plan.getClusterId());
    return reports.stream()
        .filter(report -> clusterIds.contains(report.getClusterId()))
        .map(DiskReport::getGroups)
        .filter(
            copies -> first.getSource() != Source.QUORUM && copies.getTimeMillis() > pointMillis)
        .max(Comparator.comparingLong(GroupCopies::getTimeMillis))
        .map(copies -> plan.toBuilder().setNewerGroups(copies).build())
        .orElse(plan);
  }

  /** Returns the plan for a shard, or for the shard that it was split from. */
  static ShardRecovery sourceOf(RecoveryPlan plan, Layout layout, int shard) {
    return shard < plan.getShardsCount()
        ? plan.getShards(shard)
        : sourceOf(plan, layout, layout.parentOf(shard).number());
  }

  /** Explains each shard's source, recovery point, losses and skipped IDs. */
  public static String describe(RecoveryPlan plan) {
    return IntStream.range(0, plan.getShardsCount())
        .mapToObj(shard -> "shard " + shard + "\n" + describe(plan, shard).indent(2))
        .collect(
            Collectors.joining(
                "",
                plan.getDrill()
                    ? "recovery drill: the copy only reads the databases, and cannot be backed up\n"
                    : "",
                inconsistency(plan)));
  }

  /**
   * Warns if settlements are newer than messages. A replica cannot be rolled back to another
   * shard's recovery point, and release 1.2 saved its snapshots too early.
   */
  private static String inconsistency(RecoveryPlan plan) {
    List<ShardRecovery> shards = plan.getShardsList();
    long settledMillis =
        shards.stream()
            .mapToLong(shard ->
                switch (shard.getSource()) {
                  case QUORUM -> Long.MAX_VALUE;
                  case DATABASES -> shard.getSnapshotMillis();
                  default -> shard.getPointMillis();
                })
            .max()
            .orElseThrow();
    // On empty nodes, the planner combines a backup with the databases only if they are consistent.
    long pointMillis =
        shards.stream()
            .filter(shard ->
                shard.getSource() == Source.DATABASES
                    || (shard.getSource() != Source.QUORUM && !plan.getClusterId().isEmpty()))
            .mapToLong(ShardRecovery::getPointMillis)
            .min()
            .orElse(Long.MAX_VALUE);
    return settledMillis <= pointMillis
        ? ""
        : ("warning: jobs that were settled after %s stay settled, although messages that their"
                + " workers published may be lost; repeat them with \"brokerctl groups seek\"\n")
            .formatted(Instant.ofEpochMilli(pointMillis));
  }

  private static String describe(RecoveryPlan plan, int number) {
    ShardRecovery shard = plan.getShards(number);
    if (shard.getSource() == Source.QUORUM) {
      return "source: " + source(shard) + "\nlost: nothing";
    }
    return "source: %s\nrecovery point: %s\nlost: %s\nIDs: %s"
        .formatted(
            source(shard),
            shard.getPointMillis() == 0 ? "unknown" : Instant.ofEpochMilli(shard.getPointMillis()),
            losses(
                shard,
                number == 0
                    ? "settlements, dead letters, "
                        + (plan.hasNewerGroups() ? "" : "groups, ")
                        + "retention policies, keys and permissions"
                    : "settlements and dead letters"),
            idRule(plan, shard));
  }

  static String source(ShardRecovery shard) {
    return switch (shard.getSource()) {
      case QUORUM -> "its quorum on " + String.join(", ", shard.getMembersList());
      case REPLICA -> "the replica on " + shard.getMembers(0);
      case BACKUP -> "backup " + Instant.ofEpochMilli(shard.getSnapshotMillis());
      case DATABASES -> "Cassandra and PostgreSQL";
      case UNRECOGNIZED ->
          throw new IllegalStateException("the recovery plan was created by a newer version");
    };
  }

  private static String losses(ShardRecovery shard, String metadata) {
    if (shard.getSource() != Source.DATABASES) {
      return "later messages, " + metadata;
    }
    return "later messages; "
        + (shard.getArchiveIncomplete()
            ? "earlier messages that Cassandra lacks, because it is behind PostgreSQL (MESSAGE_LOST); "
            : "")
        + "idempotency keys; "
        + (shard.getSnapshotMillis() == 0
            ? "all " + metadata
            : metadata + " after " + Instant.ofEpochMilli(shard.getSnapshotMillis()));
  }

  static String idRule(RecoveryPlan plan, ShardRecovery shard) {
    return String.format(
        Locale.ROOT,
        "each subject skips %,d IDs%s%s; this assumes that it has not used more since the recovery point (restore.skipIds)",
        shard.getMinSkippedIds(),
        shard.getEarlierSkippedIds() > 0 ? " beyond those of earlier recoveries" : "",
        plan.getFixedSkip() ? "" : ", or twice what its earlier rate suggests if that is more");
  }
}

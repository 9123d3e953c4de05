package org.raftbroker.cli.cluster;

import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cli.framework.Json;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.ClusterMember;

/** Formats a cluster's feature level, and says whether a rollback is possible. */
record UpgradeReport(ClusterDescription map) {
  String text() {
    String level = "feature level " + map.getLevel();
    if (map.getTargetLevel() > map.getLevel()) {
      return "%s, upgrading to %s; a rollback is no longer possible"
          .formatted(level, map.getTargetLevel());
    }
    if (!isUpgrading()) {
      return level;
    }
    List<String> behind = behind();
    String until =
        map.getFinalizeAtMillis() == 0
            ? "'brokerctl cluster finalize'"
            : Instant.ofEpochMilli(map.getFinalizeAtMillis())
                .truncatedTo(ChronoUnit.SECONDS)
                .toString();
    return "%s; all members %ssupport level %s; rollback possible until %s"
        .formatted(
            level,
            behind.isEmpty() ? "" : "but " + String.join(", ", behind) + " ",
            highest(),
            until);
  }

  /** Returns the upgrade status as JSON, or null if the responding node has no cluster map. */
  @Nullable Map<String, Object> json() {
    if (map.getVersion() == 0) {
      return null;
    }
    return Json.object(
        "level", map.getLevel(),
        "targetLevel", map.getTargetLevel(),
        "rollbackPossible", isUpgrading(),
        "finalizeAtMillis", map.getFinalizeAtMillis() == 0 ? null : map.getFinalizeAtMillis());
  }

  /** Returns whether a member supports a feature level above the cluster's target level. */
  private boolean isUpgrading() {
    return highest() > map.getTargetLevel();
  }

  private int highest() {
    return map.getMembersList().stream().mapToInt(ClusterMember::getSupportedLevel).max().orElse(0);
  }

  private List<String> behind() {
    return map.getMembersList().stream()
        .filter(member -> member.getSupportedLevel() < highest())
        .map(ClusterMember::getId)
        .toList();
  }
}

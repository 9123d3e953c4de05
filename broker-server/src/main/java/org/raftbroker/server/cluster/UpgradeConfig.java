package org.raftbroker.server.cluster;

import java.time.Duration;
import org.raftbroker.config.ConfigSection;

/**
 * Upgrade finalization settings. YAML section {@code upgrade}. Only the settings of the node that
 * leads shard 0 have an effect.
 *
 * @param finalizeAfter how long a rollback stays possible once all members support a higher feature
 *     level; up to 365 days, default 7 days. If 0, a rollback stays possible until an operator
 *     finalizes the upgrade
 */
public record UpgradeConfig(Duration finalizeAfter) {
  public static UpgradeConfig read(ConfigSection yaml) {
    return new UpgradeConfig(
        yaml.duration("finalizeAfter", Duration.ofDays(7), Duration.ZERO, Duration.ofDays(365)));
  }
}

package org.raftbroker.server.membership;

import java.util.Arrays;
import java.util.Locale;
import java.util.stream.Collectors;
import org.raftbroker.config.ConfigSection;

/**
 * Member discovery settings. YAML section {@code membership}, with a subsection per provider.
 *
 * @param provider {@code jgroups}, {@code serf} or {@code static}; default jgroups if this node has
 *     a gossip address, otherwise static
 */
public record MembershipConfig(Provider provider) {
  public enum Provider {
    /** In-process gossip. */
    JGROUPS,
    /** The Serf agent on this machine. */
    SERF,
    /** Uses only the configuration, and considers all listed members to be up. */
    STATIC;

    private String key() {
      return name().toLowerCase(Locale.ROOT);
    }
  }

  public static MembershipConfig read(ConfigSection yaml, boolean hasGossip) {
    Provider ifAbsent = hasGossip ? Provider.JGROUPS : Provider.STATIC;
    String text = yaml.text("provider", ifAbsent.key());
    for (Provider provider : Provider.values()) {
      if (provider.key().equals(text)) {
        if (provider == Provider.JGROUPS && !hasGossip) {
          yaml.problem(
              "provider",
              "requires a gossip address for this node: add it to its entry in"
                  + " cluster.members, or set node.gossip");
        }
        return new MembershipConfig(provider);
      }
    }
    yaml.problem(
        "provider",
        "must be one of "
            + Arrays.stream(Provider.values()).map(Provider::key).collect(Collectors.joining(", "))
            + " (default jgroups if this node has a gossip address, else static)");
    return new MembershipConfig(ifAbsent);
  }
}

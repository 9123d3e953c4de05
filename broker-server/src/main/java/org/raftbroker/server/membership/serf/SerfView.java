package org.raftbroker.server.membership.serf;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.server.membership.MemberView;
import org.raftbroker.server.membership.Membership;
import org.raftbroker.server.membership.Presence;

/**
 * Tracks the members advertised by Serf agents. A member may have moved to another agent, so the
 * member is up while any live agent advertises it. If no live agent does, the most recent change
 * determines the member's state. Not thread-safe.
 */
final class SerfView {
  private final String cluster;
  private final Membership membership;
  private Map<String, MemberView> announcedByAgent = Map.of();

  SerfView(String cluster, Membership membership) {
    this.cluster = cluster;
    this.membership = membership;
  }

  /** Compares the current Serf agent list with the previous list, and reports the differences. */
  void onMembers(List<SerfMember> agents) {
    Map<String, MemberView> before = announcedByAgent;
    Map<String, MemberView> now = new HashMap<>();
    Map<String, Member> upById = new HashMap<>();
    for (SerfMember agent : agents) {
      announced(agent)
          .ifPresent(view -> {
            now.put(agent.name(), view);
            if (view.presence() == Presence.UP) {
              upById.put(view.id(), view.member());
            }
          });
    }
    announcedByAgent = now;
    now.forEach((agent, view) -> {
      if (!view.equals(before.get(agent))) {
        report(view, upById);
      }
    });
    before.forEach((agent, view) -> {
      // Report a live member as failed if its agent no longer advertises it or is no longer
      // listed by Serf. Members that were already down have been reported before.
      if (!now.containsKey(agent) && view.presence() == Presence.UP) {
        report(new MemberView(view.member(), Presence.FAILED), upById);
      }
    });
  }

  private void report(MemberView view, Map<String, Member> upById) {
    Member up = upById.get(view.id());
    if (up == null || view.presence() == Presence.UP) {
      membership.report(view.member(), view.presence());
    } else {
      membership.report(up, Presence.UP);
    }
  }

  private Optional<MemberView> announced(SerfMember agent) {
    return SerfTags.member(cluster, agent.tags())
        .flatMap(member -> presence(agent).map(presence -> new MemberView(member, presence)));
  }

  /**
   * Returns the member's presence. A state announced by the member takes precedence over the
   * agent's status.
   */
  private static Optional<Presence> presence(SerfMember agent) {
    String state = agent.tags().getOrDefault(SerfTags.STATE, "");
    return switch (agent.status()) {
      case "left", "leaving" -> Optional.of(Presence.LEFT);
      case "alive", "failed" ->
          switch (state) {
            case SerfTags.LEFT -> Optional.of(Presence.LEFT);
            case SerfTags.STOPPED -> Optional.of(Presence.STOPPED);
            default -> Optional.of(agent.status().equals("alive") ? Presence.UP : Presence.FAILED);
          };
      default -> Optional.empty();
    };
  }
}

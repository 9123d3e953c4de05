package org.raftbroker.server.membership;

import java.time.InstantSource;
import java.util.Collection;
import java.util.List;

/** Creates a membership from a static list, in which all members are assumed to be up. */
public final class StaticMembership {
  private StaticMembership() {}

  public static Membership of(Member self, Collection<Member> listed) {
    return new Membership(self, listed, Presence.UP, InstantSource.system(), List.of());
  }
}

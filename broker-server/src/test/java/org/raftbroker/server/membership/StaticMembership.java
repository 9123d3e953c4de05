package org.raftbroker.server.membership;

import java.time.InstantSource;
import java.util.Collection;
import java.util.List;
import org.raftbroker.cluster.address.AddressBook;
import org.raftbroker.cluster.address.Member;

/** Creates a membership from a static list, in which all members are assumed to be up. */
public final class StaticMembership {
  private StaticMembership() {}

  public static Membership of(Member self, Collection<Member> listed) {
    return new Membership(
        new AddressBook(self, listed, System::nanoTime),
        Presence.UP,
        InstantSource.system(),
        List.of());
  }
}

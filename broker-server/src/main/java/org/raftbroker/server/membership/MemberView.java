package org.raftbroker.server.membership;

import org.raftbroker.cluster.address.Member;

/** This node's view of a member. */
public record MemberView(Member member, Presence presence) {
  public String id() {
    return member.id();
  }
}

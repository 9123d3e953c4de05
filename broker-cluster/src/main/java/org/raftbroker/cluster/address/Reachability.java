package org.raftbroker.cluster.address;

/** The result of this node's recent probes of a member. */
public enum Reachability {
  /** The member has not responded yet, but probing has only just started. */
  UNKNOWN,
  REACHABLE,
  /** The last probe failed, but the member responded recently. */
  SUSPECT,
  /** All probes have failed for several seconds. */
  UNREACHABLE
}

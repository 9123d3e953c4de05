package org.raftbroker.tls;

import org.jspecify.annotations.Nullable;

/**
 * How a node identifies itself to other nodes.
 *
 * @param certificates null in a cluster without security, whose nodes believe each other's names
 */
public record NodeCredentials(String cluster, String id, @Nullable NodeCertificates certificates) {
  /** Returns the name that this node tells others, which is also the URI in its certificate. */
  public String name() {
    return prefix() + id;
  }

  /** Returns the id in another node's name; null if it is not a name of this cluster. */
  public @Nullable String idIn(String name) {
    return name.startsWith(prefix()) ? name.substring(prefix().length()) : null;
  }

  private String prefix() {
    return "raftbroker://" + cluster + "/nodes/";
  }
}

package org.raftbroker.tls;

import java.time.Instant;
import java.util.Locale;

/** The owner of a verified certificate, which is valid until {@code expires}. */
public record PeerIdentity(Kind kind, String name, Instant expires) {
  public enum Kind {
    /** Signed by the nodes' authority, with the URI {@code raftbroker://CLUSTER/nodes/NAME}. */
    NODE,
    /** Signed by the nodes' authority, with the URI {@code raftbroker://CLUSTER/proxies/NAME}. */
    PROXY,
    /** Signed by the clients' authority. Named by its first URI, DNS name or e-mail address. */
    CLIENT
  }

  public boolean isNode(String id) {
    return kind == Kind.NODE && name.equals(id);
  }

  @Override
  public String toString() {
    return kind.name().toLowerCase(Locale.ROOT) + " " + name;
  }
}

package org.raftbroker.tls;

import java.time.Instant;
import java.util.Locale;

/** The identity in a verified certificate. The certificate is valid until {@code expires}. */
public record PeerIdentity(Kind kind, String name, Instant expires) {
  public enum Kind {
    /** Signed by the node CA, with the URI {@code raftbroker://CLUSTER/nodes/NAME}. */
    NODE,
    /** Signed by the node CA, with the URI {@code raftbroker://CLUSTER/proxies/NAME}. */
    PROXY,
    /** Signed by the client CA. Named by its first URI, DNS name or e-mail address. */
    CLIENT
  }

  /**
   * The wildcard name used in a certificate that is shared by all nodes. It is not a valid node ID.
   */
  private static final String ALL_NODES = "*";

  /** Returns whether the certificate's owner may act as the node with this ID. */
  public boolean isNode(String id) {
    return kind == Kind.NODE && (name.equals(id) || name.equals(ALL_NODES));
  }

  @Override
  public String toString() {
    return kind.name().toLowerCase(Locale.ROOT) + " " + name;
  }
}

package org.raftbroker.server.peer;

import io.grpc.Metadata;
import org.raftbroker.tls.NodeCredentials;

/**
 * A node's name, and the settings that must be the same on all nodes, as readable text. Each call
 * between nodes carries both.
 */
public record PeerCredentials(NodeCredentials node, String terms) {
  public static final Metadata.Key<String> NAME =
      Metadata.Key.of("raftbroker-node", Metadata.ASCII_STRING_MARSHALLER);

  /** Must match: with another number of shards, a node would search subjects in the wrong ones. */
  public static final Metadata.Key<String> TERMS =
      Metadata.Key.of("raftbroker-terms", Metadata.ASCII_STRING_MARSHALLER);

  /** Returns the metadata of a call; a new object each time, because gRPC writes to it. */
  Metadata metadata() {
    Metadata metadata = new Metadata();
    metadata.put(NAME, node.name());
    metadata.put(TERMS, terms);
    return metadata;
  }
}

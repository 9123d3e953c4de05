package org.raftbroker.server.peer;

import io.grpc.Metadata;
import java.util.Objects;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.tls.NodeCredentials;

/**
 * A node's name, its cluster's ID, and the settings that must be the same on all nodes. They are
 * sent with every call between nodes. Each value has its own header, so that later versions can add
 * more values.
 *
 * @param shards the shard count; with a different count, a node would look for subjects in the
 *     wrong shards
 * @param archiveMayDiffer whether nodes may disagree on the archive setting. This is allowed once
 *     the cluster has opened its shards, so that the archive can be enabled one node at a time
 */
public record PeerCredentials(
    NodeCredentials node, int shards, boolean archive, BooleanSupplier archiveMayDiffer) {
  public static final Metadata.Key<String> NAME = key("raftbroker-node");

  /** The intended receiver, whose address may now belong to another member. Optional. */
  static final Metadata.Key<String> CALLEE = key("raftbroker-callee");

  private static final Metadata.Key<String> CLUSTER_ID = key("raftbroker-cluster-id");
  private static final Metadata.Key<String> SHARDS = key("raftbroker-shards");
  private static final Metadata.Key<String> ARCHIVE = key("raftbroker-archive");

  public PeerCredentials(NodeCredentials node, int shards, boolean archive) {
    this(node, shards, archive, () -> false);
  }

  private static Metadata.Key<String> key(String name) {
    return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
  }

  /** Adds the credentials to a call's headers. */
  public void addTo(Metadata headers) {
    headers.put(NAME, node.name());
    headers.put(CLUSTER_ID, node.clusterId().get());
    headers.put(SHARDS, Integer.toString(shards));
    headers.put(ARCHIVE, Boolean.toString(archive));
  }

  /** Records the cluster ID of an authenticated caller. */
  public void recordCaller(String callerId, Metadata headers) {
    node.sightings().record(callerId, Objects.requireNonNullElse(headers.get(CLUSTER_ID), ""));
  }

  /**
   * Returns a description of the mismatch between the caller's credentials and this node's, or null
   * if they are compatible.
   */
  public @Nullable String mismatch(String callerId, Metadata headers) {
    String clusterId = Objects.requireNonNullElse(headers.get(CLUSTER_ID), "");
    if (node.isForeign(clusterId)) {
      return node.foreignNodeMessage(callerId, clusterId);
    }
    String callee = headers.get(CALLEE);
    if (callee != null && !callee.equals(node.id())) {
      return "the call is for node %s, but this is node %s".formatted(callee, node.id());
    }
    if (!Integer.toString(shards).equals(headers.get(SHARDS))) {
      return differs("cluster.shards", shards, headers.get(SHARDS));
    }
    return Boolean.toString(archive).equals(headers.get(ARCHIVE)) || archiveMayDiffer.getAsBoolean()
        ? null
        : differs("archive.enabled", archive, headers.get(ARCHIVE));
  }

  private static String differs(String setting, Object own, @Nullable String other) {
    return "this cluster has %s: %s, but the caller has %s; it must be the same on all nodes"
        .formatted(setting, own, other);
  }
}

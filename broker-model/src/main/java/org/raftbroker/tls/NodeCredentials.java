package org.raftbroker.tls;

import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The credentials with which a node identifies itself to its peers.
 *
 * @param certificates the node's certificates, or null in an unsecured cluster, where nodes trust
 *     each other's claimed names
 * @param clusterId supplies the cluster ID, or an empty string while it is unknown. The ID
 *     distinguishes clusters with the same name, such as a restored cluster and its original
 */
public record NodeCredentials(
    String cluster,
    String id,
    @Nullable NodeCertificates certificates,
    Supplier<String> clusterId,
    ClusterSightings sightings) {
  /** Creates the credentials of a node that does not know its cluster's ID. */
  public NodeCredentials(String cluster, String id, @Nullable NodeCertificates certificates) {
    this(cluster, id, certificates, () -> "", new ClusterSightings(System::nanoTime));
  }

  public NodeCredentials withClusterId(Supplier<String> known) {
    return new NodeCredentials(cluster, id, certificates, known, sightings);
  }

  /**
   * Returns whether an ID belongs to a different cluster. Returns false while either ID is unknown.
   */
  public boolean isForeign(String otherClusterId) {
    String own = clusterId.get();
    return !own.isEmpty() && !otherClusterId.isEmpty() && !own.equals(otherClusterId);
  }

  /**
   * Returns the error message for rejecting a node from a different cluster; see {@link
   * #isForeign}.
   */
  public String foreignNodeMessage(String otherNodeId, String otherClusterId) {
    return String.format(
        "%s belongs to cluster %s, but %s belongs to cluster %s; stop the node of the"
            + " wrong cluster, or start it with an empty directory (node.dataDir)",
        otherNodeId, otherClusterId, id, clusterId.get());
  }

  /**
   * Returns an error message for each node from a different cluster that recently contacted this
   * node.
   */
  public List<String> foreignNodes() {
    return sightings.recent().entrySet().stream()
        .filter(seen -> isForeign(seen.getValue()))
        .map(seen -> foreignNodeMessage(seen.getKey(), seen.getValue()))
        .toList();
  }

  /**
   * Returns the name that this node presents to its peers, which is also the URI in its
   * certificate.
   */
  public String name() {
    return prefix() + id;
  }

  /**
   * Extracts the node ID from a peer's name. Returns null if the name does not belong to this
   * cluster.
   */
  public @Nullable String idIn(String name) {
    return name.startsWith(prefix()) ? name.substring(prefix().length()) : null;
  }

  private String prefix() {
    return "raftbroker://" + cluster + "/nodes/";
  }
}

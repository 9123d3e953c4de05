package org.raftbroker.tls;

import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * How a node identifies itself to other nodes.
 *
 * @param certificates null in a cluster without security, whose nodes believe each other's names
 * @param clusterId tells clusters with the same name apart, such as a restored one and its
 *     original; returns an empty text until this node knows it
 */
public record NodeCredentials(
    String cluster,
    String id,
    @Nullable NodeCertificates certificates,
    Supplier<String> clusterId,
    ClusterSightings sightings) {
  /** Creates the credentials of a node that does not know its cluster's id. */
  public NodeCredentials(String cluster, String id, @Nullable NodeCertificates certificates) {
    this(cluster, id, certificates, () -> "", new ClusterSightings(System::nanoTime));
  }

  public NodeCredentials withClusterId(Supplier<String> known) {
    return new NodeCredentials(cluster, id, certificates, known, sightings);
  }

  /** Returns whether an id is of another cluster; false while one of the two ids is unknown. */
  public boolean isForeign(String otherClusterId) {
    String own = clusterId.get();
    return !own.isEmpty() && !otherClusterId.isEmpty() && !own.equals(otherClusterId);
  }

  /** Returns the explanation why this node refuses one whose cluster id {@link #isForeign}. */
  public String whyForeign(String otherNodeId, String otherClusterId) {
    return String.format(
        "%s has the data of cluster %s, but %s of cluster %s; stop the node of the wrong cluster,"
            + " or start it with an empty directory (node.dataDir)",
        otherNodeId, otherClusterId, id, clusterId.get());
  }

  /** Returns an explanation for each node of another cluster that recently made contact. */
  public List<String> foreignNodes() {
    return sightings.recent().entrySet().stream()
        .filter(seen -> isForeign(seen.getValue()))
        .map(seen -> whyForeign(seen.getKey(), seen.getValue()))
        .toList();
  }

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

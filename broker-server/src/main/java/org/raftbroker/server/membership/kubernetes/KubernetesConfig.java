package org.raftbroker.server.membership.kubernetes;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.raftbroker.config.ConfigSection;

/**
 * Settings for the Kubernetes integration, which supplements another membership provider. The YAML
 * section {@code membership.kubernetes} sets {@code enabled} and {@code labelSelector}; the rest
 * comes from the pod's environment.
 *
 * @param enabled whether the API server is used; default false. Requires a provider that detects
 *     which members are up (jgroups, serf), and {@code node.id} must be the pod name
 * @param api address of the API server, {@code https://host:port}, from the variables
 *     KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT, which every pod has
 * @param nodeName the Kubernetes node that runs this pod, from the variable KUBERNETES_NODE_NAME;
 *     if empty, its {@link ZoneLabel} is not read
 * @param statefulSet the StatefulSet whose pods are the nodes: {@code node.id} without its ordinal
 * @param labelSelector selects the pods in the namespace; default {@code
 *     app.kubernetes.io/name=raftbroker}. It must match this node's own pod
 * @param serviceAccount the directory that contains the {@link ServiceAccount} files
 * @param goneAfter how long a pod must be missing and no longer desired before its member is
 *     considered to have left permanently; 1 m. Scaling down and up again within this time moves no
 *     replicas
 */
public record KubernetesConfig(
    boolean enabled,
    String api,
    String nodeName,
    String statefulSet,
    String labelSelector,
    Path serviceAccount,
    Duration goneAfter) {
  private static final Duration GONE_AFTER = Duration.ofMinutes(1);
  private static final Path SERVICE_ACCOUNT =
      Path.of("/var/run/secrets/kubernetes.io/serviceaccount");

  /**
   * Reads the section; {@code seesMembers} indicates whether the provider detects which members are
   * up.
   */
  public static KubernetesConfig read(
      ConfigSection yaml, Map<String, String> environment, String nodeId, boolean seesMembers) {
    KubernetesConfig config =
        new KubernetesConfig(
            yaml.flag("enabled", false),
            api(environment),
            environment.getOrDefault("KUBERNETES_NODE_NAME", ""),
            Ordinals.statefulSet(nodeId).orElse(""),
            yaml.text("labelSelector", "app.kubernetes.io/name=raftbroker"),
            SERVICE_ACCOUNT,
            GONE_AFTER);
    if (config.enabled) {
      config.check(yaml, nodeId, seesMembers);
    }
    return config;
  }

  private static String api(Map<String, String> environment) {
    String host = environment.getOrDefault("KUBERNETES_SERVICE_HOST", "");
    if (host.isEmpty()) {
      return "";
    }
    String port = environment.getOrDefault("KUBERNETES_SERVICE_PORT", "443");
    return "https://" + (host.indexOf(':') < 0 ? host : "[" + host + "]") + ":" + port;
  }

  private void check(ConfigSection yaml, String nodeId, boolean seesMembers) {
    List<String> missing = new ArrayList<>();
    if (!seesMembers) {
      missing.add("membership.provider jgroups or serf, because static has no failure detection");
    }
    if (api.isEmpty()) {
      missing.add("the variable KUBERNETES_SERVICE_HOST, which every pod has");
    }
    if (statefulSet.isEmpty()) {
      missing.add("the name of this pod, such as broker-0, as node.id instead of " + nodeId);
    }
    if (!missing.isEmpty()) {
      yaml.problem("enabled", "needs " + String.join("; ", missing));
    }
  }
}

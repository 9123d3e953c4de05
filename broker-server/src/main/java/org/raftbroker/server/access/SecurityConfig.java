package org.raftbroker.server.access;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.Address;
import org.raftbroker.config.ConfigSection;
import org.raftbroker.tls.NodeCertificates;
import org.raftbroker.tls.NodeCredentials;

/**
 * Certificates and token issuers. YAML section {@code security}.
 *
 * @param certificates the directory with {@code tls.crt}, {@code tls.key} and {@code ca.crt}. If
 *     set, all ports use TLS and all callers must authenticate. Default none
 * @param clientAuthorities a PEM file with the CAs that sign client certificates; default none
 * @param insecure whether a node without certificates may listen on non-loopback addresses; default
 *     false
 */
public record SecurityConfig(
    @Nullable Path certificates,
    @Nullable Path clientAuthorities,
    boolean insecure,
    List<IssuerConfig> issuers) {
  public SecurityConfig {
    issuers = List.copyOf(issuers);
  }

  /** Reads the section for a node that listens on the given addresses. */
  public static SecurityConfig read(ConfigSection yaml, List<Address> listen) {
    SecurityConfig config =
        new SecurityConfig(
            yaml.path("certificates"),
            yaml.path("clientAuthorities"),
            yaml.flag("insecure", false),
            IssuerConfig.read(yaml.sections("issuers")));
    if (config.certificates != null) {
      if (config.insecure) {
        yaml.problem("insecure", "conflicts with security.certificates; remove one of them");
      }
    } else if (config.clientAuthorities != null || !config.issuers.isEmpty()) {
      yaml.problem(
          "certificates",
          "missing, so no client would be authenticated; create certificates with"
              + " \"brokerctl certs\"");
    } else if (!config.insecure && !listen.stream().allMatch(Address::isLoopback)) {
      yaml.problem(
          "certificates",
          "missing, and this node listens on a non-loopback address; create"
              + " certificates with \"brokerctl certs\", or allow unauthenticated access with"
              + " \"security.insecure: true\"");
    }
    return config;
  }

  /** Loads the node's certificate files, and fails if they are unusable. */
  public NodeCredentials credentials(String cluster, String id) throws IOException {
    return new NodeCredentials(
        cluster,
        id,
        certificates == null
            ? null
            : new NodeCertificates(cluster, id, certificates, clientAuthorities));
  }
}

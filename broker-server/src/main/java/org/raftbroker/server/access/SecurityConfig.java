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
 * Certificates, and the issuers of tokens. YAML section {@code security}.
 *
 * @param certificates the directory with {@code tls.crt}, {@code tls.key} and {@code ca.crt}. With
 *     it, all ports use TLS and all callers must authenticate. Default none
 * @param clientAuthorities a PEM file with the authorities that sign clients; default none
 * @param insecure whether a node without certificates may listen beyond loopback; default false
 */
public record SecurityConfig(
    @Nullable Path certificates,
    @Nullable Path clientAuthorities,
    boolean insecure,
    List<IssuerConfig> issuers) {
  public SecurityConfig {
    issuers = List.copyOf(issuers);
  }

  /** Reads the section of a node that listens on these addresses. */
  public static SecurityConfig read(ConfigSection yaml, List<Address> listen) {
    SecurityConfig config =
        new SecurityConfig(
            yaml.path("certificates"),
            yaml.path("clientAuthorities"),
            yaml.flag("insecure", false),
            IssuerConfig.read(yaml.sections("issuers")));
    if (config.certificates != null) {
      if (config.insecure) {
        yaml.problem("insecure", "contradicts security.certificates; remove one of them");
      }
    } else if (config.clientAuthorities != null || !config.issuers.isEmpty()) {
      yaml.problem(
          "certificates",
          "missing, so no client would be authenticated; create them with \"brokerctl certs\"");
    } else if (!config.insecure && !listen.stream().allMatch(Address::isLoopback)) {
      yaml.problem(
          "certificates",
          "missing, and this node listens beyond the loopback interface; create them with \"brokerctl certs\", or let everyone in with \"security.insecure: true\"");
    }
    return config;
  }

  /** Reads the files of a node; fails if they cannot be used. */
  public NodeCredentials credentials(String cluster, String id) throws IOException {
    return new NodeCredentials(
        cluster,
        id,
        certificates == null
            ? null
            : new NodeCertificates(cluster, id, certificates, clientAuthorities));
  }
}

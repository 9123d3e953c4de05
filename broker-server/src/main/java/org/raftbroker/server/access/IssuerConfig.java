package org.raftbroker.server.access;

import java.io.File;
import java.net.MalformedURLException;
import java.net.URI;
import java.net.URL;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.raftbroker.config.Address;
import org.raftbroker.config.ConfigSection;

/**
 * A JSON Web Token issuer, configured as an item of {@code security.issuers}.
 *
 * @param name the prefix of the issuer's principal names
 * @param issuer the expected {@code iss} claim
 * @param audience a value that the {@code aud} claim must contain
 * @param keys the JSON Web Key Set: a file, an HTTPS URL or a loopback URL
 * @param caFile the CA certificates for that URL; defaults to the JVM's trust store
 * @param tokenFile a bearer token for that URL, as required by the Kubernetes API server
 */
public record IssuerConfig(
    String name,
    String issuer,
    String audience,
    URI keys,
    @Nullable Path caFile,
    @Nullable Path tokenFile) {
  static List<IssuerConfig> read(List<ConfigSection> sections) {
    Set<String> names = new HashSet<>(Set.of("key", "cert", "node"));
    Set<String> issuers = new HashSet<>();
    List<IssuerConfig> all = new ArrayList<>();
    for (ConfigSection yaml : sections) {
      IssuerConfig config =
          new IssuerConfig(
              yaml.text("name", ""),
              yaml.text("issuer", ""),
              yaml.text("audience", ""),
              keys(yaml),
              yaml.path("caFile"),
              yaml.path("tokenFile"));
      if (!config.name.matches("[a-z][a-z0-9-]{0,31}") || !names.add(config.name)) {
        yaml.problem(
            "name",
            "must be a unique name of at most 32 characters from a-z, 0-9 and -, starting with a"
                + " letter; 'key', 'cert' and 'node' are reserved");
      }
      if (config.issuer.isEmpty() || !issuers.add(config.issuer)) {
        yaml.problem("issuer", "must match the tokens' iss claim and be unique");
      }
      if (config.audience.isEmpty()) {
        yaml.problem(
            "audience", "missing; without it, tokens for other services would be accepted");
      }
      all.add(config);
    }
    return all;
  }

  URL keysUrl() {
    try {
      return keys.toURL();
    } catch (MalformedURLException e) {
      throw new IllegalStateException("cannot convert the key set location to a URL", e);
    }
  }

  private static URI keys(ConfigSection yaml) {
    String text = yaml.text("keys", "");
    if (Address.isProtectedUrl(text)) {
      return URI.create(text);
    }
    if (text.isEmpty() || text.contains("://")) {
      yaml.problem("keys", "must be a file or an https URL with the issuer's JSON Web Key Set");
    }
    return new File(text).toURI();
  }
}

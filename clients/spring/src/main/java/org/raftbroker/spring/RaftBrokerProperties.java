package org.raftbroker.spring;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;

/**
 * The {@code raftbroker.*} configuration properties.
 *
 * @param addresses node addresses as {@code host:port}
 * @param timeout the overall timeout of a call, including all retries
 * @param drainTimeout how long to wait for running listeners at application shutdown
 * @param sslBundle the name of a bundle in {@code spring.ssl.bundle}; setting it enables TLS
 * @param token an API key or a JWT
 * @param tokenFile a file that contains the token, which is reread as needed
 */
@ConfigurationProperties("raftbroker")
public record RaftBrokerProperties(
    @DefaultValue("127.0.0.1:9091") List<String> addresses,
    @DefaultValue("60s") Duration timeout,
    @DefaultValue("30s") Duration drainTimeout,
    @Nullable String sslBundle,
    @Nullable String token,
    @Nullable Path tokenFile) {
  /**
   * Rejects a configuration that sets both a token and a token file, or uses a token without TLS.
   */
  public RaftBrokerProperties {
    if (token != null && token.isBlank()) {
      token = null; // a placeholder such as ${TOKEN:} may be empty
    }
    if (token != null && tokenFile != null) {
      throw new IllegalArgumentException(
          "set only one of raftbroker.token and raftbroker.token-file");
    }
    if ((token != null || tokenFile != null) && sslBundle == null) {
      throw new IllegalArgumentException(
          "a token is only sent with TLS; set raftbroker.ssl-bundle");
    }
  }

  @Override
  public String toString() {
    return "RaftBrokerProperties" + addresses; // omits the token
  }
}

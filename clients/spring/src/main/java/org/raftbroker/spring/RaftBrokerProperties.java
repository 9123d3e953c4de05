package org.raftbroker.spring;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;

/**
 * The properties {@code raftbroker.*}.
 *
 * @param addresses {@code host:port} of nodes
 * @param timeout how long a call may take, including all its attempts
 * @param drainTimeout how long running listeners may take when the application stops
 * @param sslBundle the name of a bundle in {@code spring.ssl.bundle}; with it, the client uses TLS
 * @param token an API key or a JWT
 * @param tokenFile a file with the token, which is read again when it is needed
 */
@ConfigurationProperties("raftbroker")
public record RaftBrokerProperties(
    @DefaultValue("127.0.0.1:9091") List<String> addresses,
    @DefaultValue("60s") Duration timeout,
    @DefaultValue("30s") Duration drainTimeout,
    @Nullable String sslBundle,
    @Nullable String token,
    @Nullable Path tokenFile) {
  /** Refuses two tokens, and a token without TLS. */
  public RaftBrokerProperties {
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
    return "RaftBrokerProperties" + addresses; // without the token
  }
}

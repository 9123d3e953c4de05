package org.raftbroker.server.config;

import java.net.URI;
import java.net.URISyntaxException;
import java.util.Optional;
import org.raftbroker.config.Address;
import org.raftbroker.config.ConfigSection;

/** Reads addresses from the configuration. */
final class Addresses {
  /** A placeholder for a missing address while the configuration is read. Never used afterwards. */
  static final Address NONE = new Address("none.invalid", 1);

  private Addresses() {}

  static Optional<Address> read(ConfigSection yaml, String key) {
    return Address.read(yaml, key, "", "host:port, such as 10.0.0.1:9091 or [::1]:9091");
  }

  /**
   * Reads an advertised address. Reports wildcard addresses and host names that gRPC rejects as
   * problems.
   */
  static Optional<Address> readAdvertised(ConfigSection yaml, String key) {
    Optional<Address> address = read(yaml, key);
    if (address.filter(Address::isWildcard).isPresent()) {
      yaml.problem(
          key,
          "the address is not reachable from other hosts; specify the advertised address here, and"
              + " the bind address in listen."
              + key);
    } else if (address.filter(given -> !isHostName(given.host())).isPresent()) {
      yaml.problem(
          key,
          "has a host name that gRPC rejects; use letters, digits, - and ., such as"
              + " broker-1:9091");
    }
    return address;
  }

  private static boolean isHostName(String host) {
    try {
      return new URI(null, null, host, -1, null, null, null).getHost() != null;
    } catch (URISyntaxException e) {
      return false;
    }
  }
}

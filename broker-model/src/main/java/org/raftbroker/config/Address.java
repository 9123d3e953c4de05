package org.raftbroker.config;

import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.UnknownHostException;
import java.util.Arrays;
import java.util.Optional;
import java.util.Set;

/** A host and port. An IPv6 host is stored without brackets. */
public record Address(String host, int port) {
  private static final Set<String> WILDCARDS = Set.of("0.0.0.0", "::", "0:0:0:0:0:0:0:0", "*");

  /**
   * Parses {@code host:port} or {@code [v6]:port}. Throws a descriptive {@link
   * IllegalArgumentException} for any other input.
   */
  public static Address parse(String text) {
    int colon = text.lastIndexOf(':');
    if (colon <= 0 || text.startsWith("[]") || text.chars().anyMatch(Character::isWhitespace)) {
      throw new IllegalArgumentException("\"" + text + "\" is not host:port");
    }
    String host = text.substring(0, colon);
    if (host.startsWith("[") && host.endsWith("]")) {
      host = host.substring(1, host.length() - 1);
    } else if (host.indexOf(':') >= 0) {
      throw new IllegalArgumentException(
          "\"" + text + "\" is not host:port; write an IPv6 address as [address]:port");
    }
    int port;
    try {
      port = Integer.parseInt(text.substring(colon + 1));
    } catch (NumberFormatException e) {
      throw new IllegalArgumentException("\"" + text + "\" has no port number after the colon", e);
    }
    if (port < 1 || port > 65_535) {
      throw new IllegalArgumentException("port " + port + " is out of range (1 to 65535)");
    }
    return new Address(host, port);
  }

  /**
   * Reads an address from the configuration. Returns empty if the address is absent or invalid. An
   * invalid address is recorded as a validation error, with {@code form} as the expected format.
   */
  public static Optional<Address> read(
      ConfigSection yaml, String key, String ifAbsent, String form) {
    String text = yaml.text(key, ifAbsent);
    if (text.isEmpty()) {
      return Optional.empty();
    }
    try {
      return Optional.of(parse(text));
    } catch (IllegalArgumentException e) {
      yaml.problem(key, "must be " + form + ": " + e.getMessage());
      return Optional.empty();
    }
  }

  /** Returns whether this is a wildcard address, which can only be used for listening. */
  public boolean isWildcard() {
    return WILDCARDS.contains(host);
  }

  /** Returns the address that a local client uses to reach a server bound to this address. */
  public Address fromThisMachine() {
    return isWildcard() ? new Address(host.indexOf(':') < 0 ? "127.0.0.1" : "::1", port) : this;
  }

  /** Returns whether this is a loopback address. Performs no DNS lookup. */
  public boolean isLoopback() {
    return isLoopback(host);
  }

  public static boolean isLoopback(String host) {
    return host.equals("localhost") || host.equals("::1") || host.matches("127(\\.[0-9]{1,3}){3}");
  }

  /**
   * Returns the name under which limits count a client's IP address: its /64 prefix for IPv6,
   * because one host can use all of it, and otherwise the address. Performs no DNS lookup.
   */
  public static String networkOf(String ip) {
    if (ip.indexOf(':') < 0) {
      return ip;
    }
    try {
      InetAddress parsed = InetAddress.getByName("[" + ip.replaceFirst("%.*", "") + "]");
      if (parsed instanceof Inet4Address mapped) {
        return mapped.getHostAddress();
      }
      byte[] prefix = Arrays.copyOf(Arrays.copyOf(parsed.getAddress(), 8), 16);
      return InetAddress.getByAddress(prefix).getHostAddress().replaceFirst("(:0){4}$", "::/64");
    } catch (UnknownHostException notAnAddress) {
      return ip;
    }
  }

  /**
   * Returns whether a string is a URL that is safe from tampering in transit: HTTPS, or HTTP on
   * loopback.
   */
  public static boolean isProtectedUrl(String text) {
    try {
      URI url = new URI(text);
      return url.getHost() != null
          && ("https".equals(url.getScheme())
              || ("http".equals(url.getScheme()) && isLoopback(url.getHost())));
    } catch (URISyntaxException e) {
      return false;
    }
  }

  @Override
  public String toString() {
    return (host.indexOf(':') < 0 ? host : "[" + host + "]") + ":" + port;
  }
}

package org.raftbroker.engine.policy;

import com.google.protobuf.ByteString;
import java.util.List;

/**
 * An authenticated caller.
 *
 * @param names the names that permissions can refer to: the principal's own name, followed by one
 *     name per claim
 * @param expiresAtMillis the credential's expiration time, in milliseconds since the Unix epoch
 * @param keyHash the SHA-256 of the API key; empty for other credential types
 * @param isUnrestricted whether the principal bypasses permission checks
 */
public record Principal(
    List<String> names, long expiresAtMillis, ByteString keyHash, boolean isUnrestricted) {
  public static final String KEY = "key:";
  public static final String CERTIFICATE = "cert:";
  public static final String NODE = "node:";

  /** The principal of every caller in an unsecured cluster. */
  public static final Principal ANYONE = unrestricted("anyone", Long.MAX_VALUE);

  public Principal {
    names = List.copyOf(names);
  }

  public static Principal named(List<String> names, long expiresAtMillis) {
    return new Principal(names, expiresAtMillis, ByteString.EMPTY, false);
  }

  public static Principal unrestricted(String name, long expiresAtMillis) {
    return new Principal(List.of(name), expiresAtMillis, ByteString.EMPTY, true);
  }

  public String name() {
    return names.get(0);
  }
}

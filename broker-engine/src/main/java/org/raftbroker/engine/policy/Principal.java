package org.raftbroker.engine.policy;

import com.google.protobuf.ByteString;
import java.util.List;

/**
 * An authenticated caller.
 *
 * @param names those that permissions can refer to: first its own, then one for each claim
 * @param expiresAtMillis when its credential ends, in milliseconds since 1970
 * @param keyHash the SHA-256 of its API key; empty with another credential
 * @param isUnrestricted whether it needs no permissions
 */
public record Principal(
    List<String> names, long expiresAtMillis, ByteString keyHash, boolean isUnrestricted) {
  public static final String KEY = "key:";
  public static final String CERTIFICATE = "cert:";
  public static final String NODE = "node:";

  /** Every caller of a cluster without security. */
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

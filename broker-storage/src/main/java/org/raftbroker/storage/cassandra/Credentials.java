package org.raftbroker.storage.cassandra;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.Password;

/**
 * How the broker authenticates to Cassandra.
 *
 * @param username the user name; empty if Cassandra does not use password authentication
 * @param certFile PEM client certificate chain for mTLS; null for none
 * @param keyFile the certificate's private key, as unencrypted PKCS#8
 */
public record Credentials(
    String username, Password password, @Nullable Path certFile, @Nullable Path keyFile) {
  public static final Credentials NONE = new Credentials("", Password.NONE);

  public Credentials(String username, Password password) {
    this(username, password, null, null);
  }

  boolean isNone() {
    return username.isEmpty();
  }
}

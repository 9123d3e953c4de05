package org.raftbroker.server.membership.kubernetes;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import javax.net.ssl.SSLContext;
import org.raftbroker.config.Secret;
import org.raftbroker.tls.Authorities;
import org.raftbroker.tls.Pem;

/**
 * The files that a pod and the API server use to authenticate each other. The files are reread on
 * every use.
 */
record ServiceAccount(Path directory) {
  /**
   * Maximum size of a service account file. Real tokens and CA bundles are only a few kilobytes.
   */
  private static final long MAX_BYTES = 1024 * 1024;

  /** Returns the current token. Kubernetes rotates it long before it expires. */
  String token() throws IOException {
    return text(directory.resolve("token"));
  }

  String namespace() throws IOException {
    return text(directory.resolve("namespace"));
  }

  /** Returns the certificates as text, so that a change can be detected. */
  String ca() throws IOException {
    return text(directory.resolve("ca.crt"));
  }

  /** Returns a context that only trusts certificates signed by a CA in {@code ca}. */
  SSLContext trust(String ca) throws IOException {
    return new Authorities(new Pem(directory.resolve("ca.crt"), new Secret(ca))).context();
  }

  private static String text(Path file) throws IOException {
    if (!Files.isRegularFile(file)) {
      throw new IOException(
          what(file)
              + " does not exist; Kubernetes mounts it into the pod, unless"
              + " automountServiceAccountToken is false");
    }
    if (Files.size(file) > MAX_BYTES) {
      throw new IOException(what(file) + " is larger than " + MAX_BYTES + " bytes");
    }
    String text = Files.readString(file).strip();
    if (text.isEmpty()) {
      throw new IOException(what(file) + " is empty");
    }
    return text;
  }

  private static String what(Path file) {
    return "the service account's file " + file;
  }
}

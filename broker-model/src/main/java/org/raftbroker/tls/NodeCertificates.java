package org.raftbroker.tls;

import java.io.IOException;
import java.nio.file.Path;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.net.ssl.SSLSession;
import javax.net.ssl.TrustManager;
import org.jspecify.annotations.Nullable;

/** A node's certificate and trusted CAs, as last loaded from their files. Thread-safe. */
public final class NodeCertificates {
  /** Subject alternative name types in order of preference: URI, DNS name, e-mail (RFC 5280). */
  private static final List<Integer> NAME_TYPES = List.of(6, 2, 1);

  private final String nodeId;
  private final String prefix;
  private final Path directory;
  private final @Nullable Path clientAuthorities;
  private final ReloadingKeyManager own = new ReloadingKeyManager();
  private volatile Loaded loaded;

  private record Texts(Pem chain, Pem key, Pem nodes, @Nullable Pem clients) {}

  private record Loaded(
      Texts texts, Authorities nodes, @Nullable Authorities clients, Instant expires) {}

  /**
   * Reads the files.
   *
   * @param directory the directory that contains {@code tls.crt}, {@code tls.key}, and the node CAs
   *     in {@code ca.crt}
   * @param clientAuthorities the client CAs, or null if client certificates are not accepted
   * @throws IOException if a file cannot be used, or other nodes would reject the certificate
   */
  public NodeCertificates(
      String cluster, String nodeId, Path directory, @Nullable Path clientAuthorities)
      throws IOException {
    this.nodeId = nodeId;
    this.prefix = "raftbroker://" + cluster + "/";
    this.directory = directory;
    this.clientAuthorities = clientAuthorities;
    this.loaded = load(read());
  }

  /**
   * Reloads the files for new connections, and returns whether their content changed.
   *
   * @throws IOException in the same cases as the constructor; the previous certificates remain in
   *     use
   */
  public synchronized boolean reload() throws IOException {
    Texts now = read();
    if (now.equals(loaded.texts)) {
      return false;
    }
    loaded = load(now);
    return true;
  }

  private Texts read() throws IOException {
    return new Texts(
        Pem.read(directory.resolve("tls.crt")),
        Pem.read(directory.resolve("tls.key")),
        Pem.read(directory.resolve("ca.crt")),
        clientAuthorities == null ? null : Pem.read(clientAuthorities));
  }

  private Loaded load(Texts texts) throws IOException {
    X509Certificate[] chain = texts.chain.certificates();
    Authorities nodes = new Authorities(texts.nodes);
    Authorities clients = texts.clients == null ? null : new Authorities(texts.clients);
    try {
      requireNode(holder(chain, nodes, null), nodeId);
      nodes.checkServer(chain);
    } catch (CertificateException e) {
      throw new IOException(
          String.format(
              "nodes or clients would reject %s: %s; it must be valid for server and client"
                  + " authentication, be signed by ca.crt, and have the URI %snodes/%s"
                  + " (brokerctl certs)",
              texts.chain.file(), e.getMessage(), prefix, nodeId),
          e);
    }
    own.replace(texts.key.keyOf(chain[0]), chain);
    return new Loaded(texts, nodes, clients, nodes.expiryOf(chain));
  }

  /** Returns when this node's certificate, or one of its CAs, expires. */
  public Instant expires() {
    return loaded.expires;
  }

  /**
   * Verifies the peer's certificate and returns its identity, or null if the peer has no
   * certificate.
   */
  public @Nullable PeerIdentity holder(SSLSession session) throws CertificateException {
    try {
      Certificate[] chain = session.getPeerCertificates();
      return holder(Arrays.copyOf(chain, chain.length, X509Certificate[].class));
    } catch (SSLPeerUnverifiedException none) {
      return null;
    }
  }

  /** Verifies a chain and returns the identity in its leaf certificate. */
  public PeerIdentity holder(X509Certificate[] chain) throws CertificateException {
    Loaded now = loaded;
    return holder(chain, now.nodes, now.clients);
  }

  private PeerIdentity holder(
      X509Certificate[] chain, Authorities nodes, @Nullable Authorities clients)
      throws CertificateException {
    String name = name(chain[0]);
    Instant expires = chain[0].getNotAfter().toInstant();
    String last = name.substring(name.lastIndexOf('/') + 1);
    boolean isNode = name.equals(prefix + "nodes/" + last);
    if (isNode || name.equals(prefix + "proxies/" + last)) {
      nodes.check(chain);
      return new PeerIdentity(
          isNode ? PeerIdentity.Kind.NODE : PeerIdentity.Kind.PROXY, last, expires);
    }
    if (clients == null) {
      throw new CertificateException(name + " is not a node of this cluster");
    }
    clients.check(chain);
    return new PeerIdentity(PeerIdentity.Kind.CLIENT, name, clients.expiryOf(chain));
  }

  private static String name(X509Certificate certificate) throws CertificateException {
    Collection<List<?>> names =
        Objects.requireNonNullElse(certificate.getSubjectAlternativeNames(), List.of());
    return NAME_TYPES.stream()
        .flatMap(type -> names.stream().filter(name -> type.equals(name.get(0))))
        .map(name -> name.get(1).toString())
        .findFirst()
        .orElseThrow(
            () -> new CertificateException("the certificate has no subject alternative name"));
  }

  private static void requireNode(PeerIdentity holder, String id) throws CertificateException {
    if (!holder.isNode(id)) {
      throw new CertificateException(
          "the certificate belongs to " + holder + ", not to node " + id);
    }
  }

  /** Returns a key manager that presents this node's latest certificate. */
  public KeyManager own() {
    return own;
  }

  /** Returns a trust manager that accepts every certificate that has a {@link PeerIdentity}. */
  public TrustManager anyHolder() {
    return new CertificateCheck(this::holder);
  }

  /** Returns a trust manager that accepts only the given node. */
  public TrustManager only(String id) {
    return new CertificateCheck(chain -> requireNode(holder(chain), id));
  }

  /**
   * Returns a new TLS context, so that earlier sessions with possibly outdated certificates are not
   * resumed.
   */
  public SSLContext context() {
    return Authorities.context(new KeyManager[] {own}, anyHolder());
  }
}

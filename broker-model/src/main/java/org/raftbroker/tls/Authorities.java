package org.raftbroker.tls;

import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** Certificate authorities that are trusted for one purpose. Thread-safe. */
public final class Authorities {
  private final X509TrustManager trust;

  public Authorities(Pem file) throws IOException {
    try {
      KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
      store.load(null, null);
      for (X509Certificate authority : file.certificates()) {
        store.setCertificateEntry("ca-" + store.size(), authority);
      }
      TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
      factory.init(store);
      trust = (X509TrustManager) factory.getTrustManagers()[0];
    } catch (GeneralSecurityException e) {
      throw new IOException(
          "cannot load CA certificates from " + file.file() + ": " + e.getMessage(), e);
    }
  }

  /** Returns a client context that trusts only these CAs and presents no certificate. */
  public SSLContext context() {
    return context(new KeyManager[0], trust);
  }

  /** Returns a client context that trusts only these CAs and presents the given certificate. */
  public SSLContext context(Pem certificate, Pem key) throws IOException {
    X509Certificate[] chain = certificate.certificates();
    ReloadingKeyManager own = new ReloadingKeyManager();
    own.replace(key.keyOf(chain[0]), chain);
    return context(new KeyManager[] {own}, trust);
  }

  static SSLContext context(KeyManager[] own, TrustManager others) {
    try {
      SSLContext context = SSLContext.getInstance("TLS");
      context.init(own, new TrustManager[] {others}, null);
      return context;
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("TLS is not available in this JVM", e);
    }
  }

  /** Returns when the first certificate of a chain expires, including the CA that issued it. */
  Instant expiryOf(X509Certificate[] chain) {
    List<Instant> expiries = new ArrayList<>();
    for (X509Certificate certificate : chain) {
      expiries.add(notAfter(certificate));
      // During a renewal, the bundle contains the CA twice.
      Optional<Instant> trustedUntil =
          Stream.of(trust.getAcceptedIssuers())
              .filter(
                  ca -> ca.getSubjectX500Principal().equals(certificate.getIssuerX500Principal()))
              .map(Authorities::notAfter)
              .max(Comparator.naturalOrder());
      if (trustedUntil.isPresent()) {
        expiries.add(trustedUntil.get());
        break; // the rest of the chain is not needed
      }
    }
    return Collections.min(expiries);
  }

  private static Instant notAfter(X509Certificate certificate) {
    return certificate.getNotAfter().toInstant();
  }

  /** Verifies that a chain also permits server authentication. */
  void checkServer(X509Certificate[] chain) throws CertificateException {
    trust.checkServerTrusted(chain, "UNKNOWN");
  }

  /**
   * Verifies that a chain is signed by one of the CAs, is currently valid, and permits client
   * authentication.
   */
  void check(X509Certificate[] chain) throws CertificateException {
    // Check the validity period first, because that error message includes the date.
    chain[0].checkValidity();
    trust.checkClientTrusted(chain, "UNKNOWN");
  }
}

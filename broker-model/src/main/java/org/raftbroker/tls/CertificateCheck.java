package org.raftbroker.tls;

import java.net.Socket;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.X509ExtendedTrustManager;

/**
 * A trust manager that verifies the peer's certificate chain during a handshake. Host names are
 * ignored.
 */
final class CertificateCheck extends X509ExtendedTrustManager {
  private final Rule rule;

  interface Rule {
    void check(X509Certificate[] chain) throws CertificateException;
  }

  CertificateCheck(Rule rule) {
    this.rule = rule;
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String type) throws CertificateException {
    rule.check(chain);
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String type, Socket socket)
      throws CertificateException {
    rule.check(chain);
  }

  @Override
  public void checkClientTrusted(X509Certificate[] chain, String type, SSLEngine engine)
      throws CertificateException {
    checkWithoutResumption(chain, engine);
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
    rule.check(chain);
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String type, Socket socket)
      throws CertificateException {
    rule.check(chain);
  }

  @Override
  public void checkServerTrusted(X509Certificate[] chain, String type, SSLEngine engine)
      throws CertificateException {
    checkWithoutResumption(chain, engine);
  }

  /**
   * Verifies the chain and disables session resumption, because a resumed session would keep using
   * the old certificate after a renewal.
   */
  private void checkWithoutResumption(X509Certificate[] chain, SSLEngine engine)
      throws CertificateException {
    rule.check(chain);
    engine.getHandshakeSession().invalidate();
  }

  @Override
  public X509Certificate[] getAcceptedIssuers() {
    // Advertise no CAs in the handshake, because the trusted CAs can change.
    return new X509Certificate[0];
  }
}

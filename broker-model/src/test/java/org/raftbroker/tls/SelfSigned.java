package org.raftbroker.tls;

import io.netty.pkitesting.CertificateBuilder;
import io.netty.pkitesting.X509Bundle;

/** Certificates for test databases. */
public final class SelfSigned {
  private SelfSigned() {}

  /** Returns a new self-signed certificate for 127.0.0.1. */
  public static X509Bundle forLoopback() {
    try {
      return new CertificateBuilder()
          .subject("CN=database")
          .addSanIpAddress("127.0.0.1")
          .setIsCertificateAuthority(true)
          .buildSelfSigned();
    } catch (Exception e) {
      throw new IllegalStateException(e);
    }
  }
}

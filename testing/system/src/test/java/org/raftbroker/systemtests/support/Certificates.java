package org.raftbroker.systemtests.support;

import io.grpc.ChannelCredentials;
import io.grpc.TlsChannelCredentials;
import io.grpc.netty.GrpcSslContexts;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.pkitesting.CertificateBuilder;
import io.netty.pkitesting.X509Bundle;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.security.cert.X509Certificate;
import java.util.Base64;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.jspecify.annotations.Nullable;

/** A certificate authority for tests, which signs the certificates of Envoy and its clients. */
public final class Certificates {
  private final X509Bundle authority;
  private final X509Bundle server;

  public Certificates() {
    try {
      authority =
          new CertificateBuilder()
              .subject("CN=RaftBroker tests")
              .setIsCertificateAuthority(true)
              .buildSelfSigned();
    } catch (Exception e) {
      throw new IllegalStateException("no certificate for an authority", e);
    }
    server = signed(new CertificateBuilder().subject("CN=envoy").addSanIpAddress("127.0.0.1"));
  }

  /**
   * Writes the files that Envoy needs: its certificate, its key, and the CA for client
   * certificates.
   */
  public void writeServers(Path directory) {
    write(directory, server);
  }

  /** Writes the certificate, key and CA files for the named client. */
  public void writeClients(Path directory, String name) {
    write(directory, signed(new CertificateBuilder().subject("CN=" + name)));
  }

  private void write(Path directory, X509Bundle own) {
    try {
      Files.createDirectories(directory);
      Files.writeString(directory.resolve("tls.crt"), own.getCertificatePathPEM());
      Files.writeString(directory.resolve("tls.key"), own.getPrivateKeyPEM());
      Files.writeString(directory.resolve("ca.crt"), authority.getCertificatePEM());
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /**
   * Returns the TLS settings for a gRPC client.
   *
   * @param name name in the client's certificate; null for no certificate
   */
  SslContext ofClient(@Nullable String name) {
    SslContextBuilder context = GrpcSslContexts.forClient().trustManager(authority());
    if (name != null) {
      X509Bundle own = signed(new CertificateBuilder().subject("CN=" + name));
      context.keyManager(own.getKeyPair().getPrivate(), own.getCertificatePath());
    }
    try {
      return context.build();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Returns Java client credentials with a certificate issued to the given name. */
  public ChannelCredentials ofJavaClient(String name) {
    X509Bundle own = signed(new CertificateBuilder().subject("CN=" + name));
    try {
      return TlsChannelCredentials.newBuilder()
          .trustManager(pem(authority.getCertificatePEM()))
          .keyManager(pem(own.getCertificatePathPEM()), pem(own.getPrivateKeyPEM()))
          .build();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static InputStream pem(String text) {
    return new ByteArrayInputStream(text.getBytes(StandardCharsets.US_ASCII));
  }

  /** Returns the TLS settings for an HTTP client without a certificate. */
  public SSLContext ofBrowser() {
    try {
      KeyStore trusted = KeyStore.getInstance("PKCS12");
      trusted.load(null, null);
      trusted.setCertificateEntry("authority", authority());
      TrustManagerFactory trust =
          TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
      trust.init(trusted);
      SSLContext context = SSLContext.getInstance("TLS");
      context.init(null, trust.getTrustManagers(), null);
      return context;
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException(e);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Returns the argument that makes Chromium trust this Envoy, although its CA is unknown. */
  public String asChromiumArgument() {
    try {
      byte[] key = server.getKeyPair().getPublic().getEncoded();
      byte[] hash = MessageDigest.getInstance("SHA-256").digest(key);
      return "--ignore-certificate-errors-spki-list=" + Base64.getEncoder().encodeToString(hash);
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException(e);
    }
  }

  private X509Certificate authority() {
    return authority.getCertificate();
  }

  private X509Bundle signed(CertificateBuilder certificate) {
    try {
      return certificate.buildIssuedBy(authority);
    } catch (Exception e) {
      throw new IllegalStateException("no certificate from the authority", e);
    }
  }
}

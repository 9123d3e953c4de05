package org.raftbroker.tls;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.raftbroker.config.Secret;

/**
 * The contents of a PEM file with certificates or a private key (RFC 7468). Errors include the file
 * name.
 */
public record Pem(Path file, Secret text) {
  private static final Pattern KEY = Pattern.compile("-----BEGIN PRIVATE KEY-----([^-]+)-----END");

  public static Pem read(Path file) throws IOException {
    if (!Files.isRegularFile(file) || !Files.isReadable(file)) {
      throw new IOException(file + " does not exist or is not readable by this user");
    }
    return new Pem(file, new Secret(Files.readString(file, StandardCharsets.ISO_8859_1)));
  }

  /** Returns the certificates in file order. The result is never empty. */
  public X509Certificate[] certificates() throws IOException {
    try {
      return certificates(text.reveal());
    } catch (CertificateException e) {
      throw new IOException(file + " is not a list of PEM certificates: " + e.getMessage(), e);
    }
  }

  /** Parses the certificates in order of appearance. The result is never empty. */
  public static X509Certificate[] certificates(String text) throws CertificateException {
    X509Certificate[] found =
        CertificateFactory.getInstance("X.509")
            .generateCertificates(
                new ByteArrayInputStream(text.getBytes(StandardCharsets.ISO_8859_1)))
            .toArray(new X509Certificate[0]);
    if (found.length == 0) {
      throw new CertificateException("it contains no certificate");
    }
    return found;
  }

  /**
   * Returns the private key, which must be an RSA or EC key in PKCS#8 format and must match {@code
   * certificate}.
   */
  public PrivateKey keyOf(X509Certificate certificate) throws IOException {
    Matcher found = KEY.matcher(text.reveal());
    if (!found.find()) {
      throw new IOException(
          file
              + " contains no unencrypted PKCS#8 key; convert it with \"openssl pkcs8"
              + " -topk8 -nocrypt\"");
    }
    String algorithm = certificate.getPublicKey().getAlgorithm();
    try {
      PrivateKey key =
          KeyFactory.getInstance(algorithm)
              .generatePrivate(
                  new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(found.group(1))));
      Signature probe =
          Signature.getInstance(algorithm.equals("EC") ? "SHA256withECDSA" : "SHA256withRSA");
      probe.initSign(key);
      byte[] signed = probe.sign();
      probe.initVerify(certificate.getPublicKey());
      if (!probe.verify(signed)) {
        throw new IOException(file + " contains a key that does not match the certificate");
      }
      return key;
    } catch (GeneralSecurityException | IllegalArgumentException e) {
      throw new IOException(
          file + " does not contain an RSA or EC key that matches the certificate", e);
    }
  }
}

package org.raftbroker.cli.security;

import java.io.IOException;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.spec.PKCS8EncodedKeySpec;
import java.time.Duration;
import java.time.Instant;
import java.util.Base64;
import java.util.Date;
import java.util.List;
import java.util.UUID;
import org.bouncycastle.asn1.x500.X500Name;
import org.bouncycastle.asn1.x509.BasicConstraints;
import org.bouncycastle.asn1.x509.ExtendedKeyUsage;
import org.bouncycastle.asn1.x509.Extension;
import org.bouncycastle.asn1.x509.GeneralName;
import org.bouncycastle.asn1.x509.GeneralNames;
import org.bouncycastle.asn1.x509.KeyPurposeId;
import org.bouncycastle.asn1.x509.KeyUsage;
import org.bouncycastle.cert.X509CertificateHolder;
import org.bouncycastle.cert.X509v3CertificateBuilder;
import org.bouncycastle.cert.jcajce.JcaX509ExtensionUtils;
import org.bouncycastle.cert.jcajce.JcaX509v3CertificateBuilder;
import org.bouncycastle.operator.OperatorCreationException;
import org.bouncycastle.operator.jcajce.JcaContentSignerBuilder;

/**
 * A certificate authority whose certificate and key are stored in files. All keys use the P-256
 * curve.
 */
record CertificateAuthority(
    String certificatePem, X509CertificateHolder certificate, PrivateKey key) {
  private static final Duration LIFETIME = Duration.ofDays(3650);

  /** How far certificates are backdated, so that machines whose clocks are behind accept them. */
  private static final Duration BACKDATING = Duration.ofHours(1);

  /**
   * Reads {@code NAME.crt} and {@code NAME.key}, or creates them if the certificate does not exist.
   */
  static CertificateAuthority open(Path directory, String name)
      throws IOException, GeneralSecurityException {
    Path certificate = directory.resolve(name + ".crt");
    Path key = directory.resolve(name + ".key");
    if (!Files.exists(certificate)) {
      KeyPair keys = newKeys();
      X500Name subject = new X500Name("CN=RaftBroker " + name + " " + UUID.randomUUID());
      write(key, pem("PRIVATE KEY", keys.getPrivate().getEncoded()));
      write(
          certificate,
          sign(
              draft(subject, subject, keys.getPublic(), LIFETIME)
                  .addExtension(Extension.basicConstraints, true, new BasicConstraints(0))
                  .addExtension(Extension.keyUsage, true, new KeyUsage(KeyUsage.keyCertSign)),
              keys.getPrivate()));
    }
    String text = Files.readString(certificate);
    return new CertificateAuthority(
        text,
        new X509CertificateHolder(firstBlock(text)),
        KeyFactory.getInstance("EC")
            .generatePrivate(new PKCS8EncodedKeySpec(firstBlock(Files.readString(key)))));
  }

  /**
   * Writes a new {@code tls.key}, and its {@code tls.crt} with the given subject alternative names.
   */
  void issue(Path directory, List<GeneralName> names, Duration lifetime, KeyPurposeId... purposes)
      throws IOException, GeneralSecurityException {
    KeyPair keys = newKeys();
    String signed =
        sign(
            draft(
                    certificate.getSubject(),
                    new X500Name("CN=" + directory.getFileName()),
                    keys.getPublic(),
                    lifetime)
                .addExtension(
                    Extension.authorityKeyIdentifier,
                    false,
                    new JcaX509ExtensionUtils()
                        .createAuthorityKeyIdentifier(certificate.getSubjectPublicKeyInfo()))
                .addExtension(Extension.keyUsage, true, new KeyUsage(KeyUsage.digitalSignature))
                .addExtension(Extension.extendedKeyUsage, false, new ExtendedKeyUsage(purposes))
                .addExtension(
                    Extension.subjectAlternativeName,
                    false,
                    new GeneralNames(names.toArray(GeneralName[]::new))),
            key);
    write(directory.resolve("tls.key"), pem("PRIVATE KEY", keys.getPrivate().getEncoded()));
    write(directory.resolve("tls.crt"), signed);
  }

  /** Writes the CA certificate to a file, for use as a trust anchor. */
  void copyTo(Path file) throws IOException {
    write(file, certificatePem);
  }

  private static KeyPair newKeys() throws GeneralSecurityException {
    KeyPairGenerator generator = KeyPairGenerator.getInstance("EC");
    generator.initialize(256);
    return generator.generateKeyPair();
  }

  private static X509v3CertificateBuilder draft(
      X500Name issuer, X500Name subject, PublicKey key, Duration lifetime)
      throws IOException, GeneralSecurityException {
    Instant now = Instant.now();
    return new JcaX509v3CertificateBuilder(
            issuer,
            new BigInteger(127, new SecureRandom()),
            Date.from(now.minus(BACKDATING)),
            Date.from(now.plus(lifetime)),
            subject,
            key)
        .addExtension(
            Extension.subjectKeyIdentifier,
            false,
            new JcaX509ExtensionUtils().createSubjectKeyIdentifier(key));
  }

  private static String sign(X509v3CertificateBuilder draft, PrivateKey key)
      throws IOException, GeneralSecurityException {
    try {
      return pem(
          "CERTIFICATE",
          draft.build(new JcaContentSignerBuilder("SHA256withECDSA").build(key)).getEncoded());
    } catch (OperatorCreationException e) {
      throw new GeneralSecurityException(e);
    }
  }

  private static String pem(String label, byte[] content) {
    return "-----BEGIN %1$s-----\n%2$s\n-----END %1$s-----\n"
        .formatted(label, Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(content));
  }

  private static byte[] firstBlock(String pem) {
    return Base64.getMimeDecoder()
        .decode(pem.replaceAll("(?s)-----BEGIN[ A-Z]+-----|-----END.*", ""));
  }

  /**
   * Replaces a file atomically, because a node may be reading it. The new file is readable only by
   * its owner.
   */
  private static void write(Path file, String text) throws IOException {
    Path next =
        Files.createTempFile(
            Files.createDirectories(file.toAbsolutePath().getParent()), ".", ".new");
    Files.move(Files.writeString(next, text), file, StandardCopyOption.ATOMIC_MOVE);
  }
}

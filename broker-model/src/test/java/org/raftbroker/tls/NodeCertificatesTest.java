package org.raftbroker.tls;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.netty.pkitesting.CertificateBuilder;
import io.netty.pkitesting.X509Bundle;
import java.io.IOException;
import java.net.URISyntaxException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class NodeCertificatesTest {
  private final X509Bundle authority = SelfSigned.forLoopback();
  @TempDir private Path directory;

  @Test
  void loadsRenewedCertificateWithSameKey() throws Exception {
    X509Bundle first = node("n1").buildIssuedBy(authority);
    NodeCertificates files = start(first);
    Instant renewedUntil = inHours(2);

    writeCertificate(
        node("n1")
            .publicKey(first.getKeyPair().getPublic())
            .notAfter(renewedUntil)
            .buildIssuedBy(authority));

    assertThat(files.reload()).isTrue();
    assertThat(files.expires()).isEqualTo(renewedUntil);
    assertThat(files.reload()).isFalse();
  }

  @Test
  void ignoresPartiallyWrittenRenewal() throws Exception {
    X509Bundle first = node("n1").buildIssuedBy(authority);
    NodeCertificates files = start(first);

    writeCertificate(node("n1").buildIssuedBy(authority));

    assertThatThrownBy(files::reload)
        .hasMessageEndingWith("tls.key contains a key that does not match the certificate");
    var own = (ReloadingKeyManager) files.own();
    assertThat(
            own.getCertificateChain(own.getServerAliases("EC", new java.security.Principal[0])[0]))
        .contains(first.getCertificate());
  }

  @Test
  void startupFailsWithCertificateThatPeersWouldReject() {
    assertThatThrownBy(() -> start(node("n2").buildIssuedBy(authority)))
        .hasMessageContaining("belongs to node n2, not to node n1");
    assertThatThrownBy(() -> start(node("n1").buildIssuedBy(SelfSigned.forLoopback())))
        .hasMessageContaining("signed by ca.crt");
    assertThatThrownBy(() ->
            start(node("n1").notAfter(Instant.now().minusSeconds(60)).buildIssuedBy(authority)))
        .hasMessageContaining("NotAfter");
  }

  @Test
  void rejectsPeerWithUnexpectedNodeId() throws Exception {
    var check = (CertificateCheck) start(node("n1").buildIssuedBy(authority)).only("n2");

    check.checkServerTrusted(node("n2").buildIssuedBy(authority).getCertificatePath(), "EC");
    assertThatThrownBy(() ->
            check.checkServerTrusted(
                node("n3").buildIssuedBy(authority).getCertificatePath(), "EC"))
        .hasMessageContaining("not to node n2");
  }

  @Test
  void sharedNodeCertificateAuthenticatesOnlyClusterNodes() throws Exception {
    X509Bundle shared = node("*").buildIssuedBy(authority);
    X509Bundle ofAllProxies =
        new CertificateBuilder()
            .subject("CN=proxies")
            .addSanUriName("raftbroker://test/proxies/*")
            .buildIssuedBy(authority);

    var check = (CertificateCheck) start(shared).only("n2");

    check.checkServerTrusted(shared.getCertificatePath(), "EC");
    assertThatThrownBy(() -> check.checkServerTrusted(ofAllProxies.getCertificatePath(), "EC"))
        .hasMessageContaining("not to node n2");
  }

  /** Regression test: seconds before an intermediate CA expired, the metric showed a year. */
  @Test
  void expiresWithTheFirstCertificateOfItsChain() throws Exception {
    NodeCertificates files =
        start(node("n1").notAfter(inHours(1_000_000)).buildIssuedBy(authority));
    assertThat(files.expires()).isEqualTo(authority.getCertificate().getNotAfter().toInstant());
    Instant soon = inHours(1);
    X509Bundle intermediate =
        new CertificateBuilder()
            .subject("CN=intermediate")
            .setIsCertificateAuthority(true)
            .notAfter(soon)
            .buildIssuedBy(authority);

    assertThat(start(node("n1").buildIssuedBy(intermediate)).expires()).isEqualTo(soon);
  }

  @Test
  void rejectsACertificateThatCannotServe() {
    assertThatThrownBy(
            () -> start(node("n1").addExtendedKeyUsageClientAuth().buildIssuedBy(authority)))
        .hasMessageContaining("TLS server");
  }

  private static Instant inHours(int hours) {
    return Instant.ofEpochSecond(Instant.now().getEpochSecond() + 3600L * hours);
  }

  private static CertificateBuilder node(String id) throws URISyntaxException {
    return new CertificateBuilder()
        .subject("CN=" + id)
        .addSanUriName("raftbroker://test/nodes/" + id);
  }

  private NodeCertificates start(X509Bundle own) throws IOException {
    Files.writeString(directory.resolve("ca.crt"), authority.getCertificatePEM());
    Files.writeString(directory.resolve("tls.key"), own.getPrivateKeyPEM());
    writeCertificate(own);
    return new NodeCertificates("test", "n1", directory, null);
  }

  private void writeCertificate(X509Bundle own) throws IOException {
    Files.writeString(directory.resolve("tls.crt"), own.getCertificatePathPEM());
  }
}

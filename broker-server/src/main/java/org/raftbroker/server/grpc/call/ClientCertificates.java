package org.raftbroker.server.grpc.call;

import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import io.grpc.Attributes;
import io.grpc.Grpc;
import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerTransportFilter;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.security.cert.CertificateException;
import java.time.Duration;
import javax.net.ssl.SSLSession;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.server.transport.CallBudget;
import org.raftbroker.tls.NodeCertificates;
import org.raftbroker.tls.PeerIdentity;
import org.raftbroker.tls.Pem;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Determines a call's client certificate, which comes from its connection or is forwarded by a
 * trusted proxy.
 */
public final class ClientCertificates extends ServerTransportFilter {
  private static final Logger log = LoggerFactory.getLogger(ClientCertificates.class);

  private static final Attributes.Key<PeerIdentity> HOLDER =
      Attributes.Key.create("raftbroker-holder");

  /** The header that carries the certificate chain of a proxy's client, as URL-encoded PEM. */
  private static final Metadata.Key<String> FORWARDED =
      Metadata.Key.of("raftbroker-client-certificate", Metadata.ASCII_STRING_MARSHALLER);

  private static final int MAX_REMEMBERED_BYTES = 2 << 20;

  private final @Nullable NodeCertificates certificates;
  private final Cache<String, PeerIdentity> forwarded =
      CacheBuilder.newBuilder()
          .maximumWeight(MAX_REMEMBERED_BYTES)
          .weigher((String chain, PeerIdentity holder) -> chain.length())
          .expireAfterWrite(Duration.ofMinutes(1))
          .build();

  public ClientCertificates(@Nullable NodeCertificates certificates) {
    this.certificates = certificates;
  }

  @Override
  public Attributes transportReady(Attributes connection) {
    SSLSession session = connection.get(Grpc.TRANSPORT_ATTR_SSL_SESSION);
    try {
      PeerIdentity holder =
          certificates == null || session == null ? null : certificates.holder(session);
      if (holder == null) {
        return connection;
      }
      if (holder.kind() == PeerIdentity.Kind.PROXY) {
        CallBudget.chargeToProxy(connection, holder.toString());
      }
      return connection.toBuilder().set(HOLDER, holder).build();
    } catch (CertificateException e) {
      log.atDebug()
          .setCause(e)
          .log(
              "client certificate is no longer valid; treating the connection as having no"
                  + " certificate");
      return connection;
    }
  }

  /** Returns whether the cluster is secured. */
  boolean exist() {
    return certificates != null;
  }

  static @Nullable PeerIdentity ofConnection(ServerCall<?, ?> call) {
    return call.getAttributes().get(HOLDER);
  }

  /**
   * Returns the call's certificate identity, or null if there is none. Throws if a forwarded
   * certificate is invalid.
   */
  @Nullable PeerIdentity of(ServerCall<?, ?> call, Metadata headers) {
    PeerIdentity direct = ofConnection(call);
    if (certificates == null || direct == null || direct.kind() != PeerIdentity.Kind.PROXY) {
      return direct;
    }
    String pem = headers.get(FORWARDED);
    if (pem == null || pem.isEmpty()) {
      return null;
    }
    PeerIdentity client = forwarded.getIfPresent(pem);
    if (client == null) {
      client = verify(certificates, pem);
      forwarded.put(pem, client);
    }
    return client;
  }

  private static PeerIdentity verify(NodeCertificates certificates, String pem) {
    try {
      PeerIdentity holder =
          certificates.holder(Pem.certificates(URLDecoder.decode(pem, StandardCharsets.US_ASCII)));
      if (holder.kind() != PeerIdentity.Kind.CLIENT) {
        // Reject forwarded node certificates: certificates are public, so a proxy could otherwise
        // impersonate any node.
        throw new CertificateException("the certificate belongs to " + holder);
      }
      return holder;
    } catch (CertificateException | IllegalArgumentException e) {
      throw new BrokerException(
          Reason.CREDENTIAL_INVALID,
          "the client certificate was rejected ("
              + e.getMessage()
              + "); use a certificate signed by a CA in security.clientAuthorities");
    }
  }
}

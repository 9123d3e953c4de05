package org.raftbroker.server.transport;

import io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.NettyChannelBuilder;
import io.netty.handler.ssl.ClientAuth;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import javax.net.ssl.SSLException;
import org.raftbroker.config.Address;
import org.raftbroker.tls.NodeCertificates;
import org.raftbroker.tls.NodeCredentials;

/** TLS for the gRPC and HTTP ports, and for connections to them. */
public final class PortTls {
  private PortTls() {}

  /** Returns the TLS context of the gRPC port. A client with a token needs no certificate. */
  public static SslContext grpc(NodeCertificates certificates) {
    return build(
        GrpcSslContexts.configure(SslContextBuilder.forServer(certificates.own()))
            .trustManager(certificates.anyHolder())
            .clientAuth(ClientAuth.OPTIONAL));
  }

  /**
   * Returns the TLS context of the HTTP port. It does not request a client certificate, because
   * browsers would show a dialog.
   */
  public static SslContext http(NodeCertificates certificates) {
    return build(SslContextBuilder.forServer(certificates.own()));
  }

  /** Returns a mutually authenticated channel to a peer. */
  public static NettyChannelBuilder toPeer(NodeCredentials own, String id, Address address) {
    NodeCertificates certificates = own.certificates();
    return certificates == null
        ? to(address).usePlaintext()
        : to(address).sslContext(build(expecting(id, certificates).keyManager(certificates.own())));
  }

  /**
   * Returns a channel to this node itself. It presents no client certificate, and so has no node
   * privileges.
   */
  public static NettyChannelBuilder toSelf(NodeCredentials own, Address address) {
    NodeCertificates certificates = own.certificates();
    return certificates == null
        ? to(address).usePlaintext()
        : to(address).sslContext(build(expecting(own.id(), certificates)));
  }

  private static NettyChannelBuilder to(Address address) {
    return NettyChannelBuilder.forAddress(address.host(), address.port());
  }

  private static SslContextBuilder expecting(String id, NodeCertificates certificates) {
    return GrpcSslContexts.forClient().trustManager(certificates.only(id));
  }

  private static SslContext build(SslContextBuilder context) {
    try {
      return context.protocols("TLSv1.3", "TLSv1.2").build();
    } catch (SSLException e) {
      throw new IllegalStateException("TLS is not available", e);
    }
  }
}

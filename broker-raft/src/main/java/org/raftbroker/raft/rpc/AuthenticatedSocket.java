package org.raftbroker.raft.rpc;

import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.Socket;
import java.net.SocketAddress;
import java.nio.charset.StandardCharsets;
import java.security.cert.CertificateException;
import java.util.Objects;
import javax.net.ssl.SSLSocket;
import org.jspecify.annotations.Nullable;
import org.raftbroker.tls.NodeCertificates;
import org.raftbroker.tls.NodeCredentials;
import org.raftbroker.tls.PeerIdentity;

/**
 * A connection to another node of the cluster. Both ends first send their names and cluster IDs. If
 * the cluster has certificates, the connection uses TLS 1.3, and each name must match its
 * certificate.
 *
 * <p>Unlike an {@link SSLSocket}, it closes without waiting for a writing thread.
 */
public final class AuthenticatedSocket extends Socket {
  /**
   * The timeout for each handshake step. It allows for the slow first handshake after process
   * startup.
   */
  private static final int AUTHENTICATION_TIMEOUT_MILLIS = 2_000;

  /** The read buffer size. Without buffering, TLS needs two system calls per record. */
  private static final int BUFFER_BYTES = 32 << 10;

  private static final int MAX_NAME_BYTES = 255;

  private final NodeCredentials own;

  // Set during the handshake, before other threads use the socket.
  private @Nullable InputStream in;
  private @Nullable OutputStream out;
  private String peerId = "";
  private String peerClusterId = "";

  public AuthenticatedSocket(NodeCredentials own) {
    this.own = own;
  }

  /** Returns the ID of the node at the other end. */
  String peerId() {
    return peerId;
  }

  @Override
  public void connect(SocketAddress to, int timeoutMillis) throws IOException {
    super.connect(to, timeoutMillis);
    authenticate(true);
  }

  /**
   * Performs the handshake. Fails if the peer is not a node of this cluster, or if it rejects this
   * node.
   */
  void authenticate(boolean isClient) throws IOException {
    int timeoutBefore = getSoTimeout();
    setSoTimeout(AUTHENTICATION_TIMEOUT_MILLIS);
    setTcpNoDelay(true);
    NodeCertificates certificates = own.certificates();
    PeerIdentity holder = certificates == null ? null : encrypt(certificates, isClient);
    if (isClient) {
      introduce();
    }
    String id = own.idIn(readName());
    if (id == null) {
      throw new IOException(
          "the peer does not belong to cluster " + own.cluster() + " (cluster.name)");
    }
    if (holder != null && !holder.isNode(id)) {
      throw new IOException(
          "the peer's certificate belongs to " + holder + ", not to the node that it claims to be");
    }
    peerId = id;
    peerClusterId = readName();
    own.sightings().record(peerId, peerClusterId);
    if (!isClient) {
      // Send this node's identity before rejecting the peer, so that the peer can also report the
      // reason.
      introduce();
    }
    requireSameCluster();
    setSoTimeout(timeoutBefore);
  }

  /**
   * Fails if the peer has a different cluster ID. This node may learn its own cluster ID only after
   * the handshake.
   */
  void requireSameCluster() throws IOException {
    if (own.isForeign(peerClusterId)) {
      throw new IOException(own.foreignNodeMessage(peerId, peerClusterId));
    }
  }

  /**
   * Reads the peer's name. Other protocols are rejected on their first bytes, so that a client that
   * connects to the wrong port fails fast.
   */
  private String readName() throws IOException {
    int length = new DataInputStream(getInputStream()).readUnsignedShort();
    if (length > MAX_NAME_BYTES) {
      throw new IOException(
          "the peer uses a different protocol, or only one side has TLS certificates");
    }
    return new String(getInputStream().readNBytes(length), StandardCharsets.US_ASCII);
  }

  private void introduce() throws IOException {
    DataOutputStream fields = new DataOutputStream(new BufferedOutputStream(getOutputStream()));
    fields.writeUTF(own.name());
    fields.writeUTF(own.clusterId().get());
    fields.flush();
  }

  private PeerIdentity encrypt(NodeCertificates certificates, boolean isClient) throws IOException {
    in = new BufferedInputStream(super.getInputStream(), BUFFER_BYTES);
    // Create the TLS socket after installing the buffer, because it captures this socket's current
    // streams.
    SSLSocket tls =
        (SSLSocket)
            certificates
                .context()
                .getSocketFactory()
                .createSocket(this, getInetAddress().getHostAddress(), getPort(), true);
    tls.setUseClientMode(isClient);
    tls.setNeedClientAuth(true);
    tls.setEnabledProtocols(new String[] {"TLSv1.3"});
    tls.startHandshake();
    in = tls.getInputStream();
    out = tls.getOutputStream();
    try {
      return Objects.requireNonNull(
          certificates.holder(tls.getSession()), "the handshake requires a certificate");
    } catch (CertificateException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  @Override
  public InputStream getInputStream() throws IOException {
    return in == null ? super.getInputStream() : in;
  }

  @Override
  public OutputStream getOutputStream() throws IOException {
    return out == null ? super.getOutputStream() : out;
  }
}

package org.raftbroker.server.grpc.call;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status.Code;
import java.util.Objects;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.server.peer.PeerCredentials;
import org.raftbroker.server.transport.MeteredCall;
import org.raftbroker.tls.PeerIdentity;

/**
 * Accepts calls only from nodes of this cluster. With certificates, a node must prove its identity.
 */
public record PeersOnly(PeerCredentials own, RequestObserver observer)
    implements ServerInterceptor {
  @Override
  public <Q, A> ServerCall.Listener<Q> interceptCall(
      ServerCall<Q, A> call, Metadata headers, ServerCallHandler<Q, A> next) {
    String id = own.node().idIn(Objects.requireNonNullElse(headers.get(PeerCredentials.NAME), ""));
    PeerIdentity holder = ClientCertificates.ofConnection(call);
    String mismatch = id == null ? null : own.mismatch(id, headers);
    if (id == null) {
      reject(
          call,
          Code.PERMISSION_DENIED,
          "the caller is not a node, or has a different cluster.name");
    } else if (own.node().certificates() != null && (holder == null || !holder.isNode(id))) {
      reject(
          call,
          Code.PERMISSION_DENIED,
          "the caller lacks the certificate of the node that it claims to be");
    } else {
      own.recordCaller(id, headers);
      if (mismatch == null) {
        MeteredCall.current().chargeToPeer(id);
        return next.startCall(call, headers);
      }
      reject(call, Code.FAILED_PRECONDITION, mismatch);
    }
    return new ServerCall.Listener<>() {};
  }

  private void reject(ServerCall<?, ?> call, Code code, String what) {
    ErrorStatus.of(
            new BrokerException(
                Reason.NOT_A_PEER, "only nodes of this cluster may call this method: " + what),
            code)
        .end(call, observer);
  }
}

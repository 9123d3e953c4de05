package org.raftbroker.server.grpc.admin;

import static org.raftbroker.server.grpc.call.UnaryHandler.Method.requiring;

import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.TimeUnit;
import org.raftbroker.engine.policy.Principal;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.AccessPolicy;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.ApiKey;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.proto.admin.ChangeAccessResponse;
import org.raftbroker.proto.admin.CheckAccessRequest;
import org.raftbroker.proto.admin.CheckAccessResponse;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.access.CurrentPolicy;
import org.raftbroker.server.grpc.call.ServiceBinding;
import org.raftbroker.server.peer.PeerConnections;

/** Administration of keys, permissions and tenants. Runs on event loops and never blocks. */
public record AccessAdmin(CurrentPolicy policy, PeerConnections peers) {
  /** How long a policy change waits for an unresponsive node to apply it. */
  private static final long TIMEOUT_SECONDS = 2;

  ServiceBinding bindTo(ServiceBinding admin) {
    return admin
        .unary(
            AdminGrpc.getDescribeAccessMethod(),
            requiring(Action.ADMINISTER, request -> describe()))
        .audited(AdminGrpc.getChangeAccessMethod(), requiring(Action.ADMINISTER, this::change))
        .unary(AdminGrpc.getCheckAccessMethod(), this::check);
  }

  private CompletableFuture<AccessPolicy> describe() {
    AccessPolicy.Builder shown = policy.get().stored().toBuilder();
    shown.getKeysBuilderList().forEach(ApiKey.Builder::clearSha256);
    return CompletableFuture.completedFuture(shown.build());
  }

  private CompletableFuture<ChangeAccessResponse> change(ChangeAccessRequest request) {
    return policy.change(request).thenCompose(this::awaitPeers);
  }

  /**
   * Waits until the other nodes apply a change, so that a new key is immediately valid on all
   * nodes.
   */
  private CompletableFuture<ChangeAccessResponse> awaitPeers(long version) {
    Set<String> behind = new ConcurrentSkipListSet<>(peers.peers());
    CompletableFuture<?>[] responses =
        List.copyOf(behind).stream()
            .map(peer ->
                peers
                    .awaitMapOnceConnected(peer, version - 1)
                    .thenAccept(known -> {
                      if (known.getVersion() >= version) {
                        behind.remove(peer);
                      }
                    }))
            .toArray(CompletableFuture[]::new);
    return CompletableFuture.allOf(responses)
        .orTimeout(TIMEOUT_SECONDS, TimeUnit.SECONDS)
        .handle((all, silent) ->
            ChangeAccessResponse.newBuilder().addAllUnconfirmedMembers(behind).build());
  }

  private CompletableFuture<CheckAccessResponse> check(Caller caller, CheckAccessRequest request) {
    Principal who = caller.principal();
    if (!request.getPrincipal().isEmpty()) {
      caller.require(Action.ADMINISTER, SubjectPattern.ALL);
      who = Principal.named(List.of(request.getPrincipal()), Long.MAX_VALUE);
    }
    return CompletableFuture.completedFuture(
        CheckAccessResponse.newBuilder()
            .setAllowed(
                policy
                    .get()
                    .allows(who, request.getAction(), SubjectPattern.of(request.getSubjects())))
            .addAllPrincipals(who.names())
            .build());
  }
}

package org.raftbroker.server.http;

import io.netty.handler.ssl.SslContext;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.server.access.Access;

/** What protects the HTTP port of a node with certificates. Only the probes work without TLS. */
public record HttpSecurity(SslContext tls, Access access) {
  private static final Set<String> PROBES = Set.of("/healthz", "/readyz");

  /**
   * Completes with the refusal of a request; empty if it may be served. The console checks its own
   * callers.
   */
  CompletableFuture<Optional<Answer>> check(Exchange request) {
    if (!request.isEncrypted() && !PROBES.contains(request.path())) {
      return CompletableFuture.completedFuture(
          Optional.of(Answer.text(400, "this port uses TLS; use https://")));
    }
    if (!request.path().equals("/metrics")) {
      return CompletableFuture.completedFuture(Optional.empty());
    }
    return access
        .authenticate(request.requestHeaders().getFirst("Authorization"), null)
        .thenAccept(caller -> caller.require(Action.MONITOR, SubjectPattern.ALL))
        .handle((allowed, failure) -> Optional.ofNullable(failure).map(HttpSecurity::refusal));
  }

  private static Answer refusal(Throwable failure) {
    if (!(failure.getCause() instanceof BrokerException refusal)) {
      return Answer.text(500, "the token could not be checked");
    }
    int status =
        switch (refusal.reason()) {
          case NOT_PERMITTED -> 403;
          case ACCESS_UNAVAILABLE -> 503;
          default -> 401;
        };
    return Answer.text(status, String.valueOf(refusal.getMessage()));
  }
}

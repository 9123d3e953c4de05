package org.raftbroker.server.http;

import io.netty.handler.ssl.SslContext;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.server.access.Access;

/**
 * TLS and authentication for the HTTP port of a secured node. Only the probes are served without
 * TLS.
 */
public record HttpSecurity(SslContext tls, Access access) {
  private static final Set<String> PROBES = Set.of("/healthz", "/readyz");

  /**
   * Completes with an error response, or empty if the request may be served. Console requests are
   * authenticated here, before their body is read, and authorized by the gRPC port.
   */
  CompletableFuture<Optional<Response>> check(Exchange request) {
    if (!request.isEncrypted() && !PROBES.contains(request.path())) {
      return CompletableFuture.completedFuture(
          Optional.of(Response.text(400, "this port uses TLS; use https://")));
    }
    boolean isApi = request.path().startsWith("/api/") && !request.path().equals("/api/login");
    if (!isApi && !request.path().equals("/metrics")) {
      return CompletableFuture.completedFuture(Optional.empty());
    }
    String authorization = request.requestHeaders().getFirst("Authorization");
    return (isApi
            ? access.authenticate(authorization, null, request.address())
            : access.authenticateScrape(authorization, request.address()))
        .whenComplete((caller, failure) -> {
          if (failure != null) {
            access
                .audit()
                .authenticationFailed(request.address(), isApi ? "/api" : "/metrics", failure);
          }
        })
        .thenAccept(caller -> {
          request.authenticate(caller.client());
          if (!isApi) {
            caller.require(Action.MONITOR, SubjectPattern.ALL);
          }
        })
        .handle((allowed, failure) ->
            Optional.ofNullable(failure).map(cause -> rejection(cause, isApi)));
  }

  private static Response rejection(Throwable failure, boolean asJson) {
    if (!(failure.getCause() instanceof BrokerException rejection)) {
      return Response.text(500, "the token could not be verified");
    }
    int status =
        switch (rejection.reason()) {
          case NOT_PERMITTED -> 403;
          case ACCESS_UNAVAILABLE -> 503;
          default -> 401;
        };
    String message = String.valueOf(rejection.getMessage());
    return asJson
        ? Response.json(status, Map.of("reason", rejection.reason().name(), "message", message))
        : Response.text(status, message);
  }
}

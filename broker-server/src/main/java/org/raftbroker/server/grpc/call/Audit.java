package org.raftbroker.server.grpc.call;

import com.google.protobuf.DebugFormat;
import com.google.protobuf.Message;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.server.access.AuditLog;
import org.raftbroker.server.access.Caller;

/**
 * Reports the calls of an administrative method to the {@link AuditLog}.
 *
 * @param isSampled whether to log only one successful call per caller per minute
 */
record Audit<Q extends Message, A>(String name, boolean isSampled, UnaryHandler.Method<Q, A> method)
    implements UnaryHandler.Method<Q, A> {
  @Override
  public CompletableFuture<A> call(Caller caller, Q request) {
    CompletableFuture<A> response;
    try {
      response = method.call(caller, request);
    } catch (RuntimeException e) {
      response = CompletableFuture.failedFuture(e);
    }
    AuditLog log = caller.access().audit();
    Supplier<String> text = () -> DebugFormat.singleLine().toString(withoutSecrets(request));
    return response.whenComplete((done, failure) -> {
      if (failure != null) {
        log.rejected(caller, name, failure, text);
      } else if (isSampled) {
        log.sampled(caller, name, text);
      } else {
        log.succeeded(caller, name, text);
      }
    });
  }

  @Override
  public @Nullable RateCost cost(Caller caller, Q request) {
    return method.cost(caller, request);
  }

  @Override
  public void onRejected(Caller caller, RuntimeException cause) {
    caller.access().audit().rejected(caller, name, cause, () -> "(not decoded)");
  }

  private static Message withoutSecrets(Message request) {
    return request instanceof ChangeAccessRequest change && change.hasCreateKey()
        ? change.toBuilder().setCreateKey(change.getCreateKey().toBuilder().clearSha256()).build()
        : request;
  }
}

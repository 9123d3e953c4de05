package org.raftbroker.server.grpc;

import com.google.protobuf.DebugFormat;
import com.google.protobuf.Message;
import com.google.protobuf.UnknownFieldSet;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.BrokerException;
import org.raftbroker.server.access.Caller;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Logs each call of an administrative method with its caller and its outcome, including refusals.
 */
record Audit<Q extends Message, A>(String name, UnaryHandler.Method<Q, A> method)
    implements UnaryHandler.Method<Q, A> {
  private static final Logger log = LoggerFactory.getLogger("audit");

  private static final int MAX_REQUEST_BYTES = 2_048;

  @Override
  public CompletableFuture<A> call(Caller caller, Q request) {
    CompletableFuture<A> answer;
    try {
      answer = method.call(caller, request);
    } catch (RuntimeException e) {
      answer = CompletableFuture.failedFuture(e);
    }
    return answer.whenComplete(
        (done, failure) ->
            log.atInfo()
                .addKeyValue("principal", caller.principal().name())
                .addKeyValue("method", name)
                .addKeyValue(
                    "outcome",
                    failure == null
                        ? "OK"
                        : Objects.toString(BrokerException.reasonOf(failure), "INTERNAL"))
                .addKeyValue("request", shown(request, failure == null))
                .log("administrative call"));
  }

  /** Shows what took effect in full. A caller without permission cannot fill the log. */
  private static String shown(Message request, boolean succeeded) {
    return succeeded || request.getSerializedSize() <= MAX_REQUEST_BYTES
        ? DebugFormat.singleLine()
            .toString(
                request.toBuilder().setUnknownFields(UnknownFieldSet.getDefaultInstance()).build())
        : request.getSerializedSize() + " bytes";
  }
}

package org.raftbroker.server.console;

import io.grpc.CallOptions;
import io.grpc.MethodDescriptor;
import java.util.concurrent.CompletableFuture;

/** The gRPC ports of the other members, which the console queries for cluster-wide totals. */
public interface OtherNodes {
  /** Calls a unary method. Fails if the response does not arrive in time. */
  <Q, A> CompletableFuture<A> ask(
      String memberId, MethodDescriptor<Q, A> method, Q question, CallOptions options);
}

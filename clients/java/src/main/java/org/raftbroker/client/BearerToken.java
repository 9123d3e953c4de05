package org.raftbroker.client;

import io.grpc.CallCredentials;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.util.concurrent.Executor;
import java.util.function.Supplier;

/** Adds the current bearer token to each call on a channel. */
public final class BearerToken extends CallCredentials implements ClientInterceptor {
  private static final Metadata.Key<String> AUTHORIZATION =
      Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER);

  private final Supplier<String> token;

  /**
   * Creates credentials that invoke {@code token} for each call. The supplier runs on the calling
   * thread to avoid the cost of a thread handoff.
   */
  public BearerToken(Supplier<String> token) {
    this.token = token;
  }

  @Override
  public <Q, A> ClientCall<Q, A> interceptCall(
      MethodDescriptor<Q, A> method, CallOptions options, Channel next) {
    return next.newCall(method, options.withCallCredentials(this));
  }

  @Override
  public void applyRequestMetadata(RequestInfo request, Executor mayBlock, MetadataApplier call) {

    try {
      String current = token.get();
      if (current.isEmpty()) {
        throw new IllegalStateException("the token is empty");
      }
      Metadata headers = new Metadata();
      headers.put(AUTHORIZATION, "Bearer " + current);
      call.apply(headers);
    } catch (RuntimeException e) {
      var failure = new ProviderException(e);
      call.fail(Status.UNAVAILABLE.withDescription(failure.getMessage()).withCause(failure));
    }
  }

  /** Marks a call that was not sent, and can be retried, because the supplier has thrown. */
  static final class ProviderException extends Exception {
    private static final long serialVersionUID = 1L;

    ProviderException(RuntimeException cause) {
      super("the token provider failed: " + cause, cause);
    }
  }
}

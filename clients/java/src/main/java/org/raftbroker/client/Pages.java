package org.raftbroker.client;

import io.grpc.MethodDescriptor;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Iterates over a paginated admin RPC.
 *
 * @param request builds the request for a page token
 * @param nextToken extracts the next page token from a response
 */
record Pages<Q, A>(
    BrokerClient client,
    MethodDescriptor<Q, A> method,
    Function<String, Q> request,
    Function<A, String> nextToken) {
  /** Returns the pages. The stream blocks while it fetches each page. */
  Stream<A> stream() {
    return Stream.iterate(
            Optional.of(page("")),
            Optional::isPresent,
            page -> page.map(nextToken).filter(token -> !token.isEmpty()).map(this::page))
        .map(Optional::orElseThrow);
  }

  private A page(String token) {
    try {
      return client.call(method, request.apply(token), RetryPolicy.ALWAYS).join();
    } catch (CompletionException e) {
      throw e.getCause() instanceof BrokerClientException failure ? failure : e;
    }
  }
}

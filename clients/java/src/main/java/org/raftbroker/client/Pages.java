package org.raftbroker.client;

import io.grpc.MethodDescriptor;
import java.util.Optional;
import java.util.concurrent.CompletionException;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * The pages of a list of the administration.
 *
 * @param request makes the request for a page token
 * @param nextToken reads the next page's token from a page
 */
record Pages<Q, A>(
    BrokerClient client,
    MethodDescriptor<Q, A> method,
    Function<String, Q> request,
    Function<A, String> nextToken) {
  /** Returns the pages. Waits for a page at a time. */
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

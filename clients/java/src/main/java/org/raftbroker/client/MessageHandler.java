package org.raftbroker.client;

import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * Processes messages for a {@link Worker}. Called from multiple threads, up to the worker's
 * concurrency.
 */
@FunctionalInterface
public interface MessageHandler {
  /**
   * Processes one message. Returning normally acknowledges the message, unless the handler has set
   * a different outcome on the delivery. A lambda's result is discarded, so wrap asynchronous work
   * that returns a future with {@link #awaiting}.
   *
   * @throws Exception to retry the message after the group's backoff, with the exception text as
   *     the failure reason
   */
  void handle(Delivery delivery) throws Exception;

  /**
   * Adapts an asynchronous function to a handler that waits for the returned future and fails if
   * the future fails. An interrupt does not stop asynchronous work, so long-running work should
   * check {@link Delivery#isLost}.
   */
  static MessageHandler awaiting(Function<Delivery, ? extends CompletionStage<?>> work) {
    return delivery -> {
      try {
        work.apply(delivery).toCompletableFuture().join();
      } catch (CompletionException e) {
        throw e.getCause() instanceof Exception cause ? cause : e;
      }
    };
  }
}

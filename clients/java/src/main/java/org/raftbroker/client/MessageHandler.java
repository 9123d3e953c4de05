package org.raftbroker.client;

import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/** Processes the messages of a {@link Worker}, on as many threads as its concurrency allows. */
@FunctionalInterface
public interface MessageHandler {
  /**
   * Processes one message. Returning acknowledges it, unless the handler has chosen another outcome
   * with a method of the delivery. Java discards what a lambda returns here, so pass work that
   * returns a future to {@link #awaiting}.
   *
   * @throws Exception to retry the message after the group's backoff, with the exception's text as
   *     the reason
   */
  void handle(Delivery delivery) throws Exception;

  /**
   * Returns a handler that ends when the work's future completes, and fails if that fails. An
   * interrupt would not stop the work, so long work should check {@link Delivery#isLost}.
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

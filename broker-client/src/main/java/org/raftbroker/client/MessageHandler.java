package org.raftbroker.client;

/** Processes the messages of a {@link Worker}, on as many threads as its concurrency allows. */
@FunctionalInterface
public interface MessageHandler {
  /**
   * Processes one message. Returning acknowledges it, unless the handler has chosen another outcome
   * with a method of the delivery.
   *
   * @throws Exception to retry the message after the group's backoff, with the exception's text as
   *     the reason
   */
  void handle(Delivery delivery) throws Exception;
}

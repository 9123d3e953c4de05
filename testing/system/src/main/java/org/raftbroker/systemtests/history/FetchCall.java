package org.raftbroker.systemtests.history;

/**
 * One Fetch and its response.
 *
 * @param endedAtNanos when the response arrived
 */
public record FetchCall(
    String node,
    String subject,
    long id,
    long invokedAtNanos,
    long endedAtNanos,
    FetchCall.Response response) {

  /** The response to a Fetch. */
  public sealed interface Response {}

  /** The message. */
  public record Found(Received message) implements Response {}

  /**
   * NOT_FOUND.
   *
   * @param reason as in {@code google.rpc.ErrorInfo}
   */
  public record Absent(String reason) implements Response {}

  /** A response that says nothing about the message. */
  public record Failed(String status) implements Response {}
}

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

  public sealed interface Response {}

  public record Found(Received message) implements Response {}

  /**
   * The fetch failed with NOT_FOUND.
   *
   * @param reason the reason from {@code google.rpc.ErrorInfo}
   */
  public record Absent(String reason) implements Response {}

  /** The fetch failed without revealing whether the message exists. */
  public record Failed(String status) implements Response {}
}

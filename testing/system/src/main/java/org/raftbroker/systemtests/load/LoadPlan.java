package org.raftbroker.systemtests.load;

import java.util.List;

/**
 * The number of clients and their rates. The load is small on purpose. A few dozen messages per
 * second are enough to find lost or reordered messages. The nodes share two cores with their
 * clients, so a higher rate would make their restarts slow.
 *
 * @param subjects the subjects, assigned to the clients round-robin
 * @param unaryPublishersPerNode publishers with one in-flight call; half of them use idempotency
 *     keys
 * @param streamPublishersPerNode publishers that use keys and send frames of one to {@link
 *     StreamPublisher#MAX_FRAME} messages
 * @param messagesPerSecond maximum rate per publisher
 * @param bodyBytes the usual body size; some bodies are up to twice as large, and a quarter are
 *     tiny
 * @param staying subscribers per node that never reconnect
 * @param resuming subscribers on each node that resume on another node when their stream breaks
 * @param replaying subscribers on each node that start with the earliest message, and resume
 * @param slow subscribers on each node that read one message at a time, with pauses, and resume
 * @param fetchers clients that fetch one message at a time, usually the newest, from any node
 * @param reservers clients that send one IncIdx call at a time to any node
 */
public record LoadPlan(
    List<String> subjects,
    int unaryPublishersPerNode,
    int streamPublishersPerNode,
    double messagesPerSecond,
    int bodyBytes,
    int staying,
    int resuming,
    int replaying,
    int slow,
    int fetchers,
    int reservers) {

  public LoadPlan {
    subjects = List.copyOf(subjects);
  }

  /**
   * Returns a plan with some clients of each kind, on six subjects whose names begin with {@code
   * prefix}.
   */
  public static LoadPlan mixed(String prefix) {
    List<String> subjects =
        List.of("orders", "payments", "stock.in", "stock.out", "audit", "clicks.web").stream()
            .map(name -> prefix + "." + name)
            .toList();
    return new LoadPlan(subjects, 2, 1, 5, 256, 2, 2, 1, 1, 2, 1);
  }

  public LoadPlan withMessagesPerSecond(double each) {
    return new LoadPlan(
        subjects,
        unaryPublishersPerNode,
        streamPublishersPerNode,
        each,
        bodyBytes,
        staying,
        resuming,
        replaying,
        slow,
        fetchers,
        reservers);
  }

  public LoadPlan withoutSubscribers() {
    return new LoadPlan(
        subjects,
        unaryPublishersPerNode,
        streamPublishersPerNode,
        messagesPerSecond,
        bodyBytes,
        0,
        0,
        0,
        0,
        fetchers,
        reservers);
  }

  public LoadPlan withBodyBytes(int bytes) {
    return new LoadPlan(
        subjects,
        unaryPublishersPerNode,
        streamPublishersPerNode,
        messagesPerSecond,
        bytes,
        staying,
        resuming,
        replaying,
        slow,
        fetchers,
        reservers);
  }
}

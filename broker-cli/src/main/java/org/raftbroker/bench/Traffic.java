package org.raftbroker.bench;

/**
 * The messages of a {@link PublishLoad}. All values are totals over its publishers.
 *
 * @param outstanding maximum number of in-flight messages
 * @param ratePerSecond messages to send per second, even if responses are slow (an open loop); 0 to
 *     send as fast as the responses allow (a closed loop)
 * @param subjects the number of subjects, which receive messages round-robin
 */
public record Traffic(int outstanding, double ratePerSecond, int bodyBytes, int subjects) {
  public Traffic atRate(double perSecond) {
    return new Traffic(outstanding, perSecond, bodyBytes, subjects);
  }
}

package org.raftbroker.engine.subscription;

import org.raftbroker.message.Subject;

/**
 * The state of a client's subscription, for people.
 *
 * @param nextId the next id to send, if a message with it exists
 * @param headId the highest id of its subject that this node knows
 * @param behindSinceMillis since when it has always had unsent messages; 0 if it has none
 * @param stalled whether the client's transport was not ready at the last attempt
 */
public record SubscriptionStatus(
    Subject subject,
    String client,
    long nextId,
    long headId,
    long startedAtMillis,
    long behindSinceMillis,
    boolean stalled) {
  public long lag() {
    return Math.max(0, headId - (nextId - 1));
  }
}

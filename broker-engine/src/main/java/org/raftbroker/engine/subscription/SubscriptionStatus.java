package org.raftbroker.engine.subscription;

import org.raftbroker.message.Subject;

/**
 * The state of a client's subscription, for operators.
 *
 * @param nextId the next ID to send, even if no message has that ID
 * @param headId the subject's highest ID known to this node
 * @param behindSinceMillis the time since which the subscription has been continuously behind; 0 if
 *     it is caught up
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

package org.raftbroker.client;

import java.time.Duration;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.Settlement.Action;

/** Builds settlements within the limits that nodes enforce. */
final class Settlements {
  private static final Duration LONGEST = Duration.ofDays(366);

  /**
   * Maximum length of a failure reason. Nodes truncate longer reasons anyway, and sending them in
   * full could exceed the frame size limit.
   */
  private static final int MAX_REASON_CHARS = 256;

  private Settlements() {}

  static Settlement of(Lease lease, Action action) {
    return Settlement.newBuilder().setLease(lease).setAction(action).build();
  }

  /**
   * Returns a settlement. {@code time} is the new lease duration for an extension, and a delay
   * otherwise.
   */
  static Settlement of(Lease lease, Action action, Duration time, String reason) {
    long millis = time.isNegative() ? 0 : (time.compareTo(LONGEST) < 0 ? time : LONGEST).toMillis();
    return Settlement.newBuilder()
        .setLease(lease)
        .setAction(action)
        .setDelayMillis(action == Action.EXTEND ? 0 : millis)
        .setLeaseMillis(action == Action.EXTEND ? millis : 0)
        .setReason(reason.substring(0, Math.min(reason.length(), MAX_REASON_CHARS)))
        .build();
  }
}

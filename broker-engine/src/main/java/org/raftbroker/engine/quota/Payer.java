package org.raftbroker.engine.quota;

import java.util.function.Supplier;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.admin.Action;

/** A client whose requests count against rate limits. */
public interface Payer {
  /** Returns the name that has the rate limit. */
  String publisher();

  /**
   * Returns the name to show to operators. Unlike {@link #publisher}, it is never an IPv6 prefix.
   */
  String name();

  /** Returns the client's IP address. */
  String address();

  /** Returns the supplier of the client's own publish rate. */
  Supplier<RateLimit> rateLimit();

  /** Throws a {@code BrokerException} unless the client has the permission. */
  void require(Action action, Subject subject);
}

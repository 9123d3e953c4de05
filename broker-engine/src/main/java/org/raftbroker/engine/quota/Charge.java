package org.raftbroker.engine.quota;

import java.util.Locale;
import java.util.function.Supplier;

/**
 * The cost of a request under one rate limit.
 *
 * @param owner the name of the client or tenant that has the limit
 * @param limit supplies the current limit, which may change while the request waits
 */
public record Charge(
    Scope scope, String owner, Supplier<RateLimit> limit, long messages, long bytes) {
  /** The kind of owner. */
  public enum Scope {
    CLIENT("publish-rate.yaml in Envoy"),
    TENANT("brokerctl tenants set");

    private final String setting;

    Scope(String setting) {
      this.setting = setting;
    }
  }

  enum Unit {
    MESSAGES,
    BYTES
  }

  /** Returns this charge with more messages of the given total size. */
  public Charge plus(long moreMessages, long moreBytes) {
    return new Charge(scope, owner, limit, messages + moreMessages, bytes + moreBytes);
  }

  /** Returns how long the request uses the whole limit. */
  public double seconds() {
    return Math.max(seconds(Unit.MESSAGES), seconds(Unit.BYTES));
  }

  double seconds(Unit unit) {
    long rate = perSecond(unit);
    return rate == 0 ? 0 : (double) amount(unit) / rate;
  }

  long amount(Unit unit) {
    return unit == Unit.MESSAGES ? messages : bytes;
  }

  long perSecond(Unit unit) {
    return unit == Unit.MESSAGES ? limit.get().messagesPerSecond() : limit.get().bytesPerSecond();
  }

  String describe(Unit unit) {
    return "%s %s is limited to %s %s per second (%s), and this request has %s"
        .formatted(
            scope.name().toLowerCase(Locale.ROOT),
            owner,
            perSecond(unit),
            unit.name().toLowerCase(Locale.ROOT),
            scope.setting,
            amount(unit));
  }
}

package org.raftbroker.engine.quota;

import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.LongSupplier;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.admin.Tenant;

/**
 * One tenant's resource usage: rates and subscriptions on this node, and bytes and subjects across
 * the cluster. Thread-safe.
 */
final class Usage {
  /**
   * Minimum retry delay. With shorter delays, the retries of a throttled tenant would slow down
   * other tenants.
   */
  private static final long MIN_RETRY_MILLIS = 250;

  /** The retry delay when a quota stays exhausted until the tenant frees resources. */
  private static final long FULL_RETRY_MILLIS = 5_000;

  private final LongSupplier nanos;
  private final TokenBucket messages;
  private final TokenBucket bytes;
  private int subscriptions;
  private long storedBytes;
  private long deadLetterBytes; // part of storedBytes

  private Set<Subject> subjects = new HashSet<>();

  // The subjects admitted since usage was last counted. The next count may still miss them.
  private final Set<Subject> newSubjects = new HashSet<>();

  Usage(LongSupplier nanos) {
    this.nanos = nanos;
    this.messages = new TokenBucket(nanos.getAsLong());
    this.bytes = new TokenBucket(nanos.getAsLong());
  }

  synchronized void requireRate(Tenant tenant) {
    requireRate(tenant, messages, tenant.getMessagesPerSecond(), "messages per second");
    requireRate(tenant, bytes, tenant.getBytesPerSecond(), "bytes per second");
  }

  private void requireRate(Tenant tenant, TokenBucket rate, long quota, String unit) {
    long wait = rate.waitMillis(quota, nanos.getAsLong());
    if (wait > 0) {
      throw exceeded(
          tenant, quota, unit, "reduce the publish rate", Math.max(wait, MIN_RETRY_MILLIS));
    }
  }

  synchronized void useRate(int size) {
    messages.use(1);
    bytes.use(size);
  }

  synchronized void store(Tenant tenant, Subject subject, int size) {
    if (tenant.getMaxStoredBytes() > 0 && storedBytes >= tenant.getMaxStoredBytes()) {
      throw exceeded(
          tenant,
          tenant.getMaxStoredBytes(),
          "stored bytes",
          "purge messages, drop dead letters",
          FULL_RETRY_MILLIS);
    }
    if (tenant.getMaxSubjects() > 0 && !subjects.contains(subject)) {
      if (subjects.size() >= tenant.getMaxSubjects()) {
        throw exceeded(
            tenant, tenant.getMaxSubjects(), "subjects", "delete a subject", FULL_RETRY_MILLIS);
      }
      subjects.add(subject);
      newSubjects.add(subject);
    }
    storedBytes += size;
  }

  /**
   * Charges a dead letter to the storage quota. The check ignores stored messages, so that a tenant
   * at its quota can still dead-letter a poison message and drain its backlog.
   */
  synchronized boolean storeDeadLetter(Tenant tenant, int size) {
    if (tenant.getMaxStoredBytes() > 0 && deadLetterBytes >= tenant.getMaxStoredBytes()) {
      return false;
    }
    deadLetterBytes += size;
    storedBytes += size;
    return true;
  }

  /** Replaces the estimate with the usage counted in the shards. Takes ownership of the set. */
  synchronized void counted(Set<Subject> existing, long messageBytes, long letterBytes) {
    existing.addAll(newSubjects);
    newSubjects.clear();
    subjects = existing;
    storedBytes = messageBytes + letterBytes;
    deadLetterBytes = letterBytes;
  }

  synchronized void subscribe(Tenant tenant) {
    if (tenant.getMaxSubscriptions() > 0 && subscriptions >= tenant.getMaxSubscriptions()) {
      throw exceeded(
          tenant,
          tenant.getMaxSubscriptions(),
          "subscriptions",
          "close a subscription",
          FULL_RETRY_MILLIS);
    }
    subscriptions++;
  }

  synchronized void unsubscribe() {
    subscriptions--;
  }

  private static BrokerException exceeded(
      Tenant tenant, long quota, String unit, String fix, long retryMillis) {
    return new BrokerException(
        Reason.QUOTA_EXCEEDED,
        "tenant "
            + tenant.getName()
            + " has reached its quota of "
            + quota
            + " "
            + unit
            + "; "
            + fix
            + ", or raise it with \"brokerctl tenants set\"",
        Map.of(
            "tenant", tenant.getName(), BrokerException.RETRY_MILLIS, Long.toString(retryMillis)));
  }
}

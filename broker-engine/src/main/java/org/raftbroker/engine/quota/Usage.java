package org.raftbroker.engine.quota;

import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.admin.Tenant;

/**
 * One tenant's resource usage: subscriptions on this node, and bytes and subjects across the
 * cluster. Thread-safe.
 */
final class Usage {

  /** The retry delay when a quota stays exhausted until the tenant frees resources. */
  private static final long FULL_RETRY_MILLIS = 5_000;

  private int subscriptions;
  private long storedBytes;
  private long deadLetterBytes; // part of storedBytes

  private Set<Subject> subjects = new HashSet<>();

  // The subjects admitted since usage was last counted. The next count may still miss them.
  private final Set<Subject> newSubjects = new HashSet<>();

  synchronized void store(Tenant tenant, Subject subject, int size) {
    if (tenant.getMaxStoredBytes() > 0 && storedBytes >= tenant.getMaxStoredBytes()) {
      throw exceeded(
          tenant, tenant.getMaxStoredBytes(), "stored bytes", "purge messages, drop dead letters");
    }
    if (tenant.getMaxSubjects() > 0 && !subjects.contains(subject)) {
      if (subjects.size() >= tenant.getMaxSubjects()) {
        throw exceeded(tenant, tenant.getMaxSubjects(), "subjects", "delete a subject");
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
      throw exceeded(tenant, tenant.getMaxSubscriptions(), "subscriptions", "close a subscription");
    }
    subscriptions++;
  }

  synchronized void unsubscribe() {
    subscriptions--;
  }

  private static BrokerException exceeded(Tenant tenant, long quota, String unit, String fix) {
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
            "tenant",
            tenant.getName(),
            BrokerException.RETRY_MILLIS,
            Long.toString(FULL_RETRY_MILLIS)));
  }
}

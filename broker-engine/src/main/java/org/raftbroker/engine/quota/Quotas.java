package org.raftbroker.engine.quota;

import com.google.protobuf.MessageLite;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.raftbroker.engine.policy.Policy;
import org.raftbroker.message.HashRange;
import org.raftbroker.message.Layout;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.Tenant;
import org.raftbroker.raft.Shard;
import org.raftbroker.raft.Shards;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.time.Scheduler;

/**
 * Enforces tenant quotas on this node. Thread-safe; only {@link #count} blocks. Violations fail
 * with {@link Reason#QUOTA_EXCEEDED}. Subjects without a tenant have no limits.
 */
public final class Quotas {
  private static final int PAGE = 1_000;

  private final Supplier<Policy> policy;
  private final Pacer pacer;
  private final Map<String, Usage> usageByTenant = new ConcurrentHashMap<>();

  public Quotas(Supplier<Policy> policy, Scheduler scheduler) {
    this.policy = policy;
    this.pacer = new Pacer(scheduler);
  }

  /** Returns the pacer that enforces rate quotas and the rate limits of clients. */
  public Pacer pacer() {
    return pacer;
  }

  /** Returns the current policy, which defines the tenants. */
  public Policy policy() {
    return policy.get();
  }

  /** Returns the current rate quota of a subject's tenant. */
  public RateLimit rateOf(Subject subject) {
    Tenant tenant = policy.get().tenantOf(subject);
    return tenant == null
        ? RateLimit.NONE
        : new RateLimit(tenant.getMessagesPerSecond(), tenant.getBytesPerSecond());
  }

  /** Checks and charges the storage quota for a request that may create its subject. */
  public void store(Subject subject, MessageLite request) {
    Tenant tenant = policy.get().tenantOf(subject);
    if (tenant != null) {
      usage(tenant).store(tenant, subject, request.getSerializedSize());
    }
  }

  /**
   * Admits a subscription or worker. A pattern is charged to the tenant that owns all of its
   * subjects. The returned callback must be run exactly once when the stream ends.
   */
  public Runnable subscribe(SubjectPattern subjects) {
    Tenant tenant = policy.get().tenantOf(Subject.accepted(subjects.prefix()));
    if (tenant == null) {
      return () -> {};
    }
    Usage usage = usage(tenant);
    usage.subscribe(tenant);
    return usage::unsubscribe;
  }

  /**
   * Charges a new dead letter; returns false if the tenant's dead letters have filled its quota.
   */
  public boolean storeDeadLetter(Subject subject, int bytes) {
    Tenant tenant = policy.get().tenantOf(subject);
    return tenant == null || usage(tenant).storeDeadLetter(tenant, bytes);
  }

  /** Returns the subject prefixes of the tenants that have a storage quota. */
  public List<String> limitedPrefixes() {
    return policy.get().stored().getTenantsList().stream()
        .filter(tenant -> tenant.getMaxStoredBytes() > 0)
        .flatMap(tenant -> Policy.prefixes(tenant).stream())
        .toList();
  }

  private Usage usage(Tenant tenant) {
    return usageByTenant.computeIfAbsent(tenant.getName(), name -> new Usage());
  }

  /**
   * Counts the subjects and bytes of the tenants that have a subject or storage quota; fails if a
   * shard does not respond.
   *
   * @param deadLetterBytes the total dead-letter size for each prefix in {@link #limitedPrefixes}
   */
  public void count(Shards shards, Map<String, Long> deadLetterBytes)
      throws InterruptedException, ExecutionException {
    List<Tenant> tenants = policy.get().stored().getTenantsList();
    usageByTenant
        .keySet()
        .retainAll(tenants.stream().map(Tenant::getName).collect(Collectors.toSet()));

    for (Tenant tenant : tenants) {
      Set<Subject> subjects = new HashSet<>();
      long bytes = 0;
      Layout layout = shards.layout();
      if (tenant.getMaxStoredBytes() > 0 || tenant.getMaxSubjects() > 0) {
        for (Shard shard : shards.all().subList(0, layout.count())) {
          for (String prefix : Policy.prefixes(tenant)) {
            bytes +=
                count(
                    shard,
                    layout.range(shard.number()),
                    prefix,
                    tenant.getMaxSubjects() > 0 ? subjects::add : subject -> {});
          }
        }
      }
      if (shards.layout().equals(layout)) { // otherwise the count may have missed moved subjects
        usage(tenant)
            .counted(
                subjects,
                bytes,
                Policy.prefixes(tenant).stream()
                    .mapToLong(prefix -> deadLetterBytes.getOrDefault(prefix, 0L))
                    .sum());
      }
    }
  }

  /** Passes each subject with the given prefix to the consumer, and returns their total size. */
  private static long count(Shard shard, HashRange range, String prefix, Consumer<Subject> existing)
      throws InterruptedException, ExecutionException {
    long bytes = 0;
    String after = "";
    List<KnownSubject> page;
    do {
      page = shard.reads().subjects(prefix, after, PAGE).get();
      for (KnownSubject known : page) {
        after = known.subject().name();
        if (!range.contains(known.subject())) {
          continue; // the replica has not applied a split yet
        }
        bytes += known.state().unarchivedBytes();
        if (!known.state().isDeleted()) {
          existing.accept(known.subject());
        }
      }
    } while (page.size() == PAGE);
    return bytes;
  }
}

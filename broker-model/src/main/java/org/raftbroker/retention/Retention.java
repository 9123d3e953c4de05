package org.raftbroker.retention;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.proto.log.LogRetention;

/**
 * One shard's view of the retention policies. Shard 0 holds the authoritative version, and the
 * other shards hold copies.
 *
 * @param version incremented on each policy change
 * @param policies the policies; a subject is governed by the first matching policy
 * @param changedAtMillis the log time at which this shard received this version
 * @param floors the ID floors: for each pattern, the highest ID used by any matching subject that
 *     was deleted by retention. Floors outlive their policies, because IDs must never repeat
 * @param restoreFloor an exclusive lower bound on new IDs in all subjects, or 0 if the shard was
 *     never restored. After a restore performed by release 1.1, the value is {@link #UNDECIDED}
 *     until the next entry is applied
 * @param recoveries the recoveries of this shard, oldest first
 * @param isPaused whether all removal rules are suspended. A recovery suspends them until an
 *     operator resumes them
 */
public record Retention(
    long version,
    List<RetentionPolicy> policies,
    long changedAtMillis,
    Map<String, Long> floors,
    long restoreFloor,
    List<Recovery> recoveries,
    boolean isPaused) {

  public static final Retention NONE =
      new Retention(0, List.of(), 0, Map.of(), 0, List.of(), false);

  public static final long UNDECIDED = -1;

  /** The version that marks a copy as stale, so that any authoritative version replaces it. */
  public static final long STALE_VERSION = -1;

  /** Maximum number of policies, limited because each publish is matched against every policy. */
  public static final int MAX_POLICIES = 256;

  /**
   * ID floors are merged once their count exceeds this threshold. Must be identical on all
   * replicas.
   */
  private static final int MERGE_THRESHOLD = 2 * MAX_POLICIES;

  /**
   * The number of ID floors that a tenant may have before they can be merged, regardless of other
   * tenants' usage.
   */
  private static final int FLOORS_PER_TENANT = 16;

  /**
   * Maximum number of ID floors, limited because each new subject is matched against every floor.
   */
  private static final int MAX_FLOORS = 4096;

  public Retention {
    policies = List.copyOf(policies);
    floors = Map.copyOf(floors);
    recoveries = List.copyOf(recoveries);
  }

  /** Returns the policy that applies to a subject, or null if none matches. */
  public @Nullable RetentionPolicy policy(Subject subject) {
    for (RetentionPolicy policy : policies) {
      if (policy.subjects().matches(subject)) {
        return policy;
      }
    }
    return null;
  }

  /** Returns a subject's effective settings, given its own settings. */
  public SubjectSettings limits(Subject subject, SubjectSettings own) {
    RetentionPolicy policy = policy(subject);
    return policy == null ? own : own.orElse(policy.limits());
  }

  /**
   * Returns an upper bound on the IDs that a subject used before it was deleted by retention or
   * lost in a restore.
   */
  public long floor(Subject subject) {
    long floor = Math.max(0, restoreFloor);
    for (Map.Entry<String, Long> each : floors.entrySet()) {
      if (SubjectPattern.accepted(each.getKey()).matches(subject)) {
        floor = Math.max(floor, each.getValue());
      }
    }
    return floor;
  }

  /**
   * Returns the next version with the given policy added. The policy takes precedence over broader
   * policies.
   */
  public Retention with(RetentionPolicy policy) {
    List<RetentionPolicy> changed = new ArrayList<>(policies);
    int index = 0;
    while (index < changed.size() && !changed.get(index).subjects().covers(policy.subjects())) {
      index++;
    }
    if (index < changed.size() && changed.get(index).subjects().equals(policy.subjects())) {
      changed.set(index, policy);
    } else {
      changed.add(index, policy);
    }
    return new Retention(
        version + 1, changed, changedAtMillis, floors, restoreFloor, recoveries, isPaused);
  }

  /** Returns the next version with the given pattern's policy removed. */
  public Retention without(SubjectPattern subjects) {
    return new Retention(
        version + 1,
        policies.stream().filter(policy -> !policy.subjects().equals(subjects)).toList(),
        changedAtMillis,
        floors,
        restoreFloor,
        recoveries,
        isPaused);
  }

  public Retention withRestoreFloor(long id) {
    return new Retention(version, policies, changedAtMillis, floors, id, recoveries, isPaused);
  }

  /** Returns the state after the shard has received another version of the policies. */
  public Retention withPolicies(
      long newVersion, List<RetentionPolicy> newPolicies, boolean pauses, long nowMillis) {
    return new Retention(
        newVersion, newPolicies, nowMillis, floors, restoreFloor, recoveries, pauses);
  }

  /** Returns the next version with retention resumed. */
  public Retention resumed() {
    return withPolicies(version + 1, policies, false, changedAtMillis);
  }

  /**
   * Returns the state after a recovery. All ID floors are raised, because subjects created in the
   * lost history may have used the IDs just above a floor.
   */
  public Retention after(Recovery recovery) {
    Map<String, Long> raised = new HashMap<>(floors);
    raised.replaceAll((pattern, floor) -> floor + recovery.skippedIds());
    return new Retention(
        version,
        policies,
        changedAtMillis,
        raised,
        restoreFloor + recovery.skippedIds(),
        Stream.concat(recoveries.stream(), Stream.of(recovery)).toList(),
        isPaused);
  }

  /**
   * Returns the highest ID that a subject may have used, including in lost history.
   *
   * @param headMillis the log time at which {@code head} was assigned; 0 if the subject has no ID
   */
  public long highestUsedId(Subject subject, long head, long headMillis) {
    if (recoveries.isEmpty() || headMillis >= recoveries.getLast().logMillis()) {
      return head;
    }
    long skipped =
        recoveries.stream()
            .filter(recovery -> 0 < headMillis && headMillis < recovery.logMillis())
            .mapToLong(recovery -> recovery.skippedIdsOf(subject))
            .sum();

    // Also consider the ID floor: in the lost history, the subject may have been deleted by
    // retention and then recreated at that floor.
    return Math.max(head + skipped, floor(subject));
  }

  /** Returns the total number of IDs skipped by all recoveries. */
  public long skippedIds() {
    return recoveries.stream().mapToLong(Recovery::skippedIds).sum();
  }

  /**
   * Returns whether the shard belongs to a recovery drill, which must not write to shared storage.
   */
  public boolean isDrill() {
    return recoveries.stream().anyMatch(Recovery::isDrill);
  }

  /**
   * Returns a copy with the ID floor raised, so that the IDs of a subject being deleted are never
   * reused. Other tenants' floors are not raised.
   *
   * @param subjects the pattern of the subject's policy
   * @param tenantPrefix the prefix of the subject's tenant, or empty if it has none. Floors without
   *     a tenant are grouped for merging by their first token
   * @param id the subject's highest ID
   * @return the updated state, or null if the floor table is full, in which case the subject must
   *     not be deleted
   */
  public @Nullable Retention withTenantFloor(
      SubjectPattern subjects, String tenantPrefix, long id) {
    String pattern = subjects.within(tenantPrefix).toString();
    if (id <= floors.getOrDefault(pattern, 0L)) {
      return this;
    }
    Map<String, Long> raised = new HashMap<>(floors);
    boolean isNew = raised.put(pattern, id) == null;
    String scope =
        tenantPrefix.isEmpty()
            ? pattern.substring(0, subjects.prefix().indexOf('.') + 1)
            : tenantPrefix;
    if (isNew && raised.size() > MERGE_THRESHOLD && !scope.isEmpty()) {
      Map<String, Long> own = new HashMap<>(raised);
      own.keySet().removeIf(key -> !key.startsWith(scope));
      if (own.size() > FLOORS_PER_TENANT) {
        raised.keySet().removeAll(own.keySet());
        raised.put(scope + ">", Collections.max(own.values()));
      }
    }
    return raised.size() > MAX_FLOORS
        ? null
        : new Retention(
            version, policies, changedAtMillis, raised, restoreFloor, recoveries, isPaused);
  }

  /**
   * Returns whether adding a floor for this pattern could make {@link #withFloor} merge all floors
   * into one global floor, assuming that every policy also adds a floor.
   */
  public boolean risksGlobalFloor(SubjectPattern subjects) {
    return floors.size() + policies.size() > MERGE_THRESHOLD
        && !floors.containsKey(subjects.toString());
  }

  /**
   * The equivalent of {@link #withTenantFloor} below feature level 3, where tenants share floors.
   */
  public Retention withFloor(SubjectPattern subjects, long id) {
    if (id <= floors.getOrDefault(subjects.toString(), 0L)) {
      return this;
    }
    Map<String, Long> raised = new HashMap<>(floors);
    raised.put(subjects.toString(), id);
    return new Retention(
        version,
        policies,
        changedAtMillis,
        // Above the threshold, merge all floors into one, because patterns accumulate without
        // bound. A single global floor is higher than necessary, but safe.
        raised.size() <= MERGE_THRESHOLD
            ? raised
            : Map.of(SubjectPattern.ALL.toString(), Collections.max(raised.values())),
        restoreFloor,
        recoveries,
        isPaused);
  }

  public LogRetention toProto() {
    return LogRetention.newBuilder()
        .setVersion(version)
        .addAllPolicies(policies.stream().map(RetentionPolicy::toProto).toList())
        .setChangedAtMillis(changedAtMillis)
        .putAllFloors(floors)
        .setRestoreFloor(restoreFloor)
        .addAllRecoveries(recoveries.stream().map(Recovery::toProto).toList())
        .setPaused(isPaused)
        .build();
  }

  public static Retention of(LogRetention proto) {
    return new Retention(
        proto.getVersion(),
        proto.getPoliciesList().stream().map(RetentionPolicy::of).toList(),
        proto.getChangedAtMillis(),
        proto.getFloorsMap(),
        proto.getRestoreFloor(),
        proto.getRecoveriesList().stream().map(Recovery::of).toList(),
        proto.getPaused());
  }
}

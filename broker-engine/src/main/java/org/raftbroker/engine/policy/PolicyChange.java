package org.raftbroker.engine.policy;

import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.AccessPolicy;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.ApiKey;
import org.raftbroker.proto.admin.ChangeAccessRequest;
import org.raftbroker.proto.admin.Permission;
import org.raftbroker.proto.admin.Tenant;

/** Computes the policy that results from a change. Free of side effects. */
public final class PolicyChange {
  /**
   * Maximum encoded policy size. The whole policy is written in one log entry; this size fits a few
   * thousand keys.
   */
  private static final int MAX_BYTES = 512 * 1024;

  /**
   * Maximum subject quota. Each node keeps the subject names of a tenant with such a quota in
   * memory.
   */
  private static final int MAX_SUBJECTS = 100_000;

  private static final int SHA256_BYTES = 32;
  private static final Pattern NAME = Pattern.compile("[A-Za-z0-9][A-Za-z0-9._-]{0,63}");
  private static final Pattern PRINCIPAL =
      Pattern.compile("(?!node:)[a-z][^:\\s]{0,127}:\\P{C}{1,512}");

  private final AccessPolicy.Builder policy;

  private PolicyChange(AccessPolicy before) {
    this.policy = before.toBuilder();
  }

  /**
   * Returns the changed policy.
   *
   * @throws BrokerException {@link Reason#POLICY_INVALID}, {@link Reason#NOT_IN_POLICY}, or a
   *     pattern validation error
   */
  public static AccessPolicy apply(AccessPolicy before, ChangeAccessRequest change) {
    return new PolicyChange(before).apply(change);
  }

  private AccessPolicy apply(ChangeAccessRequest change) {
    switch (change.getChangeCase()) {
      case CREATE_KEY -> createKey(change.getCreateKey());
      case REVOKE_KEY -> revokeKey(change.getRevokeKey());
      case GRANT -> grant(change.getGrant());
      case REVOKE -> revoke(change.getRevoke());
      case SET_TENANT -> setTenant(change.getSetTenant());
      case DELETE_TENANT ->
          policy.removeTenants(
              existing(tenant(change.getDeleteTenant()), "tenant", change.getDeleteTenant()));
      case CHANGE_NOT_SET ->
          throw new BrokerException(
              Reason.MALFORMED_REQUEST, "the request does not specify a change");
    }
    AccessPolicy after = policy.build();
    require(
        Policy.isRecognized(change) && Policy.isRecognized(after),
        "the request or the policy has fields that this version of the node does not"
            + " recognize; upgrade the nodes first");
    require(
        after.getSerializedSize() <= MAX_BYTES,
        "the policy would exceed "
            + MAX_BYTES
            + " bytes; revoke unused keys, or grant to claims instead of individual principals");
    return after;
  }

  private void createKey(ApiKey key) {
    requireName(key.getName());
    require(key.getSha256().size() == SHA256_BYTES, "sha256 must be 32 bytes");
    if (policy.getKeysList().contains(key)) {
      return; // the request is a retry
    }
    require(
        key(key.getName()) < 0,
        "key " + key.getName() + " already exists; revoke it, or choose another name");
    require(
        policy.getKeysList().stream().noneMatch(other -> other.getSha256().equals(key.getSha256())),
        "another key has this hash; create each key from 256 new random bits");
    policy.addKeys(key);
  }

  /**
   * Revokes a key and removes its permissions, so that a later key with the same name does not
   * inherit them.
   */
  private void revokeKey(String name) {
    policy.removeKeys(existing(key(name), "key", name));
    List<Permission> others =
        policy.getPermissionsList().stream()
            .filter(p -> !p.getPrincipal().equals(Principal.KEY + name))
            .toList();
    policy.clearPermissions().addAllPermissions(others);
  }

  private void grant(Permission more) {
    check(more);
    if (more.getPrincipal().startsWith(Principal.KEY)) {
      String name = more.getPrincipal().substring(Principal.KEY.length());
      existing(key(name), "key", name);
    }
    Set<Integer> actions = takeActions(more);
    actions.addAll(more.getActionsValueList());
    putActions(more, actions);
  }

  private void revoke(Permission less) {
    check(less);
    Set<Integer> actions = takeActions(less);
    if (!actions.removeAll(less.getActionsValueList())) {
      throw new BrokerException(
          Reason.NOT_IN_POLICY,
          String.format(
              "%s has no such permission on exactly \"%s\"; see brokerctl permissions list",
              less.getPrincipal(), less.getSubjects()));
    }
    putActions(less, actions);
  }

  private static void check(Permission permission) {
    require(
        PRINCIPAL.matcher(permission.getPrincipal()).matches(),
        "principal "
            + Subject.shown(permission.getPrincipal())
            + " must be key:NAME, cert:NAME, ISSUER:SUB or ISSUER.CLAIM:VALUE");
    List<Action> actions = permission.getActionsList();
    require(
        !actions.isEmpty()
            && !actions.contains(Action.ACTION_UNSPECIFIED)
            && !actions.contains(Action.UNRECOGNIZED),
        "specify at least one action, and only actions defined in admin.proto");
    require(
        SubjectPattern.of(permission.getSubjects()).covers(SubjectPattern.ALL)
            || !(actions.contains(Action.MONITOR) || actions.contains(Action.BACKUP)),
        "monitor and backup are cluster-wide actions; grant them on \">\"");
  }

  /** Removes the permission with the same principal and subjects, and returns its actions. */
  private Set<Integer> takeActions(Permission like) {
    int at =
        indexOf(
            policy.getPermissionsList(),
            p ->
                p.getPrincipal().equals(like.getPrincipal())
                    && p.getSubjects().equals(like.getSubjects()));
    Set<Integer> actions = new TreeSet<>();
    if (at >= 0) {
      actions.addAll(policy.getPermissions(at).getActionsValueList());
      policy.removePermissions(at);
    }
    return actions;
  }

  private void putActions(Permission like, Set<Integer> actions) {
    if (!actions.isEmpty()) {
      policy.addPermissions(like.toBuilder().clearActions().addAllActionsValue(actions));
    }
  }

  private void setTenant(Tenant change) {
    requireName(change.getName());
    int at = tenant(change.getName());
    Tenant.Builder tenant = at < 0 ? policy.addTenantsBuilder() : policy.getTenantsBuilder(at);
    if (change.getSubjectsCount() > 0) {
      tenant.clearSubjects();
    }
    tenant.mergeFrom(change);
    require(
        tenant.getSubjectsCount() > 0,
        "a new tenant needs subjects, such as \"" + change.getName() + ".>\"");
    for (String pattern : tenant.getSubjectsList()) {
      require(
          pattern.equals(SubjectPattern.of(pattern).prefix() + ">"),
          "a tenant's pattern must end with > and contain no *; got \"" + pattern + "\"");
    }
    require(
        LongStream.of(
                tenant.getMessagesPerSecond(),
                tenant.getBytesPerSecond(),
                tenant.getMaxStoredBytes(),
                tenant.getMaxSubjects(),
                tenant.getMaxSubscriptions())
            .allMatch(quota -> quota >= 0),
        "quotas must not be negative; 0 means no limit");
    require(
        tenant.getMaxSubjects() <= MAX_SUBJECTS,
        "the subject quota is "
            + tenant.getMaxSubjects()
            + "; specify at most "
            + MAX_SUBJECTS
            + ", or 0 for no limit");
    requireSeparateTenants();
  }

  private void requireSeparateTenants() {
    List<String> prefixes =
        policy.getTenantsList().stream()
            .flatMap(each -> Policy.prefixes(each).stream())
            .sorted()
            .toList();
    for (int i = 1; i < prefixes.size(); i++) {
      require(
          !prefixes.get(i).startsWith(prefixes.get(i - 1)),
          "\""
              + prefixes.get(i)
              + ">\" overlaps \""
              + prefixes.get(i - 1)
              + ">\"; a subject can have only one tenant");
    }
  }

  private int key(String name) {
    return indexOf(policy.getKeysList(), key -> key.getName().equals(name));
  }

  private int tenant(String name) {
    return indexOf(policy.getTenantsList(), tenant -> tenant.getName().equals(name));
  }

  private static <T> int indexOf(List<T> all, Predicate<T> wanted) {
    return IntStream.range(0, all.size())
        .filter(i -> wanted.test(all.get(i)))
        .findFirst()
        .orElse(-1);
  }

  private static int existing(int index, String kind, String name) {
    if (index < 0) {
      throw new BrokerException(
          Reason.NOT_IN_POLICY,
          "there is no %s %s; see brokerctl %ss list".formatted(kind, Subject.shown(name), kind));
    }
    return index;
  }

  private static void requireName(String name) {
    require(
        NAME.matcher(name).matches(),
        "name "
            + Subject.shown(name)
            + " must be 1 to 64 letters, digits, '.', '_' and '-', and begin with a letter or digit");
  }

  private static void require(boolean condition, String otherwise) {
    if (!condition) {
      throw new BrokerException(Reason.POLICY_INVALID, otherwise);
    }
  }
}

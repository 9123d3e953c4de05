package org.raftbroker.engine.policy;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.EnumValueDescriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.Share;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.message.Tenants;
import org.raftbroker.proto.admin.AccessPolicy;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.ApiKey;
import org.raftbroker.proto.admin.Permission;
import org.raftbroker.proto.admin.Tenant;

/** The cluster's keys, permissions and tenants, indexed for per-message checks. Immutable. */
public final class Policy {
  private final AccessPolicy stored;
  private final Map<ByteString, Principal> principalByKeyHash = new HashMap<>();
  private final Map<String, List<Grant>> grantsByName = new HashMap<>();
  private final Map<String, Tenant> tenantByPrefix = new HashMap<>();

  private final Tenants tenants;
  private final boolean hasRateQuotas;
  private final Map<String, String> clientByName = new HashMap<>();

  private record Grant(Action action, SubjectPattern subjects) {}

  public Policy(AccessPolicy stored) {
    this.stored = stored;
    for (ApiKey key : stored.getKeysList()) {
      long expires = key.getExpiresAtMillis() == 0 ? Long.MAX_VALUE : key.getExpiresAtMillis();
      principalByKeyHash.put(
          key.getSha256(),
          new Principal(List.of(Principal.KEY + key.getName()), expires, key.getSha256(), false));
    }
    for (Permission permission : stored.getPermissionsList()) {
      List<Grant> grants =
          grantsByName.computeIfAbsent(permission.getPrincipal(), name -> new ArrayList<>());
      SubjectPattern subjects = SubjectPattern.accepted(permission.getSubjects());
      permission.getActionsList().forEach(action -> grants.add(new Grant(action, subjects)));
    }
    for (Tenant tenant : stored.getTenantsList()) {
      prefixes(tenant).forEach(prefix -> tenantByPrefix.put(prefix, tenant));
    }
    tenants = withImplicitTenants();
    hasRateQuotas = stored.getTenantsList().stream().anyMatch(Policy::hasRateQuota);
    grantsByName.forEach((name, grants) -> clientByName.put(name, client(name, grants)));
  }

  private String client(String grantee, List<Grant> grants) {
    List<String> clients =
        grants.stream()
            .map(grant -> tenantOf(Subject.accepted(grant.subjects.prefix())))
            .map(tenant -> tenant == null ? grantee : "tenant:" + tenant.getName())
            .distinct()
            .toList();
    return clients.size() == 1 ? clients.get(0) : grantee;
  }

  /**
   * Adds an implicit tenant for each prefix that appears in a permission but lies outside the
   * declared tenants.
   */
  private Tenants withImplicitTenants() {
    NavigableMap<String, String> names = new TreeMap<>();
    tenantByPrefix.forEach((prefix, tenant) -> names.put(prefix, tenant.getName()));
    Stream<String> granted =
        stored.getPermissionsList().stream()
            .map(permission -> SubjectPattern.accepted(permission.getSubjects()).prefix())
            .filter(prefix -> prefix.endsWith(".") && !overlaps(names, prefix));
    SubjectPattern.separate(granted).forEach(prefix -> names.put(prefix, prefix + ">"));
    return new Tenants(names);
  }

  private static boolean overlaps(NavigableMap<String, String> prefixes, String prefix) {
    String before = prefixes.floorKey(prefix);
    String after = prefixes.ceilingKey(prefix);
    return (before != null && prefix.startsWith(before))
        || (after != null && after.startsWith(prefix));
  }

  /** Decodes the policy of a cluster map. */
  public static AccessPolicy decode(ByteString bytes) {
    try {
      return AccessPolicy.parseFrom(bytes);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("the access policy cannot be decoded", e);
    }
  }

  /**
   * Returns whether this version recognizes all fields and values in a policy or policy fragment.
   * An unknown field may be a restriction, so ignoring it could grant too much access.
   */
  public static boolean isRecognized(Object part) {
    if (part instanceof Message message) {
      return message.getUnknownFields().isEmpty()
          && message.getAllFields().values().stream().allMatch(Policy::isRecognized);
    }
    if (part instanceof EnumValueDescriptor value) {
      return value.getType().findValueByNumber(value.getNumber()) != null;
    }
    return !(part instanceof List<?> list) || list.stream().allMatch(Policy::isRecognized);
  }

  /** Returns a tenant's subject prefixes. */
  public static List<String> prefixes(Tenant tenant) {
    return tenant.getSubjectsList().stream()
        .map(pattern -> SubjectPattern.accepted(pattern).prefix())
        .toList();
  }

  public AccessPolicy stored() {
    return stored;
  }

  /**
   * Returns the owner of an API key, even if the key has expired, or null if the key is unknown or
   * revoked.
   */
  public @Nullable Principal ownerOf(ByteString keyHash) {
    return principalByKeyHash.get(keyHash);
  }

  /**
   * Returns the client name under which node resources are allocated to a principal. If all of the
   * principal's permissions lie within one tenant, this is the tenant name. Otherwise it is the
   * name to which the permissions were granted. Only an administrator can create such names, so a
   * principal cannot gain more resources by obtaining more tokens or certificates.
   */
  public String clientOf(Principal who) {
    String grantee = granteeOf(who);
    return clientByName.getOrDefault(grantee, grantee);
  }

  /** Returns the first of a principal's names to which permissions were granted. */
  public String granteeOf(Principal who) {
    for (String name : who.names()) {
      if (grantsByName.containsKey(name)) {
        return name;
      }
    }
    return who.isUnrestricted() ? who.name() : "unauthorized";
  }

  /**
   * Returns the tenant whose rate quota covers an unvalidated subject name, or "" if there is none.
   */
  public String rateLimitedTenantOf(String subject) {
    Tenant tenant =
        hasRateQuotas && subject.length() <= Subject.MAX_BYTES
            ? tenantOf(Subject.accepted(subject))
            : null;
    return tenant != null && hasRateQuota(tenant) ? tenant.getName() : "";
  }

  private static boolean hasRateQuota(Tenant tenant) {
    return tenant.getMessagesPerSecond() > 0 || tenant.getBytesPerSecond() > 0;
  }

  /** Returns whether a single permission allows the action on all of the subjects. */
  public boolean allows(Principal who, Action action, SubjectPattern subjects) {
    if (who.isUnrestricted()) {
      return true;
    }
    for (String name : who.names()) {
      for (Grant grant : grantsByName.getOrDefault(name, List.of())) {
        boolean fits =
            grant.action == action
                || (action == Action.MONITOR
                    && (grant.action == Action.ADMINISTER || grant.action == Action.BACKUP));
        if (fits && grant.subjects.covers(subjects)) {
          return true;
        }
      }
    }
    return false;
  }

  /**
   * Returns the subjects on which a principal has any permission. The principal may list and
   * describe them.
   */
  public List<SubjectPattern> visibleTo(Principal who) {
    return who.isUnrestricted()
        ? List.of(SubjectPattern.ALL)
        : who.names().stream()
            .flatMap(name -> grantsByName.getOrDefault(name, List.of()).stream())
            .map(Grant::subjects)
            .toList();
  }

  /** Returns the tenant of a subject, or null if it has none. */
  public @Nullable Tenant tenantOf(Subject subject) {
    return tenantByPrefix.get(tenants.prefixOf(subject));
  }

  /** Returns the declared tenants, and the implicit tenants derived from permissions. */
  public Tenants tenants() {
    return tenants;
  }

  /**
   * Returns the share of the cluster-wide limit that a new group or retention policy counts
   * against. The share covers the tenants that own the given patterns. It also covers all other
   * subjects that the principal administers, unless the principal administers the whole cluster.
   */
  public Share shareOf(Principal who, List<SubjectPattern> patterns) {
    Stream<SubjectPattern> ofTenants =
        patterns.stream()
            .flatMap(pattern -> Stream.ofNullable(tenantOf(Subject.accepted(pattern.prefix()))))
            .flatMap(tenant -> tenant.getSubjectsList().stream())
            .map(SubjectPattern::accepted);
    Stream<SubjectPattern> administered =
        allows(who, Action.ADMINISTER, SubjectPattern.ALL)
            ? Stream.empty()
            : visibleTo(who).stream().filter(pattern -> allows(who, Action.ADMINISTER, pattern));
    return new Share(Stream.concat(ofTenants, administered).distinct().toList());
  }
}

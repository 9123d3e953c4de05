package org.raftbroker.message;

import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/** An immutable snapshot of the tenants, among which shared resources are divided. */
public final class Tenants {
  public static final Tenants NONE = new Tenants(Map.of());

  private final NavigableMap<String, String> nameByPrefix;

  /**
   * @param nameByPrefix tenant names by subject prefix; no prefix starts with another
   */
  public Tenants(Map<String, String> nameByPrefix) {
    this.nameByPrefix = new TreeMap<>(nameByPrefix);
  }

  public boolean isEmpty() {
    return nameByPrefix.isEmpty();
  }

  /** Returns the tenant prefix that a subject starts with, or empty if it has no tenant. */
  public String prefixOf(Subject subject) {
    String nearest = nameByPrefix.floorKey(subject.name());
    return nearest != null && subject.name().startsWith(nearest) ? nearest : "";
  }

  /** Returns the name of a subject's tenant. All subjects without a tenant share the empty name. */
  public String nameOf(Subject subject) {
    return nameByPrefix.getOrDefault(prefixOf(subject), "");
  }

  /**
   * Returns the name of the tenant that owns every subject matching a pattern, or an empty string
   * if there is no such tenant.
   */
  public String nameOf(SubjectPattern pattern) {
    return nameOf(Subject.accepted(pattern.prefix()));
  }

  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof Tenants that && nameByPrefix.equals(that.nameByPrefix);
  }

  @Override
  public int hashCode() {
    return nameByPrefix.hashCode();
  }
}

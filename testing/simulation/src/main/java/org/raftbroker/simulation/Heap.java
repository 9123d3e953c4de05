package org.raftbroker.simulation;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.PatternIndex;

/**
 * Counts the objects that the engine's components retain, by traversing their fields reflectively.
 */
final class Heap {
  /** The name under which the entries of all collections are counted. */
  static final String ENTRIES = "entries of collections";

  private static final ClassValue<List<Field>> FIELDS =
      new ClassValue<>() {
        @Override
        protected List<Field> computeValue(Class<?> type) {
          List<Field> fields =
              new ArrayList<>(
                  isEngine(type.getSuperclass()) ? get(type.getSuperclass()) : List.of());
          for (Field field : type.getDeclaredFields()) {
            if (!Modifier.isStatic(field.getModifiers()) && !field.getType().isPrimitive()) {
              field.setAccessible(true);
              fields.add(field);
            }
          }
          return fields;
        }
      };

  private Heap() {}

  /** Returns object counts, keyed by simple class name. Lambdas are followed, but not counted. */
  static SortedMap<String, Integer> count(Object root) {
    SortedMap<String, Integer> counts = new TreeMap<>();
    Set<Object> seen = Collections.newSetFromMap(new IdentityHashMap<>());
    List<@Nullable Object> found = new ArrayList<>(List.of(root));
    while (!found.isEmpty()) {
      Object next = found.removeLast();
      if (next == null || !seen.add(next)) {
        continue;
      }
      if (next instanceof Map<?, ?> map) {
        counts.merge(ENTRIES, map.size(), Integer::sum);
        found.addAll(map.keySet());
        found.addAll(map.values());
      } else if (next instanceof Collection<?> collection) {
        // Do not count node IDs, whose number is bounded by the cluster size.
        counts.merge(
            ENTRIES,
            (int)
                collection.stream()
                    .filter(entry -> !(entry instanceof String id && Node.IDS.contains(id)))
                    .count(),
            Integer::sum);
        found.addAll(collection);
      } else if (isEngine(next.getClass())) {
        if (!next.getClass().isSynthetic()) {
          counts.merge(next.getClass().getSimpleName(), 1, Integer::sum);
        }
        FIELDS.get(next.getClass()).forEach(field -> found.add(read(field, next)));
      }
    }
    return counts;
  }

  private static boolean isEngine(Class<?> type) {
    String name = type.getName();
    return name.startsWith("org.raftbroker.engine.")
        || name.startsWith("org.raftbroker.raft.")
        || name.startsWith(PatternIndex.class.getName());
  }

  private static @Nullable Object read(Field field, Object owner) {
    try {
      return field.get(owner);
    } catch (IllegalAccessException e) {
      throw new IllegalStateException(field + " was made accessible", e);
    }
  }
}

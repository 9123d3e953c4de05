package org.raftbroker.server.membership.kubernetes;

import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import tools.jackson.databind.JsonNode;

/**
 * A StatefulSet's desired pods: {@code replicas} consecutive ordinals, beginning at {@code start}.
 */
record Ordinals(int start, int replicas) {
  private static final Pattern POD = Pattern.compile("(.+)-(0|[1-9][0-9]{0,8})");

  /** Reads a StatefulSet; empty if it is being deleted or has no desired replica count. */
  static Optional<Ordinals> of(JsonNode statefulSet) {
    JsonNode replicas = statefulSet.path("spec").path("replicas");
    if (!replicas.isInt() || statefulSet.path("metadata").has("deletionTimestamp")) {
      return Optional.empty();
    }
    JsonNode start = statefulSet.path("spec").path("ordinals").path("start");
    return Optional.of(new Ordinals(start.isInt() ? start.intValue() : 0, replicas.intValue()));
  }

  /**
   * Returns whether the pod with this ordinal was removed by a scale-down. Scaling to zero does not
   * count, because it stops the whole cluster only temporarily. Ordinals below the start ordinal do
   * not count either, because those pods have moved to another StatefulSet.
   */
  boolean isBeyond(int ordinal) {
    return replicas > 0 && ordinal >= (long) start + replicas;
  }

  /** Returns the names of the desired pods. */
  Set<String> pods(String statefulSet) {
    return IntStream.range(start, start + replicas)
        .mapToObj(ordinal -> statefulSet + "-" + ordinal)
        .collect(Collectors.toUnmodifiableSet());
  }

  /** Returns the ordinal of the pod {@code statefulSet-ordinal}; empty for any other name. */
  static OptionalInt ordinal(String statefulSet, String pod) {
    Matcher name = POD.matcher(pod);
    return name.matches() && name.group(1).equals(statefulSet)
        ? OptionalInt.of(Integer.parseInt(name.group(2)))
        : OptionalInt.empty();
  }

  /**
   * Derives the StatefulSet name from a pod name. Returns empty if the pod name has no ordinal
   * suffix.
   */
  static Optional<String> statefulSet(String pod) {
    Matcher name = POD.matcher(pod);
    return name.matches() ? Optional.of(name.group(1)) : Optional.empty();
  }
}

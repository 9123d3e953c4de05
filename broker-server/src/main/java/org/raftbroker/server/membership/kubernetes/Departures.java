package org.raftbroker.server.membership.kubernetes;

import java.io.IOException;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Determines which pods have departed permanently: pods that were removed by a scale-down and have
 * been missing for a grace period.
 *
 * <p>The decision requires positive evidence. The StatefulSet must exist and specify its desired
 * replica count. A failed request restarts all grace periods. When a grace period ends, the pod is
 * looked up by name. A pod counts as departed until it reappears or the StatefulSet is scaled up to
 * include it again. Not thread-safe.
 */
final class Departures {
  private static final Logger log = LoggerFactory.getLogger(Departures.class);

  private final String statefulSet;
  private final long goneAfterNanos;
  private final Pods pods;
  private final Map<String, Long> missingSinceById = new HashMap<>();
  private final Set<String> gone = new TreeSet<>();

  /** Checks whether a pod exists, regardless of its labels. */
  interface Pods {
    boolean exists(String name) throws IOException;
  }

  Departures(String statefulSet, Duration goneAfter, Pods pods) {
    this.statefulSet = statefulSet;
    this.goneAfterNanos = goneAfter.toNanos();
    this.pods = pods;
  }

  /**
   * Returns the pods that have departed permanently.
   *
   * @param there the pods currently listed by the API server
   * @param wanted the StatefulSet's desired pods; empty if unknown
   * @param memberIds the member IDs to check; an ID that does not belong to a pod of the
   *     StatefulSet is ignored
   * @param nanos the current time on a monotonic clock
   */
  Set<String> update(
      Set<String> there, Optional<Ordinals> wanted, Collection<String> memberIds, long nanos)
      throws IOException {
    if (wanted.isEmpty()) {
      interrupted();
      return Set.copyOf(gone);
    }
    Set<String> away = new TreeSet<>();
    for (String id : memberIds) {
      var ordinal = Ordinals.ordinal(statefulSet, id);
      if (ordinal.isPresent() && wanted.get().isBeyond(ordinal.getAsInt()) && !there.contains(id)) {
        away.add(id);
      }
    }
    missingSinceById.keySet().retainAll(away);
    if (gone.retainAll(away)) {
      log.atInfo()
          .addKeyValue("gone", gone)
          .log("a pod removed by a scale-down is back in the desired set");
    }
    for (String id : away) {
      if (!gone.contains(id)
          && nanos - missingSinceById.computeIfAbsent(id, pod -> nanos) >= goneAfterNanos) {
        if (pods.exists(id)) {
          missingSinceById.put(id, nanos);
        } else {
          missingSinceById.remove(id);
          gone.add(id);
          log.atInfo().addKeyValue("pod", id).log("a pod was removed by a scale-down");
        }
      }
    }
    return Set.copyOf(gone);
  }

  /** Restarts all grace periods after a failed poll, because the state of the pods is unknown. */
  void interrupted() {
    missingSinceById.clear();
  }
}

package org.raftbroker.server.membership.kubernetes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.json.JsonMapper;

class DeparturesTest {
  private static final Duration MINUTE = Duration.ofMinutes(1);
  private static final List<String> MEMBERS =
      List.of("b-0", "b-1", "b-2", "b-3", "b-4", "other-7", "b-x", "b-04", "n9");

  private final List<String> asked = new ArrayList<>();
  private boolean exists;
  private boolean responses = true;
  private final Departures departures =
      new Departures(
          "b",
          MINUTE,
          id -> {
            asked.add(id);
            if (!responses) {
              throw new IOException("no answer");
            }
            return exists;
          });

  private static Set<String> pods(String... names) {
    return Set.of(names);
  }

  private static Optional<Ordinals> replicas(int replicas) {
    return Optional.of(new Ordinals(0, replicas));
  }

  private Set<String> update(Set<String> pods, Optional<Ordinals> wanted, int second)
      throws IOException {
    return departures.update(pods, wanted, MEMBERS, Duration.ofSeconds(second).toNanos());
  }

  @Test
  void marksScaledDownPodDepartedOnlyAfterGracePeriod() throws IOException {
    assertThat(update(pods("b-0", "b-1", "b-2"), replicas(3), 0)).isEmpty();
    assertThat(update(pods("b-0", "b-1", "b-2"), replicas(3), 59)).isEmpty();
    assertThat(update(pods("b-0", "b-1", "b-2"), replicas(3), 60)).containsOnly("b-3", "b-4");
    assertThat(asked).containsExactly("b-3", "b-4");
  }

  @Test
  void neverMarksDesiredPodAsDeparted() throws IOException {
    update(pods("b-0", "b-2"), replicas(5), 0);

    assertThat(update(pods("b-0", "b-2"), replicas(5), 100_000)).isEmpty();
  }

  @Test
  void doesNotMarkTerminatingPodAsDeparted() throws IOException {
    update(pods("b-0", "b-3"), replicas(3), 0);

    assertThat(update(pods("b-0", "b-3"), replicas(3), 60)).containsOnly("b-4");
  }

  @Test
  void ignoresScaleDownRevertedWithinTheGracePeriod() throws IOException {
    update(pods("b-0"), replicas(4), 0);
    update(pods("b-0"), replicas(5), 50);

    assertThat(update(pods("b-0"), replicas(4), 60)).isEmpty();
    assertThat(update(pods("b-0"), replicas(4), 119)).isEmpty();
    assertThat(update(pods("b-0"), replicas(4), 120)).containsOnly("b-4");
  }

  @Test
  void failedPollRestartsTheGracePeriod() throws IOException {
    update(pods("b-0"), replicas(4), 0);
    departures.interrupted();
    update(pods("b-0"), replicas(4), 31);

    assertThat(update(pods("b-0"), replicas(4), 90)).isEmpty();
    assertThat(update(pods("b-0"), replicas(4), 91)).containsOnly("b-4");
  }

  @Test
  void keepsMembersWhenStatefulSetIsMissingOrScaledToZero() throws IOException {
    update(pods("b-0"), Optional.empty(), 0);
    update(pods("b-0"), Optional.empty(), 60);
    assertThat(update(pods("b-0"), Optional.empty(), 120)).isEmpty();
    update(pods("b-0"), replicas(0), 200);

    assertThat(update(pods("b-0"), replicas(0), 300)).isEmpty();
    assertThat(asked).isEmpty();
  }

  @Test
  void departureRequiresASuccessfulFinalPodLookup() throws IOException {
    responses = false;
    update(pods("b-0"), replicas(4), 0);
    assertThatThrownBy(() -> update(pods("b-0"), replicas(4), 60)).hasMessage("no answer");
    responses = true;
    exists = true;
    assertThat(update(pods("b-0"), replicas(4), 61)).isEmpty();
    exists = false;

    assertThat(update(pods("b-0"), replicas(4), 62)).as("waits anew").isEmpty();
    assertThat(update(pods("b-0"), replicas(4), 121)).containsOnly("b-4");
    assertThat(asked).containsExactly("b-4", "b-4", "b-4");
  }

  @Test
  void podRemainsDepartedUntilScaleUp() throws IOException {
    update(pods("b-0"), replicas(4), 0);
    update(pods("b-0"), replicas(4), 60);

    assertThat(update(pods("b-0"), Optional.empty(), 70)).containsOnly("b-4");
    assertThat(update(pods("b-0"), replicas(5), 80)).isEmpty();
  }

  @Test
  void podsBelowTheStartOrdinalAreNotScaledDown() throws IOException {
    Ordinals ordinals = new Ordinals(2, 2);

    assertThat(ordinals.isBeyond(0)).isFalse();
    assertThat(ordinals.isBeyond(3)).isFalse();
    assertThat(ordinals.isBeyond(4)).isTrue();
    assertThat(new Ordinals(Integer.MAX_VALUE, 2).isBeyond(Integer.MAX_VALUE)).isFalse();
  }

  @Test
  void ignoresStatefulSetWithoutReplicaCount() throws IOException {
    assertThat(ordinals("{\"spec\":{\"replicas\":3,\"ordinals\":{\"start\":1}}}"))
        .contains(new Ordinals(1, 3));
    assertThat(ordinals("{\"spec\":{}}")).isEmpty();
    assertThat(ordinals("{\"spec\":{\"replicas\":null}}")).isEmpty();
    assertThat(ordinals("{}")).isEmpty();
    assertThat(ordinals("{\"metadata\":{\"deletionTimestamp\":\"now\"},\"spec\":{\"replicas\":3}}"))
        .isEmpty();
  }

  private static Optional<Ordinals> ordinals(String json) {
    return Ordinals.of(new JsonMapper().readTree(json));
  }
}

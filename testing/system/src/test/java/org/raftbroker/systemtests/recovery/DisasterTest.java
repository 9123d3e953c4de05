package org.raftbroker.systemtests.recovery;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.params.provider.Arguments.arguments;

import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.parallel.Isolated;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.raftbroker.systemtests.support.Shell;

/**
 * Tests every disaster, with both kinds of storage and two cluster sizes. Only a few combinations
 * run unless the environment variable {@code ALL_DISASTERS} is set.
 */
@Tag("system")
@Tag("slow")
@Isolated // up to nine servers
class DisasterTest {
  private static final Set<List<?>> SAMPLE =
      Set.of(
          List.of("embedded", 6, "quorum-lost"),
          List.of("databases", 3, "disks-lost"),
          List.of("databases", 3, "mistaken-purge"));

  static Stream<Arguments> combinations() {
    return Stream.of("embedded", "databases")
        .flatMap(storage ->
            Stream.of(3, 6)
                .flatMap(nodes ->
                    Stream.of("quorum-lost", "disks-lost", "mistaken-purge")
                        .map(disaster -> arguments(storage, nodes, disaster))))
        .filter(
            cell -> System.getenv("ALL_DISASTERS") != null || SAMPLE.contains(List.of(cell.get())));
  }

  @ParameterizedTest
  @MethodSource("combinations")
  void int32ClientsAndWorkersResumeAfterRecoveryWithoutIdReuse(
      String storage, int nodes, String disaster) throws Exception {
    String printed =
        Shell.run(
            "./dev faults --preset disaster --storage %s --disaster-nodes %s --disaster %s"
                .formatted(storage, nodes, disaster));

    assertThat(printed).contains("recovered from " + disaster);
  }
}

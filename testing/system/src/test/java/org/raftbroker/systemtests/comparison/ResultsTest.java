package org.raftbroker.systemtests.comparison;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ResultsTest {
  private static final Results TWO_SYSTEMS =
      new Results(
          List.of(
              turn(Contender.RAFTBROKER, 10),
              turn(Contender.NATS, 40),
              turn(Contender.RAFTBROKER, 90),
              turn(Contender.RAFTBROKER, 20)));

  @TempDir private Path directory;

  @Test
  void computesMedianOfOddAndEvenCounts() {
    assertThat(Results.median(3, 100, 1)).isEqualTo(3);
    assertThat(Results.median(4, 100, 1, 2)).isEqualTo(3);
  }

  @Test
  void ratioIsBelowOneWhenRaftBrokerIsWorse() {
    assertThat(TWO_SYSTEMS.ratio(Row.OUTSTANDING_4096)).hasValue(0.5);
    assertThat(TWO_SYSTEMS.ratio(Row.P50_AT_1000)).hasValue(2);
  }

  @Test
  void tableHasOneColumnPerSystemAndListsMissingSystems() {
    assertThat(Table.markdown(TWO_SYSTEMS))
        .contains("|  | RaftBroker 1.0 | NATS JetStream 1.0 | RaftBroker : NATS with fsync |\n")
        .contains("| 4,096 in flight | 20/s (10–90) | 40/s | 0.50 |\n")
        .contains("| 1,000/s, p50 | 20.0 ms (10.0–90.0) | 40.0 ms | 2.00 |\n")
        .contains("| rounds | 3 | 1 |  |\n")
        .contains("Not measured: NATS JetStream with default settings.");
  }

  @Test
  void keepsProfilesApartAndCountsRoundsPerRow() {
    Results results =
        new Results(
            List.of(
                turn(Contender.NATS, 40),
                inCloud(Row.CALLERS, 2),
                inCloud(Row.CALLERS, 4),
                inCloud(Row.QUEUE_JOBS, 9)));

    assertThat(Table.markdown(results))
        .containsSubsequence(
            "**Cloud",
            "24 subjects | 3/s",
            "| rounds | 1 to 2 |",
            "**Local",
            "24 subjects | 40/s",
            "| rounds | 1 |")
        .containsOnlyOnce(Row.MEMORY.title);
  }

  private static Turn inCloud(Row row, double figure) {
    return new Turn(
        Contender.NATS,
        Profile.CLOUD,
        "1.0",
        "2026-12-18",
        "AMD EPYC",
        2,
        24,
        2.25,
        10,
        Map.of(row, figure),
        0.2,
        null);
  }

  @Test
  void replacesOnlyTheExistingTable() {
    String page =
        """
        before
        <!-- written by ./dev compare -->
        old
        <!-- end of what ./dev compare writes -->
        after
        """;

    String replaced = Table.replace(page, "new\n");

    assertThat(replaced).isEqualTo(page.replace("old\n", "\nnew\n\n"));
    assertThat(Table.replace(replaced, "new\n")).isEqualTo(replaced);
  }

  @Test
  void reciprocalRatiosHaveBarsOfEqualLength() {
    String chart = Chart.svg(TWO_SYSTEMS);

    assertThat(chart)
        .contains("<rect class=\"worse\" x=\"450.0\" y=\"370\" width=\"170.0\"")
        .contains("<rect class=\"better\" x=\"620.0\" y=\"70\" width=\"170.0\"");
  }

  @Test
  void missingResultLeavesItsCellEmpty() {
    Turn nats = turn(Contender.NATS, 40);
    nats.figures().remove(Row.WRITTEN);
    Results results = new Results(List.of(turn(Contender.RAFTBROKER, 10), nats));

    assertThat(Table.markdown(results)).contains(Row.WRITTEN.title + " | 10.0 |  |  |\n");
    assertThat(Chart.svg(results)).doesNotContain(Row.WRITTEN.title);
  }

  @Test
  void plotsThroughputAgainstStoredBytes() {
    assertThat(SustainedChart.svg(TWO_SYSTEMS).orElseThrow())
        .contains(">5,000/s<", ">1.0 GB<", "points=\"440,102 790,180\"");
    assertThat(SustainedChart.svg(new Results(List.of(inCloud(Row.CALLERS, 2))))).isEmpty();
  }

  @Test
  void marksFiguresThatWereMeasuredDuringCompilation() {
    assertThat(Table.markdown(new Results(List.of(inCloud(Row.CALLERS, 2))))).contains("| 2/s † |");
  }

  @Test
  void comparesWithThePreviousRelease() {
    Results results =
        new Results(List.of(turn(Contender.RAFTBROKER, 30), turn(Contender.PREVIOUS, 20)));

    assertThat(Table.markdown(results))
        .contains(": previous release |\n", "| 4,096 in flight | 30/s | 20/s | 1.50 |\n");
  }

  @Test
  void omitsRatioAndChartWithoutNatsBaseline() {
    Results alone = new Results(List.of(turn(Contender.RAFTBROKER, 1)));

    assertThat(alone.ratio(Row.P50_AT_1000)).isEmpty();
    assertThat(Table.markdown(alone)).contains("| 4,096 in flight | 1/s |\n");
    assertThatThrownBy(() -> Chart.svg(alone)).hasMessage("RaftBroker or NATS was not measured");
  }

  @Test
  void resultsRoundTripThroughAFile() throws IOException {
    Path file = directory.resolve("results.jsonl");

    TWO_SYSTEMS.write(file);

    assertThat(Results.read(file)).isEqualTo(TWO_SYSTEMS);
  }

  /** Returns a benchmark result with the same value in every row. */
  private static Turn turn(Contender contender, double figure) {
    Map<Row, Double> figures = new EnumMap<>(Row.class);
    Arrays.stream(Row.values()).forEach(row -> figures.put(row, figure));
    var curve = List.of(new Turn.Point(500, 4000), new Turn.Point(1000, 2500));
    return new Turn(
        contender,
        Profile.LOCAL,
        "1.0",
        "2026-12-18",
        "AMD EPYC",
        2,
        24,
        0.25,
        10,
        figures,
        0.01,
        curve);
  }
}

package org.raftbroker.cluster.traffic;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.withinPercentage;

import com.google.protobuf.ByteString;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.admin.TrafficDescription;
import org.raftbroker.proto.admin.TrafficRate;

final class TrafficWindowTest {
  private long nanos;
  private final TrafficWindow window = new TrafficWindow(() -> nanos, new SplittableRandom(1));

  /**
   * The hot subject is always at the same position, which a fixed sample would always miss or hit.
   */
  @ParameterizedTest
  @ValueSource(ints = {1, 800})
  void findsAHotSubjectAmongAHundredThousand(int perRequest) {
    for (int from = 0; from < 200_000; from += perRequest) {
      window.onSubmitted(
          "shop",
          IntStream.range(from, from + perRequest)
              .mapToObj(n -> message(n % 10 == 7 ? "hot" : "s." + n % 100_000, 10))
              .toList());
    }
    nanos = Duration.ofSeconds(10).toNanos();

    TrafficDescription traffic = window.describe();

    assertThat(traffic.getSubjects(0).getName()).isEqualTo("hot");
    assertThat(traffic.getSubjects(0).getMessagesPerSecond())
        .isCloseTo(2_000, withinPercentage(40));
    assertThat(traffic.getClientsList()).containsExactly(Traffic.rate("shop", 20_000, 200_000));
  }

  @Test
  void summaryIsBoundedAndKeepsANameWithOnePercentOfTheLoad() {
    HeavyHitters summary = new HeavyHitters();

    for (int n = 0; n < 100_000; n++) {
      summary.add(n % 1_000 < 10 ? "bursty" : "s." + n, 1, 0);
    }

    assertThat(summary.rates(1))
        .hasSizeLessThanOrEqualTo(2 * HeavyHitters.KEPT)
        .contains(Traffic.rate("bursty", 1_000, 0));
  }

  @Test
  void fewLargeMessagesOutrankManySmallOnes() {
    window.onSubmitted(
        "a", List.of(message("small", 1), message("small", 1), message("large", 1_000)));

    assertThat(window.describe().getSubjectsList())
        .map(TrafficRate::getName)
        .containsExactly("large", "small");
  }

  /** Regression test: a sample by position missed the large message, or counted it 63 times. */
  @Test
  void countsALargeMessageInALargeRequestExactly() {
    window.onSubmitted(
        "a",
        IntStream.range(0, 1_000)
            .mapToObj(n -> n == 500 ? message("video", 400_000) : message("s." + n, 10))
            .toList());

    assertThat(window.describe().getSubjects(0)).isEqualTo(Traffic.rate("video", 1, 400_000));
  }

  @Test
  void forgetsTrafficAfterAMinute() {
    window.onThrottled("early", 55);
    nanos = Duration.ofSeconds(55).toNanos();
    assertThat(window.describe().getThrottledClientsList())
        .containsExactly(Traffic.rate("early", 1, 0));
    window.onThrottled("late", 100);
    window.onThrottled("within its limit", 0);

    nanos = Duration.ofSeconds(60).toNanos();

    assertThat(window.describe().getThrottledClientsList())
        .containsExactly(Traffic.rate("late", 2, 0));
  }

  @Test
  void sumRanksNamesByTheirRatesOnAllNodes() {
    var one =
        TrafficDescription.newBuilder()
            .addSubjects(Traffic.rate("local", 3, 0))
            .addSubjects(Traffic.rate("spread", 2, 0));
    var other = TrafficDescription.newBuilder().addSubjects(Traffic.rate("spread", 2, 8));

    assertThat(Traffic.sum(List.of(one.build(), other.build()), 1).getSubjectsList())
        .containsExactly(Traffic.rate("spread", 4, 8));
  }

  private static NewMessage message(String subject, int bytes) {
    return NewMessages.of(
        new Subject(subject), ByteString.copyFrom(new byte[bytes]), 0, Map.of(), null);
  }
}

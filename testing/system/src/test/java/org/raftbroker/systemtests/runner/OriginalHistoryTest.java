package org.raftbroker.systemtests.runner;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class OriginalHistoryTest {
  private final OriginalHistory history = new OriginalHistory();

  @BeforeEach
  void acknowledgeThreeMessages() {
    history.acknowledged(1, "a");
    history.acknowledged(2, "b");
    history.acknowledged(4, "c");
  }

  @Test
  void allowsLateSubscriptionsAndUnacknowledgedMessages() {
    List.of("b", "timed out", "c").forEach(history.newStream());

    assertThat(history.violations()).isEmpty();
  }

  @Test
  void reportsGapsReorderingAndDuplicates() {
    List.of("a", "c").forEach(history.newStream());
    List.of("b", "a").forEach(history.newStream());
    List.of("timed out", "timed out").forEach(history.newStream());

    assertThat(history.violations())
        .containsExactly(
            "the subscription that began with \"a\" has a gap or is reordered",
            "the subscription that began with \"b\" has a gap or is reordered",
            "the subscription that began with \"timed out\" has a duplicate");
  }

  @Test
  void reportsAReusedIdAndAChangedBody() {
    history.reserved(4);
    history.fetched(2, "x");

    assertThat(history.violations())
        .containsExactly("ID 4 was assigned after ID 4", "ID 2 has \"x\" instead of \"b\"");
  }
}

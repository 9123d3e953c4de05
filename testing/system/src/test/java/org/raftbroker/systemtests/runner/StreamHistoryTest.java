package org.raftbroker.systemtests.runner;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.raftbroker.systemtests.runner.StreamHistory.Event;

final class StreamHistoryTest {
  private final StreamHistory history = new StreamHistory();
  private final List<Event> stream = new ArrayList<>();

  StreamHistoryTest() {
    store("a", 0);
    history.acknowledged("a", 3);
  }

  @Test
  void acceptsOneWinnerPerRace() {
    history.rejected("b");
    store("unacknowledged", 3);
    history.endedAt(stream.get(2), history.requiredId());

    assertThat(history.check(stream)).isEmpty();
  }

  @Test
  void rejectsAPartialAppend() {
    store("b", 3);
    stream.remove(5);

    assertThat(history.check(stream)).containsExactly("an append is partial, at 4");
  }

  @Test
  void rejectsTwoWinners() {
    store("b", 0);

    assertThat(history.check(stream)).containsExactly("two appends won the race after 0");
  }

  @Test
  void rejectsAShortReadAndAReadThatEndsInsideAnAppend() {
    store("b", 3);
    history.endedAt(stream.get(2), 6);
    history.endedAt(stream.get(4), 3);

    assertThat(history.check(stream))
        .containsExactly(
            "a read is short: it ended at 3, although 6 was acknowledged",
            "a read ends inside an append, at 5");
  }

  @Test
  void rejectsWrongResults() {
    history.acknowledged("lost", 6);
    history.rejected("a");

    assertThat(history.check(stream))
        .containsExactly(
            "an acknowledged append is missing or has other IDs", "a rejected append was stored");
  }

  private void store(String append, long expectedLastId) {
    Event.bodies(append, expectedLastId)
        .forEach(body -> stream.add(Event.parse(stream.size() + 1, body)));
  }
}

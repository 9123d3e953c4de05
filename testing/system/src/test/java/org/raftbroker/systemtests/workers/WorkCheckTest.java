package org.raftbroker.systemtests.workers;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.systemtests.workers.WorkCheck.Violation;

/** Each history is a list of events: the worker, the kind, and the ID. */
final class WorkCheckTest {
  @Test
  void failuresAndCrashesMayCauseRedelivery() {
    WorkCheck.Verdict verdict =
        check(
            "1 BEGAN 1, 1 FAILED 1, 1 BEGAN 1, 1 KILLED 0, 2 BEGAN 1, 2 SUCCEEDED 1, 3 BEGAN 2, 2 SETTLED 1, 3 SUCCEEDED 2");

    assertThat(verdict.findings()).isEmpty();
    assertThat(verdict.redelivered()).isEqualTo(1);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = ':',
      value = {
        "UNSETTLED: 1 BEGAN 1, 1 SUCCEEDED 1, 1 BEGAN 2",
        "HELD_TWICE: 1 BEGAN 1, 2 BEGAN 1, 1 KILLED 0",
        "OUT_OF_ORDER: 1 BEGAN 2",
        "OUT_OF_ORDER: 1 BEGAN 1, 1 FAILED 1, 1 BEGAN 2",
        "OUT_OF_ORDER: 1 BEGAN 1, 1 SUCCEEDED 1, 1 BEGAN 2, 1 KILLED 0, 2 BEGAN 1",
        "SETTLED_TWICE: 1 SETTLED 1, 2 SETTLED 1",
        "RETURNED: 1 BEGAN 1, 1 SUCCEEDED 1, 1 SETTLED 1, 1 KILLED 0, 2 BEGAN 1",
        "SPURIOUS_REDELIVERY: 1 BEGAN 1, 1 SUCCEEDED 1, 2 BEGAN 1, 1 KILLED 0"
      })
  void detectsViolation(Violation violation, String history) {
    assertThat(check(history).findings()).containsKey(violation);
  }

  private static WorkCheck.Verdict check(String history) {
    List<WorkEvent> events = new ArrayList<>();
    for (String event : history.split(", ", -1)) {
      String[] words = event.split(" ", -1);
      WorkEvent.Kind kind = WorkEvent.Kind.valueOf(words[1]);
      events.add(
          new WorkEvent(
              events.size(),
              Integer.parseInt(words[0]),
              kind,
              kind == WorkEvent.Kind.KILLED ? "" : "a",
              Long.parseLong(words[2]),
              1));
    }
    return WorkCheck.of(Map.of("a", 2L), Set.of(), events);
  }
}

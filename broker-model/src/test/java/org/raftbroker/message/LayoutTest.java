package org.raftbroker.message;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class LayoutTest {
  private static final List<Subject> SUBJECTS =
      IntStream.range(0, 2_000).mapToObj(i -> new Subject("orders." + i)).toList();

  @ParameterizedTest
  @ValueSource(ints = {1, 2, 3, 5})
  void splitMovesOnlyHalfOfOneShard(int first) {
    for (int count = first; count < Layout.MAX_SHARDS; count++) {
      Layout before = new Layout(first, count);
      Layout after = before.atLeast(count + 1);
      HashRange parent = before.parentOf(count);

      assertThat(before.range(parent.number())).isEqualTo(parent);
      assertThat(after.range(parent.number())).isEqualTo(parent.kept());
      assertThat(after.range(count)).isEqualTo(parent.child());
      for (Subject subject : SUBJECTS) {
        int expected = parent.child().contains(subject) ? count : before.shardOf(subject);
        assertThat(after.shardOf(subject)).isEqualTo(expected);
        assertThat(after.range(expected).contains(subject)).isTrue();
      }
    }
  }

  @Test
  void subjectHashMatchesGoldenValues() {
    Layout layout = Layout.of(64);

    assertThat(Stream.of("orders", "orders.7", "größe").map(Subject::new).map(layout::shardOf))
        .containsExactly(29, 10, 25);
  }
}

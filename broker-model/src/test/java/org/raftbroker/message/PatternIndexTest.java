package org.raftbroker.message;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class PatternIndexTest {
  @Test
  void matchesBruteForceSearch() {
    List<SubjectPattern> patterns =
        Stream.of(">", "*", "a", "a.b", "a.*", "a.>", "*.b", "a.*.c", "a.b.>", "ab.>")
            .map(SubjectPattern::of)
            .toList();
    PatternIndex<SubjectPattern> index = new PatternIndex<>();
    patterns.forEach(pattern -> index.add(pattern, pattern));

    for (String name : List.of("a", "b", "ab", "a.b", "ab.b", "a.bc", "a.b.c", "a.x.c.d")) {
      Subject subject = new Subject(name);
      List<SubjectPattern> found = new ArrayList<>();
      index.forEachMatch(subject, found::add);
      assertThat(found)
          .as(name)
          .containsExactlyInAnyOrderElementsOf(
              patterns.stream().filter(pattern -> pattern.matches(subject)).toList());
    }
    patterns.forEach(pattern -> index.remove(pattern, pattern));
    assertThat(index.isEmpty()).isTrue();
  }
}

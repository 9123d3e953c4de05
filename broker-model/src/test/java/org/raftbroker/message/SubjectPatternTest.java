package org.raftbroker.message;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class SubjectPatternTest {
  @ParameterizedTest
  @ValueSource(strings = {"", "a*", "*a.b", "a.>.b", "a>", "**", "a..*", "$a.>", "a b", ">\n"})
  void rejectsInvalidPatterns(String text) {
    assertThatThrownBy(() -> SubjectPattern.of(text)).isInstanceOf(BrokerException.class);
  }

  @Test
  void coverageAndOverlapChecksAgreeWithSubjectMatching() {
    List<String> subjects = upTo(4, List.of("a", "ab", "other"));
    Map<String, List<String>> matched = new HashMap<>();
    for (String pattern : upTo(3, List.of("a", "ab", "*", ">"))) {
      if (!pattern.contains(">.")) {
        String regex = pattern.replace(".", "\\.").replace("*", "[^.]+").replace(">", ".+");
        matched.put(pattern, subjects.stream().filter(subject -> subject.matches(regex)).toList());
      }
    }

    matched.forEach((wide, ofWide) ->
        matched.forEach((narrow, ofNarrow) -> {
          assertThat(SubjectPattern.of(wide).overlaps(SubjectPattern.of(narrow)))
              .as("%s overlaps %s", wide, narrow)
              .isEqualTo(!Collections.disjoint(ofWide, ofNarrow));
          assertThat(SubjectPattern.of(wide).covers(SubjectPattern.of(narrow)))
              .as("%s covers %s", wide, narrow)
              .isEqualTo(ofWide.containsAll(ofNarrow));
        }));
  }

  private static List<String> upTo(int length, List<String> tokens) {
    List<String> all = new ArrayList<>(tokens);
    if (length > 1) {
      upTo(length - 1, tokens)
          .forEach(rest -> tokens.forEach(first -> all.add(first + "." + rest)));
    }
    return all;
  }
}

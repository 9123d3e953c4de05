package org.raftbroker.group;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.Subject;

final class PendingTest {
  @Test
  void ordersSubjectsAsTheStoreOrdersTheirKeys() {
    List<Subject> subjects =
        Stream.of("a", "ab", "aé", "a\uff21", "a😀", "a😁", "a😀b").map(Subject::accepted).toList();

    for (Subject one : subjects) {
      for (Subject other : subjects) {
        assertThat(Integer.signum(new Pending(1, 0, 1, one).compareTo(new Pending(1, 0, 1, other))))
            .isEqualTo(Integer.signum(Arrays.compareUnsigned(one.utf8(), other.utf8())));
      }
    }
  }
}

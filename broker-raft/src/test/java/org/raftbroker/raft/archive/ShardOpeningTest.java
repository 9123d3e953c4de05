package org.raftbroker.raft.archive;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.raft.command.Command.AdoptSubjects;
import org.raftbroker.raft.command.Command.AdoptedSubject;
import org.raftbroker.storage.Catalog.ArchivedSubject;
import org.raftbroker.storage.Changes.ReservedRange;
import org.raftbroker.storage.Incarnation;

class ShardOpeningTest {
  private static final Incarnation SECOND = new Incarnation(2, 7);
  private static final int MAX_ENTRY_BYTES = 1 << 20;

  @Test
  void entriesAreSmallHoweverManyRunsSubjectsHave() {
    List<ArchivedSubject> subjects = List.of(subject("few"), subject("many"), subject("none"));
    Map<Subject, List<ReservedRange>> reserved =
        Map.of(
            subjects.get(0).subject(), runs(subjects.get(0), 3),
            subjects.get(1).subject(), runs(subjects.get(1), 400_000));

    List<AdoptSubjects> entries = ShardOpening.entries(SECOND, subjects, reserved);

    assertThat(entries).allMatch(entry -> entry.weight() < MAX_ENTRY_BYTES);
    List<AdoptedSubject> adopted = entries.stream().flatMap(e -> e.subjects().stream()).toList();
    for (ArchivedSubject known : subjects) {
      List<AdoptedSubject> parts = adopted.stream().filter(a -> a.known().equals(known)).toList();
      assertThat(parts.stream().filter(part -> !part.continued())).containsExactly(parts.get(0));
      // Compared as lists: element by element, AssertJ takes half a minute.
      assertThat(parts.stream().flatMap(part -> part.reserved().stream()).toList())
          .isEqualTo(reserved.getOrDefault(known.subject(), List.of()));
    }
  }

  @Test
  void smallSubjectsShareAnEntry() {
    List<ArchivedSubject> subjects =
        IntStream.range(0, 500).mapToObj(i -> subject("s" + i)).toList();

    assertThat(ShardOpening.entries(SECOND, subjects, Map.of())).hasSize(1);
    assertThat(ShardOpening.entries(SECOND, List.of(), Map.of())).isEmpty();
  }

  private static ArchivedSubject subject(String name) {
    return new ArchivedSubject(
        new Subject(name), 900_000, 900_000, 1, 1, 1, 1, 1, 1, SubjectSettings.DEFAULT);
  }

  private static List<ReservedRange> runs(ArchivedSubject subject, int count) {
    return IntStream.range(0, count)
        .mapToObj(i -> new ReservedRange(subject.subject(), 2L * i + 1, 2L * i + 1))
        .toList();
  }
}

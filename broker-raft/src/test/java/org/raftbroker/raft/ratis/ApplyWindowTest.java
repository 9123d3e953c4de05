package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

final class ApplyWindowTest {
  private static final long MAX_BYTES = 10_000;

  private final ApplyWindow window = new ApplyWindow();

  @Test
  void isFullUntilEnoughEntriesAreApplied() {
    window.add(1, 1, 6_000);
    window.add(2, 1, 6_000);

    assertThat(window.hasRoom(0, 2, MAX_BYTES)).isFalse();
    assertThat(window.hasRoom(1, 2, MAX_BYTES)).isTrue();
  }

  @Test
  void countsTheHeapOfSmallEntries() {
    window.add(1, 100, 1_000);

    assertThat(window.hasRoom(0, 100, MAX_BYTES)).isFalse();
  }

  @Test
  void uncommittedEntriesNeverBlockTheRequestThatCommitsThem() {
    window.add(1, 1, 2 * MAX_BYTES);

    assertThat(window.hasRoom(0, 0, MAX_BYTES)).isTrue();
  }

  @Test
  void forgetsEntriesThatANewLeaderReplaced() {
    window.add(2, 5, 2 * MAX_BYTES);
    window.add(2, 1, 100);

    assertThat(window.hasRoom(0, 2, MAX_BYTES)).isTrue();
  }
}

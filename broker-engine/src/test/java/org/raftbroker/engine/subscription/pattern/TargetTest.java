package org.raftbroker.engine.subscription.pattern;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.raftbroker.proto.peer.PatternPosition;
import org.raftbroker.proto.peer.ShardPosition;

final class TargetTest {
  private final Target target =
      new Target(PatternPosition.newBuilder().addShards(at(10, 0)).addShards(at(20, 0)).build(), 2);

  @Test
  void isReachedOnlyBetweenEntriesAndOutsideAScan() {
    assertThat(target.isReached(0, at(9, 0))).isFalse();
    assertThat(target.isReached(0, at(10, 0))).isTrue();
    assertThat(target.isReached(0, at(12, 1))).isFalse();
    assertThat(target.isReached(0, at(12, 0).toBuilder().setUntilMillis(1).build())).isFalse();
  }

  @Test
  void unfinishedEntryIsWantedAfterTheTarget() {
    assertThat(target.wantedLogIndex(0, at(3, 1))).isEqualTo(10);
    assertThat(target.wantedLogIndex(0, at(12, 1))).isEqualTo(13);
  }

  @Test
  void newShardInheritsTheTargetOfItsParent() {
    assertThat(target.isReached(2, at(15, 0))).isTrue();
    assertThat(target.isReached(7, at(15, 0))).isFalse();
  }

  private static ShardPosition at(long logIndex, int offset) {
    return ShardPosition.newBuilder()
        .setTimeMillis(1)
        .setLogIndex(logIndex)
        .setOffset(offset)
        .build();
  }
}

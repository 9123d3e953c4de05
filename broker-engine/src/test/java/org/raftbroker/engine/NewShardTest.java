package org.raftbroker.engine;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.storage.Changes;

final class NewShardTest {
  @ParameterizedTest
  @ValueSource(ints = {FeatureLevel.FIRST, FeatureLevel.ISOLATION, FeatureLevel.RECOVERY})
  void reachesTheClustersLevelBeforeItsFirstMessage(int level, @TempDir Path directory)
      throws Exception {
    try (TestShard leader = new TestShard(directory.resolve("old"))) {
      leader.startEmpty(directory.resolve("new"), FeatureLevel.FIRST);
      leader.initialLevel = level;
      List<Changes> entries = new CopyOnWriteArrayList<>();
      leader.listen(entries::add);

      leader.publish(Stream.of("orders"));
      leader.publish(Stream.of("orders"));

      assertThat(entries).map(Changes::level).containsOnly(level);
      assertThat(entries)
          .map(entry -> entry.messages().size())
          .isEqualTo(level == FeatureLevel.FIRST ? List.of(1, 1) : List.of(0, 1, 1));
    }
  }
}

package org.raftbroker.raft.ratis;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Path;
import java.util.Map;
import java.util.Map.Entry;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.junit.jupiter.api.Test;
import org.raftbroker.raft.consensus.RaftConfig;

class RaftSettingsTest {
  /** Each of these settings alone would let the broker lose or misread acknowledged messages. */
  private static final Map<String, String> UNSAFE =
      Map.of(
          RaftServerConfigKeys.Log.USE_MEMORY_KEY, "true",
          RaftServerConfigKeys.Log.UNSAFE_FLUSH_ENABLED_KEY, "true",
          RaftServerConfigKeys.Log.ASYNC_FLUSH_ENABLED_KEY, "true",
          RaftServerConfigKeys.Log.CORRUPTION_POLICY_KEY, "WARN_AND_RETURN",
          RaftServerConfigKeys.Read.OPTION_KEY, "DEFAULT",
          RaftServerConfigKeys.Read.LEADER_LEASE_ENABLED_KEY, "true",
          RaftServerConfigKeys.LeaderElection.PRE_VOTE_KEY, "false");

  @Test
  void generatedSettingsPassSafetyCheck() {
    assertThatCode(() -> RaftSettings.assertSafe(settings())).doesNotThrowAnyException();
  }

  @Test
  void rejectsUnsafeSettingWithErrorNamingIt() {
    for (Entry<String, String> unsafe : UNSAFE.entrySet()) {
      RaftProperties properties = settings();
      properties.set(unsafe.getKey(), unsafe.getValue());

      assertThatThrownBy(() -> RaftSettings.assertSafe(properties))
          .isInstanceOf(IllegalStateException.class)
          .hasMessageContaining(unsafe.getKey());
    }
  }

  @Test
  void rejectsTemporaryDirectory() {
    RaftProperties properties = settings();
    RaftServerConfigKeys.setStorageDir(properties, RaftServerConfigKeys.STORAGE_DIR_DEFAULT);

    assertThatThrownBy(() -> RaftSettings.assertSafe(properties))
        .hasMessageContaining(RaftServerConfigKeys.STORAGE_DIR_KEY);
  }

  @Test
  void shrinksSegmentsToBoundMemoryWithManyShards() {
    assertThat(segmentBytes(12)).isEqualTo(1 << 20);
    assertThat(segmentBytes(64)).isEqualTo(192 << 10);
    // Each shard caches two segments, and small entries use three times their size in heap.
    assertThat(64L * 2 * 3 * segmentBytes(64))
        .isLessThanOrEqualTo(RaftConfig.DEFAULT.logMemoryBytes());
  }

  /** Regression test: nine shards with 200,000 small entries each exhausted a node's heap. */
  @Test
  void boundsTotalLogEntriesWithManyShards() {
    for (int shards : new int[] {1, 9}) {
      long entries = (long) shards * RaftSettings.snapshotEveryEntries(RaftConfig.DEFAULT, shards);

      // A heap histogram shows 340 bytes per entry.
      assertThat(340 * entries).isBetween(23L << 20, 24L << 20);
    }
  }

  private static int segmentBytes(int shards) {
    return RaftServerConfigKeys.Log.segmentSizeMax(settings(shards)).getSizeInt();
  }

  private static RaftProperties settings() {
    return settings(3);
  }

  private static RaftProperties settings(int shards) {
    return RaftSettings.of(RaftConfig.DEFAULT, shards, Path.of("somewhere"));
  }
}

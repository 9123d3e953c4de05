package org.raftbroker.engine;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.util.Map;
import java.util.OptionalInt;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.NewMessages;
import org.raftbroker.message.Publisher;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;

/** Tests publisher epochs on a node whose own store does not have the level that records them. */
final class PublisherEpochTest {
  private static final NewMessage PLAIN =
      NewMessages.of(new Subject("orders"), ByteString.EMPTY, 0, Map.of(), null);
  private static final NewMessage WITH_EPOCH = PLAIN.sentBy(new Publisher(7, 1, 60));

  @TempDir Path directory;
  private TestShard node;

  @BeforeEach
  void startBelowTheLevel() {
    node = new TestShard(directory.resolve("unused"));
    node.startEmpty(directory.resolve("store"), FeatureLevel.INCREMENTAL - 1);
  }

  @AfterEach
  void close() {
    node.close();
  }

  @Test
  void isKeptOnceTheClusterHasTheLevel() {
    assertThat(admitted(WITH_EPOCH)).isSameAs(WITH_EPOCH);
  }

  @Test
  void isDroppedUntilTheUpgradeIsFinalized() {
    node.levelRejections.put(
        FeatureLevel.INCREMENTAL,
        FeatureLevel.tooLow(FeatureLevel.INCREMENTAL, FeatureLevel.INCREMENTAL - 1));

    assertThat(admitted(WITH_EPOCH).publisher()).isEqualTo(Publisher.NONE);
  }

  /**
   * Regression test: a node that had just started with an empty disk dropped the epoch, and stored
   * an abandoned message behind its publisher's later ones.
   */
  @Test
  void isRejectedUntilTheNodeHasLearnedTheLevel() {
    var unknown = new BrokerException(Reason.REPLICA_UNAVAILABLE, "the level is not confirmed");
    node.levelRejections.put(FeatureLevel.FIRST + 1, unknown);
    node.levelRejections.put(FeatureLevel.INCREMENTAL, unknown);
    node.initialLevel = OptionalInt.empty();

    assertThatThrownBy(() -> admitted(WITH_EPOCH)).isSameAs(unknown);
    assertThat(admitted(PLAIN)).isSameAs(PLAIN);
  }

  /**
   * Regression test: after a recovery, the libraries could not publish while a database was down.
   */
  @Test
  void isKeptWhileARecoveredClusterRegainsItsLevel() {
    var notRegained = new BrokerException(Reason.REPLICA_UNAVAILABLE, "the level is not confirmed");
    node.levelRejections.put(FeatureLevel.FIRST + 1, notRegained);
    node.levelRejections.put(FeatureLevel.INCREMENTAL, notRegained);
    node.initialLevel = OptionalInt.of(FeatureLevel.INCREMENTAL);

    assertThat(admitted(WITH_EPOCH)).isSameAs(WITH_EPOCH);
  }

  private NewMessage admitted(NewMessage message) {
    node.shard.requireSupport(message);
    return node.shard.withSupportedEpoch(message);
  }
}

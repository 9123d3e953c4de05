package org.raftbroker.systemtests.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import java.io.File;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.admin.PurgeSubjectRequest;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.OwnCluster;

/** Tests that a purge returns disk space, even if every file has messages that remain. */
@Tag("system")
@Tag("slow")
class ReclaimTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(3);
  private static final int SUBJECTS = 1_250;
  private static final int MESSAGES = 100;
  private static final int BODY_BYTES = 16 << 10;

  @RegisterExtension final OwnCluster own = new OwnCluster();

  @Test
  void storeShrinksAfterPurgingAllButTheLastMessageOfEachSubject(@TempDir Path directory) {
    LocalCluster cluster = own.start(new ClusterSpec(1, 1, ""), directory);
    NodeClient node = cluster.client(1);
    File store = cluster.node(1).place().dataDirectory().resolve("store").toFile();
    publishStaggered(node);
    long before = size(store);
    assertThat(before).isGreaterThan(2_000_000_000L);

    for (int subject = 0; subject < SUBJECTS; subject++) {
      var purge =
          PurgeSubjectRequest.newBuilder().setSubject("s" + subject).setUpToId(MESSAGES - 1);
      var _ = node.admin(TIMEOUT).purgeSubject(purge.build());
    }

    await().atMost(TIMEOUT).until(() -> size(store), bytes -> bytes < before / 10);
    for (int subject = 0; subject < SUBJECTS; subject++) {
      var last = FetchRequest.newBuilder().setSubject("s" + subject).setId(MESSAGES).build();
      assertThat(node.broker(TIMEOUT).fetch(last).getBody()).isEqualTo(body(subject, MESSAGES));
    }
    System.out.printf("store: %d bytes, then %d%n", before, size(store));
  }

  /** In each batch, one subject begins and another ends. */
  private static void publishStaggered(NodeClient node) {
    for (int newest = 0; newest < SUBJECTS + MESSAGES - 1; newest++) {
      var batch = PublishBatchRequest.newBuilder();
      for (int id = 1; id <= MESSAGES; id++) {
        int subject = newest - id + 1;
        if (subject >= 0 && subject < SUBJECTS) {
          batch.addMessages(
              PublishRequest.newBuilder().setSubject("s" + subject).setBody(body(subject, id)));
        }
      }
      assertThat(node.broker(TIMEOUT).publishBatch(batch.build()).getResultsList())
          .noneMatch(PublishResult::hasError);
    }
  }

  private static ByteString body(long subject, int id) {
    byte[] body = new byte[BODY_BYTES];
    new Random(subject * MESSAGES + id).nextBytes(body);
    return ByteString.copyFrom(body);
  }

  /** Counts a file that is deleted meanwhile as empty. */
  private static long size(File file) {
    File[] children = file.listFiles();
    return children == null
        ? file.length()
        : Arrays.stream(children).mapToLong(ReclaimTest::size).sum();
  }
}

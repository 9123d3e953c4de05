package org.raftbroker.systemtests.messaging;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.support.SharedCluster;

@Tag("system")
@SharedCluster.Usual
@Tag("slow")
class PublishStreamTest {
  /** Configurable with a system property; the long version of the test uses a million. */
  private static final int MESSAGES =
      Integer.getInteger("raftbroker.publishStreamMessages", 200_000);

  @Test
  void idsAreConsecutiveInRequestOrder(LocalCluster cluster) throws InterruptedException {
    // Asserts that the responses have consecutive IDs.
    PublishBurst.publish(cluster.client(1), "publish-stream.orders", MESSAGES, 64);
  }
}

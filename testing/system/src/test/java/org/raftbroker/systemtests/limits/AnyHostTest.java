package org.raftbroker.systemtests.limits;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.Envoy;
import org.raftbroker.systemtests.support.OwnCluster;
import org.raftbroker.systemtests.support.Shell;

/** Runs nodes on hosts with many CPUs, and on hosts with IPv6 only. */
@Tag("system")
@Tag("slow")
@EnabledOnOs(OS.LINUX)
class AnyHostTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);
  private static final long MEMORY_BYTES = 768 << 20;
  private static final int CLIENTS = 128;

  @RegisterExtension final OwnCluster own = new OwnCluster();

  /** Regression test: each CPU had an event loop, which kept the buffers of its largest message. */
  @ParameterizedTest
  @ValueSource(ints = {2, 32, 256})
  void smallestNodeFitsItsMemoryOnAnyNumberOfCpus(int cpus, @TempDir Path directory) {
    List<String> host =
        List.of(
            "setsid",
            "../memory-limit",
            "" + MEMORY_BYTES,
            "env",
            "-u",
            "BROKER_JAVA_OPTS",
            "JAVA_TOOL_OPTIONS=-XX:ActiveProcessorCount=" + cpus);
    LocalCluster cluster =
        own.start(new ClusterSpec(1, 1, ""), directory, place -> place.withCommandPrefix(host));
    byte[] body = new byte[4_000_000];
    new Random(1).nextBytes(body);
    var publish =
        PublishRequest.newBuilder().setSubject("large").setBody(ByteString.copyFrom(body)).build();
    List<NodeClient> clients = Stream.generate(() -> cluster.newClient(1)).limit(CLIENTS).toList();

    try {
      for (NodeClient client : clients) {
        long id = client.broker(TIMEOUT).publish(publish).getId();
        assertThat(
                client
                    .broker(TIMEOUT)
                    .fetch(FetchRequest.newBuilder().setSubject("large").setId(id).build())
                    .getBody()
                    .size())
            .isEqualTo(body.length);
      }

      // Leaves a third for the budgets that this load does not fill, and for the page cache.
      assertThat(cluster.node(1).anonymousBytes()).isLessThan(MEMORY_BYTES * 2 / 3);
    } finally {
      clients.forEach(NodeClient::close);
    }
  }

  @TestFactory
  Stream<DynamicTest> clusterAndEnvoyWorkWithIpv6Only() throws Exception {
    return Shell.checksOf("testing/ipv6 " + Envoy.programOrSkip());
  }
}

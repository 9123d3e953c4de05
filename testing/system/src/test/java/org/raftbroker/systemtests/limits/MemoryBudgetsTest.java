package org.raftbroker.systemtests.limits;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptors;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.stub.MetadataUtils;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.awaitility.core.ConditionFactory;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Isolated;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.admin.CreateGroupRequest;
import org.raftbroker.proto.admin.DescribeClusterRequest;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.GroupStart;
import org.raftbroker.systemtests.cluster.BrokerProcess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.support.OwnCluster;

/** Fills all budgets of the smallest nodes at once, with many shards and several clients. */
@Tag("system")
@Tag("slow")
@Isolated
@EnabledOnOs(OS.LINUX)
class MemoryBudgetsTest {
  private static final Duration TIMEOUT = Duration.ofMinutes(3);
  private static final ByteString MIB = randomBytes(1 << 20);
  private static final int CLIENTS = 6;

  @RegisterExtension final OwnCluster own = new OwnCluster();
  private final List<AutoCloseable> connections = new ArrayList<>();

  @AfterEach
  void disconnect() throws Exception {
    for (AutoCloseable connection : connections) {
      connection.close();
    }
    connections.clear();
  }

  @Test
  void nodesSurviveWithAllBudgetsFull(@TempDir Path directory) throws Exception {
    LocalCluster cluster = own.start(new ClusterSpec(3, 8, ""), directory);
    NodeClient first = cluster.client(1);
    Map<String, Long> peaks = new ConcurrentSkipListMap<>();
    fillSubjectCaches(first);
    for (String group : List.of("jobs", "large")) {
      var _ =
          first
              .admin(TIMEOUT)
              .createGroup(
                  CreateGroupRequest.newBuilder()
                      .setName(group)
                      .setSettings(GroupSettings.newBuilder().addSubjects(group + ".>"))
                      .setStart(GroupStart.newBuilder().setEarliest(true))
                      .build());
    }
    for (int n = 1; n <= cluster.size(); n++) {
      sample(cluster.node(n), peaks); // the first scrape loads many classes
      openIdleConnections(cluster, n);
      for (int client = 0; client < CLIENTS; client++) {
        openReaders(connect(cluster, n, client));
        // A separate client, so that shedding these calls does not end the readers.
        openCallsWithoutRequests(connect(cluster, n, 100 + client));
      }
      Awaitility.await()
          .atMost(TIMEOUT)
          .until(cluster.node(n)::log, log -> log.contains("open calls exceed"));
    }

    List<Publisher> publishers = new ArrayList<>();
    for (int i = 0; i < cluster.size() * CLIENTS; i++) {
      Channel channel = connect(cluster, 1 + i % cluster.size(), CLIENTS + i);
      for (int subject = 0; subject < 16; subject++) {
        publishers.add(new Publisher(channel, "large." + subject));
      }
    }

    // The full call budget sheds most of a burst, and the rest may not fill the publish budget.
    ConditionFactory polling =
        Awaitility.await().pollInterval(Duration.ofSeconds(1)).atMost(TIMEOUT.multipliedBy(2));
    polling.untilAsserted(() -> {
      publishers.forEach(Publisher::publishIfIdle);
      sample(cluster, peaks);
      assertThat(peaks.get("broker_unread_bytes")).as("unread").isGreaterThan(32L << 20);
      assertThat(peaks.get("broker_publishes_waiting")).as("waiting").isPositive();
    });
    polling.until(() -> {
      sample(cluster, peaks);
      return publishers.stream().allMatch(Publisher::isIdle);
    });

    System.out.println("all budgets: " + peaks);
    assertThat(peaks.get("resident")).isLessThan(768L << 20);
    for (int n = 1; n <= cluster.size(); n++) {
      assertThat(cluster.node(n).log()).doesNotContain("OutOfMemory", "OutOfDirectMemory");
    }
    disconnect();
    cluster.awaitAllReplicas();
    assertThat(first.publish("afterwards", "x")).isOne();
  }

  /** Has at most one publish of 1 MiB open. */
  private static final class Publisher {
    private final BrokerGrpc.BrokerFutureStub broker;
    private final PublishRequest request;
    private Future<?> latest = CompletableFuture.completedFuture(null);

    Publisher(Channel channel, String subject) {
      broker = BrokerGrpc.newFutureStub(channel);
      request = PublishRequest.newBuilder().setSubject(subject).setBody(MIB).build();
    }

    void publishIfIdle() {
      if (isIdle()) {
        latest = broker.withDeadlineAfter(TIMEOUT).publish(request);
      }
    }

    boolean isIdle() {
      return latest.isDone();
    }
  }

  private static void sample(LocalCluster cluster, Map<String, Long> peaks) {
    IntStream.rangeClosed(1, cluster.size()).forEach(n -> sample(cluster.node(n), peaks));
  }

  private static void sample(BrokerProcess node, Map<String, Long> peaks) {
    peaks.merge("resident", node.residentBytes(), Math::max);
    node.httpBody("/metrics")
        .lines()
        .filter(line -> line.matches("broker_(unread_bytes|publishes_waiting) .*"))
        .map(line -> line.split(" ", -1))
        .forEach(metric -> peaks.merge(metric[0], (long) Double.parseDouble(metric[1]), Math::max));
  }

  private static void fillSubjectCaches(NodeClient node) {
    for (int from = 0; from < 55_000; from += 1_000) {
      var batch = PublishBatchRequest.newBuilder();
      for (int i = from; i < from + 1_000; i++) {
        batch.addMessages(
            PublishRequest.newBuilder().setSubject("jobs." + i).setIdempotencyKey("key" + i));
      }
      assertThat(node.broker(TIMEOUT).publishBatch(batch.build()).getResultsList())
          .noneMatch(PublishResult::hasError);
    }
  }

  private void openIdleConnections(LocalCluster cluster, int n) {
    for (int i = 0; i < 3_000; i++) {
      NodeClient idle = cluster.newClient(n);
      connections.add(idle);
      // An unauthenticated connection would be the first to be closed.
      var _ = idle.admin(TIMEOUT).describeCluster(DescribeClusterRequest.getDefaultInstance());
    }
  }

  private static void openCallsWithoutRequests(Channel channel) {
    for (int i = 0; i < 2_000; i++) {
      channel
          .newCall(BrokerGrpc.getFetchMethod(), CallOptions.DEFAULT)
          .start(new ClientCall.Listener<>() {}, new Metadata());
    }
    // gRPC does not flush the headers of unary calls until the connection sends a request.
    open(channel, BrokerGrpc.getFetchMethod(), FetchRequest.getDefaultInstance());
  }

  /** Opens workers that never settle, and subscriptions that never read. */
  private static void openReaders(Channel channel) {
    open(
            channel,
            BrokerGrpc.getReceiveMethod(),
            Worker.newBuilder().setGroup("jobs").setConcurrency(3_000).build())
        .request(Integer.MAX_VALUE);
    open(
        channel,
        BrokerGrpc.getReceiveMethod(),
        Worker.newBuilder().setGroup("large").setConcurrency(4).build());
    for (int subject = 0; subject < 16; subject++) {
      open(
          channel,
          BrokerGrpc.getSubscribeMethod(),
          SubscribeRequest.newBuilder().setSubject("large." + subject).build());
    }
  }

  private static <Q, A> ClientCall<Q, A> open(
      Channel channel, MethodDescriptor<Q, A> method, Q request) {
    ClientCall<Q, A> call = channel.newCall(method, CallOptions.DEFAULT);
    call.start(new ClientCall.Listener<>() {}, new Metadata());
    call.sendMessage(request);
    call.halfClose();
    return call;
  }

  private Channel connect(LocalCluster cluster, int n, int client) {
    NodeClient node = cluster.clientWithSmallWindow(n, 64 << 10);
    connections.add(node);
    Metadata headers = new Metadata();
    headers.put(
        Metadata.Key.of("x-forwarded-for", Metadata.ASCII_STRING_MARSHALLER), "192.0.2." + client);
    return ClientInterceptors.intercept(
        node.channel(), MetadataUtils.newAttachHeadersInterceptor(headers));
  }

  private static ByteString randomBytes(int size) {
    byte[] bytes = new byte[size];
    new Random(1).nextBytes(bytes);
    return ByteString.copyFrom(bytes);
  }
}

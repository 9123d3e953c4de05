package org.raftbroker.server.grpc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import com.google.protobuf.ByteString;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptors;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.Status.Code;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthCheckResponse;
import io.grpc.health.v1.HealthCheckResponse.ServingStatus;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.reflection.v1.ServerReflectionGrpc;
import io.grpc.reflection.v1.ServerReflectionRequest;
import io.grpc.reflection.v1.ServerReflectionResponse;
import io.grpc.reflection.v1.ServiceResponse;
import io.grpc.stub.MetadataUtils;
import io.grpc.stub.StreamObserver;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.DescribeNodeRequest;
import org.raftbroker.proto.admin.NodeDescription;
import org.raftbroker.proto.admin.Replica;
import org.raftbroker.proto.admin.Tenant;
import org.raftbroker.proto.peer.PeerGrpc;
import org.raftbroker.server.peer.PeerCredentials;

/** Tests the auxiliary services on the gRPC port, and server shutdown. */
final class GrpcServerTest {
  @TempDir Path directory;
  private TestNode node;

  @BeforeEach
  void start() {
    node = TestNode.alone(directory);
  }

  @AfterEach
  void stop() {
    node.close();
  }

  @Test
  void reflectionExposesThePublicApi() throws Exception {
    Received<ServerReflectionRequest, ServerReflectionResponse> responses = Received.all();
    StreamObserver<ServerReflectionRequest> requests =
        ServerReflectionGrpc.newStub(node.channel()).serverReflectionInfo(responses);

    requests.onNext(ServerReflectionRequest.newBuilder().setListServices("").build());
    assertThat(responses.next().getListServicesResponse().getServiceList())
        .extracting(ServiceResponse::getName)
        .contains(
            "broker.Broker",
            "broker.admin.Admin",
            "grpc.health.v1.Health",
            "grpc.reflection.v1alpha.ServerReflection");
    requests.onNext(
        ServerReflectionRequest.newBuilder()
            .setFileContainingSymbol("broker.Broker.SubscribeBatches")
            .build());
    assertThat(
            responses.next().getFileDescriptorResponse().getFileDescriptorProto(0).toStringUtf8())
        .contains("broker.proto", "SubscribeBatches");
    requests.onCompleted();
    assertThat(responses.end()).isNull();
  }

  @Test
  void healthServiceReflectsNodeState() throws Exception {
    assertThat(health("")).isEqualTo(ServingStatus.SERVING);
    assertThat(health("broker.Broker")).isEqualTo(ServingStatus.SERVING);
    Received<HealthCheckRequest, HealthCheckResponse> watch = Received.all();
    HealthGrpc.newStub(node.channel()).watch(HealthCheckRequest.getDefaultInstance(), watch);
    assertThat(watch.next().getStatus()).isEqualTo(ServingStatus.SERVING);

    node.server.serving(false);
    assertThat(watch.next().getStatus()).isEqualTo(ServingStatus.NOT_SERVING);
    assertThat(health("broker.Broker")).isEqualTo(ServingStatus.NOT_SERVING);

    node.server.serving(true);
    assertThat(watch.next().getStatus()).isEqualTo(ServingStatus.SERVING);
    node.server.drain();
    assertThat(watch.next().getStatus()).isEqualTo(ServingStatus.NOT_SERVING);
  }

  /** Regression test: a client avoided a healthy proxy for as long as one node was unready. */
  @Test
  void proxiedHealthWatchEndsWhenTheNodeIsNotServing() throws Exception {
    Metadata proxied = new Metadata();
    proxied.put(Metadata.Key.of("x-forwarded-for", Metadata.ASCII_STRING_MARSHALLER), "192.0.2.1");
    Received<HealthCheckRequest, HealthCheckResponse> watch = Received.all();
    HealthGrpc.newStub(node.channel())
        .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(proxied))
        .watch(HealthCheckRequest.getDefaultInstance(), watch);
    assertThat(watch.next().getStatus()).isEqualTo(ServingStatus.SERVING);

    node.server.serving(false);

    assertThat(watch.next().getStatus()).isEqualTo(ServingStatus.NOT_SERVING);
    assertThat(Status.fromThrowable(watch.end()).getCode()).isEqualTo(Code.UNAVAILABLE);
  }

  /** Regression test: tonic sends its first request only after the headers have arrived. */
  @Test
  void bidirectionalCallsSendTheirHeadersBeforeTheFirstRequest() {
    assertThat(
            List.<MethodDescriptor<?, ?>>of(
                BrokerGrpc.getConsumeMethod(),
                BrokerGrpc.getPublishStreamMethod(),
                ServerReflectionGrpc.getServerReflectionInfoMethod()))
        .allSatisfy(method -> assertThat(headersOf(method)).succeedsWithin(Duration.ofSeconds(10)));
  }

  private <Q, A> CompletableFuture<Metadata> headersOf(MethodDescriptor<Q, A> method) {
    CompletableFuture<Metadata> received = new CompletableFuture<>();
    node.channel()
        .newCall(method, CallOptions.DEFAULT)
        .start(
            new ClientCall.Listener<>() {
              @Override
              public void onHeaders(Metadata headers) {
                received.complete(headers);
              }
            },
            new Metadata());
    return received;
  }

  @Test
  void builtInRetriesAreToldWhichRejectionsAreTemporary() {
    node.setTenants(
        Tenant.newBuilder().setName("shop").addSubjects("shop").setMaxSubscriptions(1).build());
    SubscribeRequest subscribe =
        SubscribeRequest.newBuilder().setSubject("shop").setProgress(true).build();
    node.broker().subscribe(subscribe).next();
    PublishRequest large =
        PublishRequest.newBuilder()
            .setSubject("a")
            .setBody(ByteString.copyFrom(new byte[(4 << 20) + 1]))
            .build();

    assertThat(pushbackOf(() -> node.broker().subscribe(subscribe).next())).isPositive();
    assertThat(pushbackOf(() -> node.broker().publish(large))).isNegative();
  }

  private static long pushbackOf(ThrowingCallable call) {
    Metadata trailers = Status.trailersFromThrowable(catchThrowable(call));
    return Long.parseLong(
        trailers.get(Metadata.Key.of("grpc-retry-pushback-ms", Metadata.ASCII_STRING_MARSHALLER)));
  }

  @Test
  void nodeDescribesItself() {
    node.broker().publish(PublishRequest.newBuilder().setSubject("orders").build());

    NodeDescription description =
        AdminGrpc.newBlockingStub(node.channel())
            .describeNode(DescribeNodeRequest.getDefaultInstance());

    assertThat(description.getCluster()).isEqualTo("test");
    assertThat(description.getNodeId()).isEqualTo("n1");
    assertThat(description.getReady()).isTrue();
    assertThat(description.getMembers(0).getGrpcAddress()).isEqualTo("127.0.0.1:" + node.port());
    assertThat(description.getReplicasList()).hasSize(3);
    assertThat(description.getReplicasList())
        .allMatch(replica -> replica.getRole() == Replica.Role.LEADER)
        .anyMatch(replica -> replica.getAppliedIndex() >= 0 && replica.getSubjects() == 1);
  }

  @Test
  void peerCallsRequireTheClusterName() {
    Rejection missing = Rejection.of(() -> deliverBroadcast(node.channel()));
    assertThat(missing.code()).isEqualTo(Code.PERMISSION_DENIED);
    assertThat(missing.reason()).isEqualTo("NOT_A_PEER");
    Metadata wrong = new Metadata();
    wrong.put(PeerCredentials.NAME, "raftbroker://other/nodes/n2");
    Rejection denied =
        Rejection.of(() ->
            deliverBroadcast(
                ClientInterceptors.intercept(
                    node.channel(), MetadataUtils.newAttachHeadersInterceptor(wrong))));
    assertThat(denied.code()).isEqualTo(Code.PERMISSION_DENIED);
    assertThat(denied.reason()).isEqualTo("NOT_A_PEER");
  }

  @Test
  void shutdownEndsSubscriptionsWithARetryableStatusAndClosesThePort() throws Exception {
    Received<SubscribeRequest, MessageResponse> subscriber = Received.all();
    node.asyncBroker()
        .subscribe(SubscribeRequest.newBuilder().setSubject("orders").build(), subscriber);
    Awaitility.await().atMost(10, TimeUnit.SECONDS).until(() -> node.delivery.subscriptions() == 1);

    node.server.drain();
    assertThat(subscriber.hasEnded()).isFalse();
    node.delivery.endAll(new BrokerException(Reason.SHUTTING_DOWN, "this node is stopping"));

    Rejection end = Rejection.of(subscriber.end());
    assertThat(end.code()).isEqualTo(Code.UNAVAILABLE);
    assertThat(end.reason()).isEqualTo("SHUTTING_DOWN");
    assertThat(end.retryMillis()).isEqualTo(1000);
    assertThat(node.server.close(Duration.ofSeconds(10))).isTrue();
  }

  @Test
  void shutdownCancelsCallsAfterTheTimeout() throws Exception {
    Received<SubscribeRequest, MessageResponse> subscriber = Received.all();
    node.asyncBroker()
        .subscribe(SubscribeRequest.newBuilder().setSubject("orders").build(), subscriber);
    Awaitility.await().atMost(10, TimeUnit.SECONDS).until(() -> node.delivery.subscriptions() == 1);

    assertThat(node.server.close(Duration.ofMillis(50))).isFalse();

    assertThat(Rejection.of(subscriber.end()).code()).isIn(Code.UNAVAILABLE, Code.CANCELLED);
    Awaitility.await().atMost(10, TimeUnit.SECONDS).until(() -> node.delivery.subscriptions() == 0);
  }

  private ServingStatus health(String service) {
    return HealthGrpc.newBlockingStub(node.channel())
        .check(HealthCheckRequest.newBuilder().setService(service).build())
        .getStatus();
  }

  private static void deliverBroadcast(Channel channel) {
    var _ =
        PeerGrpc.newBlockingStub(channel)
            .deliverBroadcast(PublishRequest.newBuilder().setSubject("orders").build());
  }
}

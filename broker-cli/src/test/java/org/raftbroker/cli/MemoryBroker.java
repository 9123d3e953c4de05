package org.raftbroker.cli;

import io.grpc.InsecureServerCredentials;
import io.grpc.Server;
import io.grpc.ServerCredentials;
import io.grpc.Status;
import io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.BroadcastResponse;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.IncIdxRequest;
import org.raftbroker.proto.IncIdxResponse;
import org.raftbroker.proto.MessageBatch;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.Progress;
import org.raftbroker.proto.PublishBatchRequest;
import org.raftbroker.proto.PublishBatchResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResponse;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;
import org.raftbroker.proto.SubscribeRequest;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.ChangeClusterRequest;
import org.raftbroker.proto.admin.ClusterDescription;
import org.raftbroker.proto.admin.CreateSubjectRequest;
import org.raftbroker.proto.admin.DeleteRetentionRequest;
import org.raftbroker.proto.admin.DeleteRetentionResponse;
import org.raftbroker.proto.admin.DeleteSubjectRequest;
import org.raftbroker.proto.admin.DeleteSubjectResponse;
import org.raftbroker.proto.admin.DescribeClusterRequest;
import org.raftbroker.proto.admin.DescribeNodeRequest;
import org.raftbroker.proto.admin.DescribeSubjectRequest;
import org.raftbroker.proto.admin.ListPositionsRequest;
import org.raftbroker.proto.admin.ListPositionsResponse;
import org.raftbroker.proto.admin.ListRetentionRequest;
import org.raftbroker.proto.admin.ListRetentionResponse;
import org.raftbroker.proto.admin.ListSubjectsRequest;
import org.raftbroker.proto.admin.ListSubjectsResponse;
import org.raftbroker.proto.admin.NodeDescription;
import org.raftbroker.proto.admin.Position;
import org.raftbroker.proto.admin.PurgeSubjectRequest;
import org.raftbroker.proto.admin.PurgeSubjectResponse;
import org.raftbroker.proto.admin.RetentionPolicy;
import org.raftbroker.proto.admin.SetRetentionRequest;
import org.raftbroker.proto.admin.SetRetentionResponse;
import org.raftbroker.proto.admin.SubjectDescription;
import org.raftbroker.proto.admin.TransferLeadershipRequest;
import org.raftbroker.proto.admin.TransferLeadershipResponse;
import org.raftbroker.proto.admin.UpdateSubjectRequest;

/** A fake in-memory broker node that listens on its own port and can simulate failures. */
public final class MemoryBroker implements AutoCloseable {
  private final MemoryStore store;
  private final Server server;
  public final List<RetentionPolicy> policies = new CopyOnWriteArrayList<>();
  public final List<Position> positions = new CopyOnWriteArrayList<>();
  public volatile SetRetentionResponse dryRun = SetRetentionResponse.getDefaultInstance();

  private final String address;
  private final List<StreamObserver<?>> openStreams = new CopyOnWriteArrayList<>();
  private final AtomicInteger rejections = new AtomicInteger();
  private volatile @Nullable RuntimeException publishStreamError;
  private final AtomicInteger calls = new AtomicInteger();
  private final AtomicInteger responsesUntilBreak = new AtomicInteger(Integer.MAX_VALUE);
  private volatile NodeDescription description = NodeDescription.getDefaultInstance();
  private volatile String transferredTo = "";
  private volatile @Nullable MemoryCluster cluster;
  private volatile String id = "";
  private volatile @Nullable Runnable untilResponseIsLost;

  public MemoryBroker(MemoryStore store) throws IOException {
    this(store, InsecureServerCredentials.create());
  }

  MemoryBroker(MemoryStore store, ServerCredentials credentials) throws IOException {
    this.store = store;
    server =
        NettyServerBuilder.forAddress(
                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), credentials)
            .directExecutor()
            .intercept(new EagerHeaders())
            .addService(new BrokerService())
            .addService(new AdminService())
            .build()
            .start();
    address = "127.0.0.1:" + server.getPort();
  }

  public String address() {
    return address;
  }

  MemoryStore store() {
    return store;
  }

  /** Returns the number of calls that arrived, including rejected ones. */
  public int calls() {
    return calls.get();
  }

  /** Rejects the next unary calls and stream messages with NO_QUORUM. */
  public void rejectNext(int count) {
    rejections.set(count);
  }

  /**
   * Breaks the publish stream after this many acknowledged messages. The next message is stored,
   * but not acknowledged.
   */
  void breakPublishStreamAfter(int responses) {
    responsesUntilBreak.set(responses);
  }

  void rejectPublishStreams(RuntimeException error) {
    publishStreamError = error;
  }

  public void describedAs(NodeDescription node) {
    description = node;
  }

  /** Makes this node a member of a cluster, so that it describes itself and the cluster map. */
  void partOf(MemoryCluster joined, String memberId) {
    id = memberId;
    cluster = joined;
  }

  /**
   * Drops the response to the next cluster change. The change is applied, and then {@code
   * meanwhile} runs.
   */
  public void loseNextChange(Runnable meanwhile) {
    untilResponseIsLost = meanwhile;
  }

  public String transferredTo() {
    return transferredTo;
  }

  /** Closes all open streams, as in a graceful shutdown. */
  void endStreams() {
    synchronized (store) { // deliveries also hold this lock, and observers are not thread-safe
      List<StreamObserver<?>> ended = List.copyOf(openStreams);
      openStreams.clear();
      ended.forEach(stream ->
          stream.onError(
              new Rejection(Status.Code.UNAVAILABLE, "SHUTTING_DOWN", "the node stops")
                  .asException()));
    }
  }

  /** Simulates a crash: stops the server without closing its streams gracefully. */
  @Override
  public void close() {
    server.shutdownNow();
    try {
      if (!server.awaitTermination(10, TimeUnit.SECONDS)) {
        throw new AssertionError("the server does not end");
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private <T> void reply(StreamObserver<T> response, Supplier<T> result) {
    calls.incrementAndGet();
    try {
      requireQuorum();
      response.onNext(result.get());
      response.onCompleted();
    } catch (Rejection e) {
      response.onError(e.asException());
    }
  }

  private void requireQuorum() {
    if (rejections.getAndUpdate(left -> Math.max(0, left - 1)) > 0) {
      throw new Rejection(Status.Code.UNAVAILABLE, "NO_QUORUM", "shard 0 has no majority");
    }
  }

  private PublishResult result(PublishRequest request) {
    try {
      requireQuorum();
      return PublishResult.newBuilder().setId(store.publish(request)).build();
    } catch (Rejection e) {
      return PublishResult.newBuilder().setError(e.status()).build();
    }
  }

  private void subscribe(
      SubscribeRequest request, StreamObserver<?> response, Consumer<MessageResponse> sink) {
    calls.incrementAndGet();
    long fromId =
        switch (request.getStartCase()) {
          case FROM_ID -> request.getFromId();
          case FROM_TIME_MILLIS ->
              store.firstIdFrom(request.getSubject(), request.getFromTimeMillis());
          case FROM_EARLIEST -> 1;
          case FROM_POSITION, START_NOT_SET -> store.head(request.getSubject()) + 1;
        };
    ((ServerCallStreamObserver<?>) response)
        .setOnCancelHandler(() -> {
          openStreams.remove(response);
          store.unsubscribe(request.getSubject(), sink);
        });
    openStreams.add(response);
    try {
      store.subscribe(
          request.getSubject(),
          fromId,
          sink,
          head -> {
            if (request.getProgress()) {
              sink.accept(
                  MessageResponse.newBuilder()
                      .setProgress(Progress.newBuilder().setHeadId(head))
                      .build());
            }
          });
    } catch (Rejection e) {
      openStreams.remove(response);
      response.onError(e.asException());
    }
  }

  private final class BrokerService extends BrokerGrpc.BrokerImplBase {
    @Override
    public void publish(PublishRequest request, StreamObserver<PublishResponse> response) {
      reply(response, () -> PublishResponse.newBuilder().setId(store.publish(request)).build());
    }

    @Override
    public void publishBatch(
        PublishBatchRequest request, StreamObserver<PublishBatchResponse> response) {
      reply(
          response,
          () ->
              PublishBatchResponse.newBuilder()
                  .addAllResults(
                      request.getMessagesList().stream().map(MemoryBroker.this::result).toList())
                  .build());
    }

    @Override
    public StreamObserver<PublishStreamRequest> publishStream(
        StreamObserver<PublishStreamResponse> response) {
      calls.incrementAndGet();
      return new PublishStream(response);
    }

    @Override
    public void subscribe(SubscribeRequest request, StreamObserver<MessageResponse> response) {
      ServerCallStreamObserver<MessageResponse> call =
          (ServerCallStreamObserver<MessageResponse>) response;
      MemoryBroker.this.subscribe(
          request,
          response,
          message -> {
            if (!call.isCancelled() && openStreams.contains(response)) {
              response.onNext(message);
            }
          });
    }

    @Override
    public void subscribeBatches(SubscribeRequest request, StreamObserver<MessageBatch> response) {
      ServerCallStreamObserver<MessageBatch> call =
          (ServerCallStreamObserver<MessageBatch>) response;
      MemoryBroker.this.subscribe(
          request,
          response,
          message -> {
            if (!call.isCancelled() && openStreams.contains(response)) {
              response.onNext(MessageBatch.newBuilder().addMessages(message).build());
            }
          });
    }

    @Override
    public void fetch(FetchRequest request, StreamObserver<MessageResponse> response) {
      reply(response, () -> store.fetch(request.getSubject(), request.getId()));
    }

    @Override
    public void broadcast(PublishRequest request, StreamObserver<BroadcastResponse> response) {
      reply(
          response,
          () ->
              BroadcastResponse.newBuilder()
                  .setAck(true)
                  .setReached(store.broadcast(request))
                  .build());
    }

    @Override
    public void incIdx(IncIdxRequest request, StreamObserver<IncIdxResponse> response) {
      reply(
          response,
          () ->
              IncIdxResponse.newBuilder()
                  .setNewIdx(store.reserve(request.getSubject(), request.getCount()))
                  .build());
    }
  }

  private final class PublishStream implements StreamObserver<PublishStreamRequest> {
    private final StreamObserver<PublishStreamResponse> response;
    private boolean ended;

    PublishStream(StreamObserver<PublishStreamResponse> response) {
      this.response = response;
      RuntimeException error = publishStreamError;
      ended = error != null;
      if (error != null) {
        response.onError(error);
      } else {
        openStreams.add(response);
      }
    }

    @Override
    public void onNext(PublishStreamRequest frame) {
      if (ended) {
        return;
      }
      List<PublishResult> results = new ArrayList<>();
      for (PublishRequest message : frame.getMessagesList()) {
        PublishResult result = result(message);
        if (responsesUntilBreak.getAndDecrement() <= 0) {
          // Store the message without acknowledging it, so a retry needs an idempotency key.
          responsesUntilBreak.set(Integer.MAX_VALUE);
          ended = true;
          break;
        }
        results.add(result);
      }
      response.onNext(PublishStreamResponse.newBuilder().addAllResults(results).build());
      if (ended) {
        openStreams.remove(response);
        response.onError(Status.UNAVAILABLE.withDescription("gone").asRuntimeException());
      }
    }

    @Override
    public void onError(Throwable cause) {
      openStreams.remove(response);
    }

    @Override
    public void onCompleted() {
      openStreams.remove(response);
      response.onCompleted();
    }
  }

  private final class AdminService extends AdminGrpc.AdminImplBase {
    @Override
    public void describeNode(
        DescribeNodeRequest request, StreamObserver<NodeDescription> response) {
      MemoryCluster joined = cluster;
      reply(response, () -> joined == null ? description : joined.describeNode(id));
    }

    @Override
    public void describeCluster(
        DescribeClusterRequest request, StreamObserver<ClusterDescription> response) {
      MemoryCluster joined = cluster;
      if (joined == null) {
        super.describeCluster(request, response);
        return;
      }
      reply(response, () -> joined.describe(id));
    }

    @Override
    public void changeCluster(
        ChangeClusterRequest request, StreamObserver<ClusterDescription> response) {
      MemoryCluster joined = cluster;
      if (joined == null) {
        super.changeCluster(request, response);
        return;
      }
      Runnable meanwhile = untilResponseIsLost;
      if (meanwhile != null) {
        untilResponseIsLost = null;
        joined.change(id, request);
        meanwhile.run();
        response.onError(Status.UNAVAILABLE.withDescription("gone").asRuntimeException());
        return;
      }
      reply(response, () -> joined.change(id, request));
    }

    @Override
    public void transferLeadership(
        TransferLeadershipRequest request, StreamObserver<TransferLeadershipResponse> response) {
      transferredTo = request.getToMemberId();
      reply(
          response,
          () ->
              TransferLeadershipResponse.newBuilder().setLeaderId(request.getToMemberId()).build());
    }

    @Override
    public void createSubject(
        CreateSubjectRequest request, StreamObserver<SubjectDescription> response) {
      reply(response, () -> store.subjects().create(request));
    }

    @Override
    public void listSubjects(
        ListSubjectsRequest request, StreamObserver<ListSubjectsResponse> response) {
      reply(response, () -> store.subjects().list(request));
    }

    @Override
    public void describeSubject(
        DescribeSubjectRequest request, StreamObserver<SubjectDescription> response) {
      reply(response, () -> store.subjects().describe(request.getSubject()));
    }

    @Override
    public void listPositions(
        ListPositionsRequest request, StreamObserver<ListPositionsResponse> response) {
      reply(response, () -> ListPositionsResponse.newBuilder().addAllPositions(positions).build());
    }

    @Override
    public void setRetention(
        SetRetentionRequest request, StreamObserver<SetRetentionResponse> response) {
      if (!request.getDryRun()) {
        policies.add(request.getPolicy());
      }
      reply(response, () -> dryRun);
    }

    @Override
    public void listRetention(
        ListRetentionRequest request, StreamObserver<ListRetentionResponse> response) {
      reply(response, () -> ListRetentionResponse.newBuilder().addAllPolicies(policies).build());
    }

    @Override
    public void deleteRetention(
        DeleteRetentionRequest request, StreamObserver<DeleteRetentionResponse> response) {
      policies.removeIf(policy -> policy.getSubjects().equals(request.getSubjects()));
      reply(response, DeleteRetentionResponse::getDefaultInstance);
    }

    @Override
    public void updateSubject(
        UpdateSubjectRequest request, StreamObserver<SubjectDescription> response) {
      reply(response, () -> store.subjects().update(request));
    }

    @Override
    public void purgeSubject(
        PurgeSubjectRequest request, StreamObserver<PurgeSubjectResponse> response) {
      reply(response, () -> store.subjects().purge(request));
    }

    @Override
    public void deleteSubject(
        DeleteSubjectRequest request, StreamObserver<DeleteSubjectResponse> response) {
      reply(response, () -> store.subjects().delete(request.getSubject()));
    }
  }
}

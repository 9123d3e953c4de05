package org.raftbroker.client;

import static com.google.protobuf.TextFormat.parse;
import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.Grpc;
import io.grpc.InsecureServerCredentials;
import io.grpc.Server;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.MessageBatch;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.Settlement;
import org.raftbroker.proto.SubscribeRequest;

/** Checks what subscriptions and workers send to a node after their stream has failed. */
class ReconnectTest extends BrokerGrpc.BrokerImplBase {
  private static final long LAST_ID = 999;

  private final BlockingQueue<SubscribeRequest> subscribes = new LinkedBlockingQueue<>();
  private final BlockingQueue<ConsumeRequest> joins = new LinkedBlockingQueue<>();
  private final BlockingQueue<Settlement> settlements = new LinkedBlockingQueue<>();
  private final BlockingQueue<StreamObserver<ConsumeResponse>> streams =
      new LinkedBlockingQueue<>();
  private final Server server;
  private final BrokerClient client;
  private volatile MessageBatch beforeFailure = MessageBatch.getDefaultInstance();

  ReconnectTest() throws IOException {
    var builder = Grpc.newServerBuilderForPort(0, InsecureServerCredentials.create());
    server = builder.directExecutor().addService(this).build().start();
    client =
        BrokerClient.builder("127.0.0.1:" + server.getPort())
            .timeout(Duration.ofMinutes(1))
            .attemptTimeout(Duration.ofMinutes(1))
            .build();
  }

  @AfterEach
  void close() {
    client.close();
    server.shutdownNow();
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '"',
      textBlock =
          """
          "" | {progress {head_id: 7}} | from_id: 8 last_received_millis: 0
          "" | {id: 3 published_at_millis: 5}, {progress {head_id: 7}} | from_id: 4 last_received_millis: 5
          from_time_millis: 9 | {progress {head_id: 7}} | from_time_millis: 9
          from_earliest: true | {id: 3 position: 'a'} | from_position: 'a'
          "" | {id: 3 position: 'a'}, {progress {} position: 'b'} | from_position: 'b'
          from_id: 9 | {progress {rollback {recovery_point_millis: 2}}} | from_id: 9 last_received_millis: 2
          """)
  void subscriptionResumesAfterWhatItReceived(String start, String frames, String resumed)
      throws Exception {
    beforeFailure = parse("messages: [" + frames + "]", MessageBatch.class);

    try (var orders = client.subscribe("a", new StartAt(parse(start, SubscribeRequest.class)))) {
      for (var next = orders.next(); next.getId() != LAST_ID; next = orders.next()) {
        assertThat(next.hasProgress()).isFalse();
      }
    }

    assertThat(subscribes)
        .last()
        .isEqualTo(parse("subject: 'a' progress: true " + resumed, SubscribeRequest.class));
  }

  @Test
  void workerKeepsItsSessionAndLeaseAndRetriesAFailedMessage() throws Exception {
    var started = new CompletableFuture<Delivery>();
    var work = new CompletableFuture<Void>();
    MessageHandler handler =
        delivery -> {
          started.complete(delivery);
          work.join();
        };
    String batch = "batches {lease_millis: 600000 messages {lease {id: 1 attempt: 1 token: 4}}}";
    try (Worker worker = client.consume(WorkerOptions.of("g").withoutShutdownHook(), handler)) {
      var identity = joins.take().getWorker().toBuilder();
      var stream = streams.take();
      stream.onNext(parse(batch + " held_millis: 600000", ConsumeResponse.class));
      Lease lease = started.get().lease();

      stream.onError(Status.UNAVAILABLE.asException());
      var rejoined = joins.take().getWorker();
      work.completeExceptionally(new AssertionError("the handler fails"));

      assertThat(rejoined).isEqualTo(identity.setReconnects(1).addHeld(lease).build());
      assertThat(settlements.take().getAction()).isEqualTo(Settlement.Action.RETRY);
      worker.drain();
    }
  }

  @Override
  public void subscribeBatches(SubscribeRequest request, StreamObserver<MessageBatch> response) {
    subscribes.add(request);
    if (subscribes.size() == 1) {
      response.onNext(beforeFailure);
      response.onError(Status.UNAVAILABLE.asException());
    } else {
      var last = MessageResponse.newBuilder().setId(LAST_ID);
      response.onNext(MessageBatch.newBuilder().addMessages(last).build());
    }
  }

  @Override
  public StreamObserver<ConsumeRequest> consume(StreamObserver<ConsumeResponse> response) {
    response.onNext(ConsumeResponse.newBuilder().setHeldMillis(600_000).build());
    streams.add(response);
    return new StreamObserver<>() {
      @Override
      public void onNext(ConsumeRequest frame) {
        if (frame.hasWorker()) {
          joins.add(frame);
        }
        frame.getSettlementsList().stream()
            .filter(settlement -> settlement.getAction() != Settlement.Action.EXTEND)
            .forEach(settlements::add);
      }

      @Override
      public void onError(Throwable cause) {}

      @Override
      public void onCompleted() {
        response.onCompleted();
      }
    };
  }
}

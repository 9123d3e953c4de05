package org.raftbroker.systemtests.clients;

import static org.raftbroker.systemtests.support.ClientDriver.TIMEOUT;

import io.grpc.Grpc;
import io.grpc.InsecureServerCredentials;
import io.grpc.Server;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.awaitility.Awaitility;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.MessageBatch;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.SubscribeRequest;

/** A fake node whose worker streams and subscriptions are controlled by the test. */
final class ScriptedNode extends BrokerGrpc.BrokerImplBase implements AutoCloseable {
  private final BlockingQueue<Call> calls = new LinkedBlockingQueue<>();
  private final Server server;
  private volatile MessageBatch batch = MessageBatch.getDefaultInstance();

  ScriptedNode() throws IOException {
    server =
        Grpc.newServerBuilderForPort(0, InsecureServerCredentials.create())
            .addService(this)
            .build()
            .start();
  }

  String address() {
    return "127.0.0.1:" + server.getPort();
  }

  Call nextCall() throws InterruptedException {
    return Objects.requireNonNull(calls.poll(TIMEOUT.toSeconds(), TimeUnit.SECONDS), "no call");
  }

  /** Makes each subscription receive this frame, and then end with status OK. */
  void respondToSubscriptions(MessageResponse.Builder frame) {
    batch = MessageBatch.newBuilder().addMessages(frame).build();
  }

  @Override
  public void subscribeBatches(SubscribeRequest request, StreamObserver<MessageBatch> responses) {
    responses.onNext(batch);
    responses.onCompleted();
  }

  @Override
  public StreamObserver<ConsumeRequest> consume(StreamObserver<ConsumeResponse> responses) {
    Call call = new Call(responses);
    calls.add(call);
    return call;
  }

  @Override
  public void close() {
    server.shutdownNow();
  }

  /** A worker's stream, which closes when the worker shuts down. */
  static final class Call implements StreamObserver<ConsumeRequest> {
    final List<ConsumeRequest> frames = new CopyOnWriteArrayList<>();
    private final StreamObserver<ConsumeResponse> responses;

    private Call(StreamObserver<ConsumeResponse> responses) {
      this.responses = responses;
    }

    synchronized void send(ConsumeResponse.Builder frame) {
      responses.onNext(frame.build());
    }

    synchronized void fail(Status status) {
      responses.onError(status.asRuntimeException());
    }

    ConsumeRequest first() {
      return await(frame -> true);
    }

    ConsumeRequest await(Predicate<ConsumeRequest> wanted) {
      return Awaitility.await()
          .atMost(TIMEOUT)
          .pollInterval(10, TimeUnit.MILLISECONDS)
          .until(() -> frames.stream().filter(wanted).findFirst(), Optional::isPresent)
          .orElseThrow();
    }

    @Override
    public void onNext(ConsumeRequest frame) {
      frames.add(frame);
    }

    @Override
    public void onError(Throwable cancelled) {}

    @Override
    public synchronized void onCompleted() {
      responses.onCompleted();
    }
  }
}

package org.raftbroker.simulation;

import static java.util.Objects.requireNonNull;

import io.grpc.Status.Code;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Objects;
import java.util.Queue;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.policy.Policy;
import org.raftbroker.engine.quota.Payer;
import org.raftbroker.engine.quota.Quotas;
import org.raftbroker.engine.quota.RateLimit;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;
import org.raftbroker.proto.admin.AccessPolicy;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.server.grpc.broker.MessageTracer;
import org.raftbroker.server.grpc.broker.PublishContext;
import org.raftbroker.server.grpc.broker.PublishStream;
import org.raftbroker.server.grpc.call.ErrorStatus;
import org.raftbroker.server.grpc.call.LimitsConfig;
import org.raftbroker.server.grpc.call.RequestMarshaller;
import org.raftbroker.server.grpc.call.RequestObserver;
import org.raftbroker.server.transport.ThrottleMemory;
import org.raftbroker.time.FairLimiter;
import org.raftbroker.time.Scheduler;

/**
 * Connects a {@link SimulatedPublisher} to a node's real {@link PublishStream}, without rate
 * limits.
 */
final class SimulatedPublishStream
    implements PublishStream.Transport, Payer, ThrottleMemory, RequestObserver {
  private static final Policy POLICY = new Policy(AccessPolicy.getDefaultInstance());
  private static final RequestMarshaller<PublishStreamRequest> REQUESTS =
      RequestMarshaller.of(BrokerGrpc.getPublishStreamMethod(), LimitsConfig.DEFAULT);

  private final SimulatedPublisher client;
  private final Scheduler thread;
  private final Network.Connection connection;
  private final PublishStream handler;
  private final Queue<PublishStreamRequest> unread = new ArrayDeque<>();
  private boolean isReading;

  SimulatedPublishStream(Cluster cluster, SimulatedPublisher client, Engine engine) {
    this.client = client;
    this.thread = engine.process.main;
    var node =
        new PublishContext(
            engine.shards,
            new Quotas(() -> POLICY, thread),
            LimitsConfig.DEFAULT,
            FairLimiter.shared(1 << 20),
            () -> Objects.requireNonNullElse(engine.shards.all().get(0).status().leaderId(), ""),
            this,
            MessageTracer.NONE);
    handler = new PublishStream(node, this, this, true);
    connection =
        cluster.network
        .new Connection(client.process, engine.process, () -> client.onBroken(this, null));
    connection.onEndAtServer(handler::onCancel);
    connection.toServer(() -> {
      connection.toClient(() -> client.onAccepted(this));
      handler.start();
    });
  }

  void write(PublishStreamRequest frame) {
    connection.toServer(() -> {
      unread.add(frame);
      deliver();
    });
  }

  /** Cancels the call. The frames that were written before still arrive. */
  void cancel() {
    connection.toServer(connection::close);
  }

  private void deliver() {
    if (isReading && !unread.isEmpty()) {
      isReading = false;
      handler.onMessage(
          REQUESTS.parse(BrokerGrpc.getPublishStreamMethod().streamRequest(unread.remove())));
    }
  }

  @Override
  public void read() {
    isReading = true;
    thread.execute(this::deliver);
  }

  @Override
  public void send(PublishStreamResponse response) {
    connection.toClient(() -> client.onResponse(this, response));
  }

  @Override
  public void close(@Nullable ErrorStatus error) {
    connection.toClient(() -> client.onBroken(this, requireNonNull(error).proto()));
  }

  @Override
  public void execute(Runnable task) {
    thread.execute(task);
  }

  @Override
  public Scheduler.Timer schedule(Duration delay, Runnable task) {
    return thread.schedule(delay, task);
  }

  @Override
  public long nanoTime() {
    return thread.nanoTime();
  }

  @Override
  public String client() {
    return client.process.host;
  }

  @Override
  public String name() {
    return publisher();
  }

  @Override
  public String address() {
    return publisher();
  }

  @Override
  public String publisher() {
    return client();
  }

  @Override
  public boolean isUploadWaiting() {
    return false;
  }

  @Override
  public boolean isReady() {
    return true;
  }

  @Override
  public ThrottleMemory throttleMemory() {
    return this;
  }

  @Override
  public void setRetained(long bytes) {}

  @Override
  public void markWasted() {}

  @Override
  public Supplier<RateLimit> rateLimit() {
    return () -> RateLimit.NONE;
  }

  @Override
  public void require(Action action, Subject subject) {}

  @Override
  public Runnable holdThrottled(long bytes) {
    return () -> {};
  }

  @Override
  public boolean hasRoomToWait(long bytes) {
    return true;
  }

  @Override
  public boolean hasRoomToReadAhead() {
    return true;
  }

  @Override
  public void onPublished(int messages, long bodyBytes, long nanos) {}

  @Override
  public void onSubmitted(String client, List<NewMessage> messages) {}

  @Override
  public void onThrottled(String client, int messages) {}

  @Override
  public void onFetched(long frameBytes, long nanos) {}

  @Override
  public void onDelivered(int messages, long frameBytes) {}

  @Override
  public void onError(String method, Code code, String reason) {}
}

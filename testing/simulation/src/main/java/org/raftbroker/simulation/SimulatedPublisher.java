package org.raftbroker.simulation;

import static java.time.Duration.ofMillis;

import com.google.protobuf.ByteString;
import com.google.rpc.Status;
import io.grpc.Status.Code;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.internal.Failure;
import org.raftbroker.client.internal.Message;
import org.raftbroker.client.internal.Sender;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;

/**
 * Runs the Java library's {@link Sender} against the nodes' publish streams, and checks what was
 * stored.
 */
final class SimulatedPublisher implements Sender.Link {
  final SimulatedProcess process;
  private final Cluster cluster;
  private final World world;
  private final BooleanSupplier isActive;
  private final long timeoutMillis;
  private final Sender sender;
  private final List<Call> calls = new ArrayList<>();
  private String preferred;
  private String node;
  private @Nullable SimulatedPublishStream stream;
  private boolean isTickDue;

  private final class Call extends Message {
    final ByteString body;
    final long calledAt = now();
    long id;
    boolean mayBeStored = true;

    Call(PublishRequest request) {
      super(request, world.chance(0.5), now(), timeoutMillis, timeoutMillis);
      this.body = request.getBody();
    }

    @Override
    protected void onStored(long stored) {
      id = stored;
    }

    @Override
    protected void onFailed(Failure failure, boolean isInDoubt) {
      world.trace(process.host, "gives up on", body.toStringUtf8(), failure.code(), isInDoubt);
      world.cover(DataPath.PUBLISH_TIMEOUT);
      Violation.unless(
          now() - calledAt >= timeoutMillis, "a publish fails before its timeout", failure.cause());
      mayBeStored = isInDoubt;
    }
  }

  SimulatedPublisher(Cluster cluster, BooleanSupplier isActive) {
    this.cluster = cluster;
    this.world = cluster.world;
    this.isActive = isActive;
    this.process = new SimulatedProcess(world, "publisher");
    this.timeoutMillis = world.anyOf(List.of(200, 700, 2_000, 30_000));
    this.sender = new Sender(this, timeoutMillis);
    this.preferred = world.anyOf(Node.IDS);
    this.node = preferred;
  }

  private long now() {
    return world.nanos() / 1_000_000;
  }

  /** Publishes at random times while the publisher is active. */
  void start() {
    if (isActive.getAsBoolean()) {
      String name = "call" + calls.size();
      Call call =
          new Call(
              PublishRequest.newBuilder()
                  .setSubject("calls." + world.random.nextInt(3))
                  .setIdempotencyKey(name)
                  .setBody(ByteString.copyFromUtf8(name))
                  .build());
      calls.add(call);
      sender.add(call);
      advance();
      process.main.schedule(world.between(0, world.chance(0.3) ? 2 : 600), this::start);
    }
  }

  private void advance() {
    sender.advance(now());
    PublishStreamRequest frame;
    while (stream != null && (frame = sender.nextFrame(now())) != null) {
      stream.write(frame);
    }
    if (!isTickDue && !sender.isIdle()) {
      isTickDue = true;
      process.main.schedule(
          ofMillis(Sender.TICK),
          () -> {
            isTickDue = false;
            advance();
          });
    }
  }

  void onAccepted(SimulatedPublishStream from) {
    if (from == stream) {
      sender.onConnected();
      sender.onAccepted();
      advance();
    }
  }

  void onResponse(SimulatedPublishStream from, PublishStreamResponse response) {
    if (from == stream) {
      sender.onResponse(now(), response);
      advance();
    }
  }

  void onBroken(SimulatedPublishStream from, @Nullable Status status) {
    if (from == stream) {
      sender.onBroken(
          now(),
          status == null
              ? Failure.local(Code.UNAVAILABLE, "the connection broke")
              : decode(status));
      advance();
    }
  }

  /** Returns the node of the current or last stream. */
  String node() {
    return node;
  }

  boolean isIdle() {
    return sender.isIdle();
  }

  /** Compares the results with the log. Before the upgrade is finalized, the log has no epochs. */
  void verify() {
    Map<String, Long> lastIds = new HashMap<>();
    for (Call call : calls) {
      long id = cluster.checker.idOf(call.body);
      String name = call.body.toStringUtf8();
      Violation.unless(call.id == 0 || call.id == id, "an acknowledged publish is lost", name);
      Violation.unless(id == 0 || call.mayBeStored, "a rejected publish is stored", name);
      if (id != 0 && (call.id != 0 || cluster.finalizeAtNanos == 0)) {
        Violation.unless(
            lastIds.merge(call.subject, id, Math::max) == id,
            "a message is stored behind a later one",
            name);
      }
    }
  }

  @Override
  public void open() {
    node = preferred;
    world.trace(process.host, "opens a stream to", node);
    stream = new SimulatedPublishStream(cluster, this, cluster.node(node).engine());
  }

  @Override
  public void close() {
    if (stream != null) {
      stream.cancel();
    }
    stream = null;
  }

  @Override
  public void report(Failure failure) {
    if (failure.isOutage()) {
      preferred = Node.IDS.get((Node.IDS.indexOf(node) + 1) % Node.IDS.size());
    }
  }

  @Override
  public boolean follow(String leader) {
    boolean follows = !leader.equals(node) && cluster.node(leader).process().isAlive();
    preferred = follows ? leader : preferred;
    return follows;
  }

  @Override
  public void failOver() {
    preferred = world.anyOf(Node.IDS);
  }

  @Override
  public Failure decode(Status rejection) {
    BrokerClientException error = BrokerClientException.of(rejection, node);
    return new Failure(
        error.code(), error.reason(), error.retryAfter().orElse(Duration.ZERO).toMillis(), error);
  }

  @Override
  public int nodeCount() {
    return Node.IDS.size();
  }

  @Override
  public boolean hasResponded() {
    return true;
  }

  @Override
  public long attemptTimeout() {
    return 3_000;
  }

  @Override
  public long newPublisherId() {
    return world.random.nextLong() | 1;
  }
}

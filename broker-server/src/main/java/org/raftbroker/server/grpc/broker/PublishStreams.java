package org.raftbroker.server.grpc.broker;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.Status;
import io.netty.util.concurrent.EventExecutor;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.grpc.call.Authentication;
import org.raftbroker.server.grpc.call.Encoded;
import org.raftbroker.server.grpc.call.ErrorStatus;
import org.raftbroker.server.grpc.call.Request;
import org.raftbroker.server.transport.EventLoops;
import org.raftbroker.server.transport.MeteredCall;
import org.raftbroker.server.transport.ThrottleMemory;
import org.raftbroker.time.Scheduler;

/** Connects each of this node's PublishStream calls to a {@link PublishStream}. */
final class PublishStreams implements ServerCallHandler<Request<PublishStreamRequest>, Encoded> {
  private static final Metadata.Key<String> RESULTS =
      Metadata.Key.of("publish-results", Metadata.ASCII_STRING_MARSHALLER);

  private final PublishContext node;
  private final EventLoops loops;
  private final Set<Call> open = ConcurrentHashMap.newKeySet();
  private volatile @Nullable BrokerException ended;

  PublishStreams(PublishContext node, EventLoops loops) {
    this.node = node;
    this.loops = loops;
  }

  @Override
  public ServerCall.Listener<Request<PublishStreamRequest>> startCall(
      ServerCall<Request<PublishStreamRequest>, Encoded> call, Metadata headers) {
    Call stream = new Call(call, "unordered".equals(headers.get(RESULTS)));
    open.add(stream);
    // Envoy can report invalid JSON only until the response has started.
    if (!headers.containsKey(WorkerStream.TRANSCODED)) {
      stream.sendHeadersOnce();
    }
    stream.start();
    // Read the shutdown reason after registering the stream. endAll sets the reason first, so no
    // stream is missed.
    BrokerException reason = ended;
    if (reason != null) {
      stream.end(reason);
    }
    return stream;
  }

  /**
   * Closes every open stream once its in-flight messages have responses, and rejects new streams.
   */
  void endAll(BrokerException reason) {
    ended = reason;
    open.forEach(stream -> stream.end(reason));
  }

  /** One call. Confined to its event loop, unless stated otherwise. */
  private final class Call extends ServerCall.Listener<Request<PublishStreamRequest>>
      implements PublishStream.Transport {
    private final ServerCall<Request<PublishStreamRequest>, Encoded> call;
    private final Caller caller = Authentication.caller();
    private final EventExecutor loop = loops.current();
    private final MeteredCall meter = MeteredCall.current();
    private final Executor turns = loops.executorFor(meter.client());
    private final boolean isUnordered;
    private final PublishStream stream;
    private Runnable unwatch = () -> {};
    private boolean hasSentHeaders;

    Call(ServerCall<Request<PublishStreamRequest>, Encoded> call, boolean isUnordered) {
      this.call = call;
      this.isUnordered = isUnordered;
      this.stream = new PublishStream(node, caller, this, isUnordered);
    }

    void start() {
      unwatch = caller.watch(() -> {}, this::end); // permissions are checked per message
      stream.start();
    }

    void sendHeadersOnce() {
      if (!hasSentHeaders) {
        hasSentHeaders = true;
        Metadata headers = new Metadata();
        headers.put(RESULTS, isUnordered ? "unordered" : "ordered");
        call.sendHeaders(headers);
      }
    }

    /** Implements {@link PublishStream#end} for any thread. */
    void end(BrokerException reason) {
      loop.execute(() -> stream.end(reason));
    }

    @Override
    public void onMessage(Request<PublishStreamRequest> request) {
      stream.onMessage(request);
    }

    @Override
    public void onHalfClose() {
      stream.onHalfClose();
    }

    @Override
    public void onReady() {
      stream.onReady();
    }

    @Override
    public void onCancel() {
      stream.onCancel();
      unregister();
    }

    @Override
    public void onComplete() {
      stream.onComplete();
      unregister();
    }

    private void unregister() {
      open.remove(this);
      unwatch.run();
    }

    @Override
    public String client() {
      return meter.client();
    }

    @Override
    public void execute(Runnable task) {
      turns.execute(task);
    }

    @Override
    public Scheduler.Timer schedule(Duration delay, Runnable task) {
      Future<?> timer = loop.schedule(task, delay.toNanos(), TimeUnit.NANOSECONDS);
      return () -> timer.cancel(false);
    }

    @Override
    public long nanoTime() {
      return System.nanoTime();
    }

    @Override
    public void read() {
      call.request(1);
    }

    @Override
    public boolean isUploadWaiting() {
      return meter.inbound().isWaiting();
    }

    @Override
    public boolean isReady() {
      return call.isReady();
    }

    @Override
    public void send(PublishStreamResponse response) {
      sendHeadersOnce();
      call.sendMessage(Encoded.of(response.toByteArray()));
    }

    @Override
    public void close(@Nullable ErrorStatus error) {
      if (error == null) {
        sendHeadersOnce();
        call.close(Status.OK, new Metadata());
      } else {
        error.end(call, node.observer());
      }
    }

    @Override
    public ThrottleMemory throttleMemory() {
      return meter.inbound();
    }

    @Override
    public void setRetained(long bytes) {
      meter.setRetained(bytes);
    }

    @Override
    public void markWasted() {
      loops.scheduler().markWasted();
    }
  }
}

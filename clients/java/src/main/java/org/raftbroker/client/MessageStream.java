package org.raftbroker.client;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.Collections;
import java.util.Iterator;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.MessageBatch;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.SubscribeRequest;

/**
 * A single SubscribeBatches call to one node, read by one thread. A {@link Subscription} uses one
 * stream at a time. More frames are requested from the transport only as frames are consumed, so a
 * slow reader applies backpressure instead of filling memory.
 */
public final class MessageStream implements AutoCloseable {
  /** The flow-control window, in frames. A frame holds up to 64 KiB, or one larger message. */
  private static final int WINDOW_FRAMES = 16;

  /**
   * The number of frames to request at once. Requests are batched because each schedules a task on
   * the transport thread.
   */
  private static final int REFILL_FRAMES = 4;

  private final ClientCall<SubscribeRequest, MessageBatch> call;
  private final Consumer<MessageBatch> onFrame;
  // Flow control bounds this queue to WINDOW_FRAMES frames, plus the InPlace and End events.
  private final BlockingQueue<Event> events = new LinkedBlockingQueue<>();
  private Iterator<MessageResponse> batch = Collections.emptyIterator();
  private int takenSinceRefill;

  private sealed interface Event {}

  private record InPlace() implements Event {}

  private record Frame(MessageBatch batch) implements Event {}

  private record End(Status status, Metadata trailers) implements Event {}

  private MessageStream(
      ClientCall<SubscribeRequest, MessageBatch> call, Consumer<MessageBatch> onFrame) {
    this.call = call;
    this.onFrame = onFrame;
  }

  /** Starts the call. {@link #awaitInPlace} reports whether the node accepts it. */
  public static MessageStream open(Channel channel, SubscribeRequest request) {
    return open(channel, request, frame -> {});
  }

  static MessageStream open(
      Channel channel, SubscribeRequest request, Consumer<MessageBatch> onFrame) {
    ClientCall<SubscribeRequest, MessageBatch> call =
        channel.newCall(BrokerGrpc.getSubscribeBatchesMethod(), CallOptions.DEFAULT);
    MessageStream stream = new MessageStream(call, onFrame);
    call.start(stream.new Listener(), new Metadata());
    call.request(WINDOW_FRAMES);
    call.sendMessage(request);
    call.halfClose();
    return stream;
  }

  /**
   * Waits until the subscription is established.
   *
   * @throws StatusRuntimeException if the subscription is rejected or the timeout expires
   */
  public void awaitInPlace(Duration timeout) throws InterruptedException {
    Event event = events.poll(timeout.toNanos(), TimeUnit.NANOSECONDS);
    if (event == null) {
      throw Status.DEADLINE_EXCEEDED.asRuntimeException();
    }
    if (event instanceof End end) {
      throw end.status.asRuntimeException(end.trailers);
    }
  }

  /** Returns whether {@link #take} would return without blocking. */
  public boolean ready() {
    return batch.hasNext() || !events.isEmpty();
  }

  /**
   * Waits for the next message.
   *
   * @throws StatusRuntimeException when the stream has ended; status OK means that the node ended
   *     it
   */
  public MessageResponse take() throws InterruptedException {
    while (!batch.hasNext()) {
      batch = takeFrame().getMessagesList().iterator();
    }
    return batch.next();
  }

  private MessageBatch takeFrame() throws InterruptedException {
    return switch (events.take()) {
      case Frame(MessageBatch batch) -> {
        refill();
        onFrame.accept(batch);
        yield batch;
      }
      case End(Status status, Metadata trailers) -> throw status.asRuntimeException(trailers);
      case InPlace _ -> throw new IllegalStateException("take was called before awaitInPlace");
    };
  }

  @Override
  public void close() {
    call.cancel("the reader closed the stream", null);
  }

  private void refill() {
    if (++takenSinceRefill == REFILL_FRAMES) {
      call.request(takenSinceRefill);
      takenSinceRefill = 0;
    }
  }

  private final class Listener extends ClientCall.Listener<MessageBatch> {
    @Override
    public void onHeaders(Metadata headers) {
      events.add(new InPlace());
    }

    @Override
    public void onMessage(MessageBatch message) {
      events.add(new Frame(message));
    }

    @Override
    public void onClose(Status status, Metadata trailers) {
      events.add(new End(status, trailers));
    }
  }
}

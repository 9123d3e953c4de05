package org.raftbroker.server.grpc.broker;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.Status;
import io.netty.util.concurrent.EventExecutor;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.subscription.Outbound;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.proto.MessageBatch;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.Progress;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.grpc.call.Authentication;
import org.raftbroker.server.grpc.call.Encoded;
import org.raftbroker.server.grpc.call.ErrorStatus;
import org.raftbroker.server.transport.MeteredCall;
import org.raftbroker.server.transport.ResponseBudget;

/**
 * The outbound side of a subscription: a server stream whose frames carry one message or one batch
 * of messages. Confined to the call's event loop.
 */
final class StreamOutbound implements Outbound {
  /** Maximum number of messages per batch, chosen to amortize the per-frame overhead. */
  private static final int MAX_BATCH_MESSAGES = 100;

  private static final int MAX_BATCH_BYTES = 64 * 1024;

  /**
   * Maximum number of bytes buffered because of client flow control. The subscription pauses at
   * this limit, which bounds the memory used by a slow subscriber.
   */
  static final int MAX_UNSENT_BYTES = 64 * 1024;

  private final ServerCall<?, Encoded> call;
  private final SubscribeHandler handler;
  private final Caller caller = Authentication.caller();
  private final MeteredCall meter = MeteredCall.current();
  private final ResponseBudget.Reservation reservation = meter.reservation();
  private final EventExecutor loop;

  private Encoded batch = new Encoded();
  private int batched;
  private boolean open;
  private boolean ended;
  private boolean waitsForRoom;
  private byte @Nullable [] pendingBroadcast;
  private Runnable onCapacity = () -> {};

  StreamOutbound(ServerCall<?, Encoded> call, SubscribeHandler handler) {
    this.call = call;
    this.handler = handler;

    this.loop = handler.loops().current();
  }

  /**
   * Tells the client that the subscription is established. Must be called before anything is sent.
   * {@code onCapacity} is called when a message that was waiting for space in the response budget
   * can be sent.
   */
  void open(Runnable onCapacity) {
    call.sendHeaders(new Metadata());
    this.onCapacity = onCapacity;
    open = true;
  }

  /** Marks the call as closed, after which nothing is sent. */
  void close() {
    open = false;
    sendPendingBroadcast();
  }

  @Override
  public Executor executor() {
    return loop;
  }

  @Override
  public String client() {
    return caller.identity();
  }

  @Override
  public boolean isReady() {
    return open && !waitsForRoom && call.isReady();
  }

  @Override
  public boolean hasRoomFor(StoredMessage message) {
    long needed = unreadBytesAfter(message.frame());
    if (reservation.tryGrowTo(needed)) {
      return true;
    }
    awaitRoom(needed);
    return false;
  }

  private void awaitRoom(long bytes) {
    waitsForRoom = true;
    reservation.await(bytes, () -> loop.execute(this::onCapacity), null);
  }

  private long unreadBytesAfter(byte[] frame) {
    return meter.unreadBytesAfter((long) batch.size() + frame.length);
  }

  private void onCapacity() {
    waitsForRoom = false;
    sendPendingBroadcast();
    onCapacity.run();
  }

  /**
   * Sends the broadcast that was waiting for space in the response budget, or drops it if the call
   * is closed.
   */
  private void sendPendingBroadcast() {
    byte[] frame = pendingBroadcast;
    if (frame != null) {
      pendingBroadcast = null;
      handler.broadcasts().release(meter.client(), frame);
      send(frame);
      flush();
    }
  }

  @Override
  public void send(StoredMessage message) {
    send(message.frame());
    handler.tracer().onDelivered(message, caller.address());
  }

  @Override
  public boolean sendBroadcast(byte[] frame) {
    long needed = unreadBytesAfter(frame);
    if (reservation.tryGrowTo(needed)) {
      send(frame);
    } else if (isReady() && handler.broadcasts().tryRetain(meter.client(), frame)) {
      pendingBroadcast = frame;
      awaitRoom(needed);
    } else {
      return false;
    }
    return true;
  }

  @Override
  public void sendProgress(long headId, boolean isCaughtUp) {
    send(
        MessageResponse.newBuilder()
            .setProgress(Progress.newBuilder().setHeadId(headId).setCaughtUp(isCaughtUp))
            .build()
            .toByteArray());
  }

  @Override
  public void sendNotice(byte[] frame) {
    send(frame);
  }

  @Override
  public void flush() {
    if (batched > 0) {
      call.sendMessage(batch);
      batch = new Encoded();
      batched = 0;
    }
  }

  @Override
  public void complete() {
    if (open) {
      flush();
      open = false;
      ended = true;
      call.close(Status.OK, new Metadata());
    }
  }

  @Override
  public void end(BrokerException reason) {
    if (open) {
      flush();
      reject(reason);
    }
  }

  /** Closes the call with an error, whether or not the stream was opened. */
  void reject(@Nullable Throwable failure) {
    open = false;
    if (!ended) {
      ended = true;
      batched = 0;
      ErrorStatus.of(failure).end(call, handler.observer());
    }
  }

  private void send(byte[] frame) {
    if (!open) {
      return; // the client disconnected; cancellation follows shortly
    }
    if (!handler.batches()) {
      call.sendMessage(Encoded.of(frame));
      return;
    }
    if (batch.size() + frame.length > MAX_BATCH_BYTES) {
      flush();
    }
    batch.add(MessageBatch.MESSAGES_FIELD_NUMBER, frame);
    batched++;
    if (batched == MAX_BATCH_MESSAGES) {
      flush();
    }
  }
}

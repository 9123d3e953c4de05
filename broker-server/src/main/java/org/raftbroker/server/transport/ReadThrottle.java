package org.raftbroker.server.transport;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import java.util.ArrayDeque;
import java.util.Queue;

/**
 * Processes a connection's input when the {@link FairScheduler} schedules the connection's owner,
 * so that floods of TLS handshakes or protocol frames delay only their sender. The socket is not
 * read while input is queued. Must precede the TLS handler; confined to the event loop.
 */
public final class ReadThrottle extends ChannelDuplexHandler {
  /**
   * The number of queues into which unauthenticated clients are hashed (stochastic fairness
   * queueing; McKenney, 1990). It is fixed because an attacker can easily obtain many IP addresses.
   */
  private static final int UNAUTHENTICATED_QUEUES = 16;

  private final FairScheduler scheduler;
  private final Queue<ByteBuf> input = new ArrayDeque<>(1);
  private Runnable cancel = () -> {};
  private boolean isDisabled;
  private boolean isPaused;
  private boolean wasAutoRead;
  private boolean isReadRequested;

  public ReadThrottle(FairScheduler scheduler) {
    this.scheduler = scheduler;
  }

  void disable() {
    isDisabled = true;
  }

  @Override
  public void channelRead(ChannelHandlerContext context, Object data) {
    if (isDisabled && !isPaused) {
      context.fireChannelRead(data);
      return;
    }
    input.add((ByteBuf) data);
    if (!isPaused) {
      submit(context);
      if (!input.isEmpty()) {
        isPaused = true;
        wasAutoRead = context.channel().config().isAutoRead();
        context.channel().config().setAutoRead(false);
      }
    }
  }

  private void submit(ChannelHandlerContext context) {
    ConnectionOwner owner = ConnectionOwner.of(context.channel()).network();
    Object queue =
        owner.isAuthenticated()
            ? owner
            : Math.floorMod(owner.name().hashCode(), UNAUTHENTICATED_QUEUES);
    Runnable task = () -> process(context);
    cancel = () -> scheduler.cancel(queue, task);
    scheduler.submit(queue, task);
  }

  private void process(ChannelHandlerContext context) {
    if (!context.channel().isActive()) {
      return;
    }
    context.fireChannelRead(input.remove());
    if (!isPaused) {
      return;
    }
    context.fireChannelReadComplete();
    if (!input.isEmpty()) {
      context.executor().execute(() -> submit(context));
      return;
    }
    isPaused = false;
    context.channel().config().setAutoRead(wasAutoRead);
    if (isReadRequested) {
      read(context);
    }
  }

  @Override
  public void read(ChannelHandlerContext context) {
    isReadRequested = isPaused;
    if (!isPaused) {
      context.read();
    }
  }

  @Override
  public void handlerRemoved(ChannelHandlerContext context) {
    cancel.run();
    input.forEach(ByteBuf::release);
    input.clear();
  }
}

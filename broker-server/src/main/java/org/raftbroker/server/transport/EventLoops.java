package org.raftbroker.server.transport;

import io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.NettyServerBuilder;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFactory;
import io.netty.channel.ChannelHandler;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.IoHandlerFactory;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.ServerChannel;
import io.netty.channel.ServerChannelRecvByteBufAllocator;
import io.netty.channel.epoll.Epoll;
import io.netty.channel.epoll.EpollIoHandler;
import io.netty.channel.epoll.EpollServerSocketChannel;
import io.netty.channel.epoll.EpollSocketChannel;
import io.netty.channel.nio.NioIoHandler;
import io.netty.channel.socket.nio.NioServerSocketChannel;
import io.netty.channel.socket.nio.NioSocketChannel;
import io.netty.util.concurrent.DefaultThreadFactory;
import io.netty.util.concurrent.EventExecutor;
import io.netty.util.concurrent.FastThreadLocal;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/**
 * The threads for all gRPC traffic of this node. The server and the connections to other nodes
 * share them, because a hand-off to another thread costs more than the work itself. Handlers run
 * directly on them and must not block.
 */
public final class EventLoops {
  /**
   * Maximum number of connections accepted per event loop iteration. With Netty's default of 16, a
   * connection flood builds up in the kernel's FIFO backlog while the loop is busy, and delays
   * every other client's connection.
   */
  private static final int MAX_ACCEPTS = 256;

  private final EventLoopGroup group;
  private final ChannelFactory<ServerChannel> serverChannel;
  private final Class<? extends Channel> clientChannel;

  private final FastThreadLocal<EventExecutor> current =
      new FastThreadLocal<>() {
        @Override
        protected EventExecutor initialValue() {
          for (EventExecutor loop : group) {
            if (loop.inEventLoop()) {
              return loop;
            }
          }
          throw new IllegalStateException("not on an event loop: " + Thread.currentThread());
        }
      };

  private final FastThreadLocal<FairScheduler> scheduler =
      new FastThreadLocal<>() {
        @Override
        protected FairScheduler initialValue() {
          return new FairScheduler(current());
        }
      };

  /**
   * Creates the event loops, using epoll if available. The threads start with the first connection.
   */
  public EventLoops(int count) {
    boolean epoll = Epoll.isAvailable();
    IoHandlerFactory io = epoll ? EpollIoHandler.newFactory() : NioIoHandler.newFactory();
    this.group = new MultiThreadIoEventLoopGroup(count, new DefaultThreadFactory("grpc"), io);
    this.serverChannel = epoll ? EpollServerSocketChannel::new : NioServerSocketChannel::new;
    this.clientChannel = epoll ? EpollSocketChannel.class : NioSocketChannel.class;
  }

  /**
   * Makes a server's handlers run on these loops; the {@code ofPort} handlers see each new
   * connection.
   */
  public NettyServerBuilder serve(NettyServerBuilder server, ChannelHandler... ofPort) {
    return server
        .channelFactory(() -> {
          ServerChannel port = serverChannel.newChannel();
          port.config()
              .setRecvByteBufAllocator(
                  new ServerChannelRecvByteBufAllocator().maxMessagesPerRead(MAX_ACCEPTS));
          port.pipeline().addLast(ofPort);
          return port;
        })
        .bossEventLoopGroup(group)
        .workerEventLoopGroup(group)
        .directExecutor();
  }

  /** Makes a channel's listeners run on these loops. */
  public NettyChannelBuilder connect(NettyChannelBuilder channel) {
    return channel.channelType(clientChannel).eventLoopGroup(group).directExecutor();
  }

  /** Returns the calling thread's loop. A call always stays on the loop of its connection. */
  public EventExecutor current() {
    return current.get();
  }

  /** Returns the scheduler of the calling thread's loop. */
  public FairScheduler scheduler() {
    return scheduler.get();
  }

  /**
   * Returns an executor that runs tasks on the calling thread's loop, during the given client's
   * time slices.
   */
  public Executor executorFor(String client) {
    EventExecutor loop = current();
    return task -> loop.execute(() -> scheduler().submit(client, task));
  }

  /** Returns an arbitrary event loop, for scheduling timers. */
  public EventExecutor next() {
    return group.next();
  }

  /** Shuts down the threads. Waits at most {@code bound} for running tasks. */
  public void close(Duration bound) {
    group
        .shutdownGracefully(0, bound.toMillis(), TimeUnit.MILLISECONDS)
        .awaitUninterruptibly(bound.toMillis(), TimeUnit.MILLISECONDS);
  }
}

package org.raftbroker.cli.framework;

import io.grpc.ChannelCredentials;
import io.grpc.ManagedChannelBuilder;
import io.grpc.MethodDescriptor;
import io.grpc.netty.NettyChannelBuilder;
import io.netty.channel.ChannelOption;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.nio.NioIoHandler;
import io.netty.channel.socket.nio.NioSocketChannel;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.RetryPolicy;

/** Manages a command's client connections to the broker nodes. Not thread-safe. */
public final class Servers implements AutoCloseable {
  /**
   * The connect timeout per IP address. It allows for one lost packet, and leaves a short query
   * time for another address.
   */
  private static final int CONNECT_TIMEOUT_MILLIS = 1500;

  private static final Duration PUBLISH_ATTEMPT = Duration.ofSeconds(5);

  // Uses NIO, because loading the native epoll library noticeably slows down a short command.
  private final EventLoopGroup loop = new MultiThreadIoEventLoopGroup(1, NioIoHandler.newFactory());

  private final List<String> addresses;
  private final Duration timeout;
  private final Supplier<ChannelCredentials> credentials;
  private final BrokerClient client;

  Servers(List<String> addresses, Duration timeout, Supplier<ChannelCredentials> credentials) {
    this.addresses = List.copyOf(addresses);
    this.timeout = timeout;
    this.credentials = credentials;
    this.client = connect();
  }

  /** Returns the addresses in the order in which they were given. */
  public List<String> addresses() {
    return addresses;
  }

  public Duration timeout() {
    return timeout;
  }

  /** Returns a client that tries each server once, so that a query fails quickly. */
  public BrokerClient client() {
    return client;
  }

  /** Returns a client that retries until the timeout, so that changes survive an election. */
  public BrokerClient retrying() {
    return client.withRetryFor(timeout);
  }

  /**
   * Returns a retrying client that fails over from an unresponsive node long before the timeout.
   */
  public BrokerClient publishing() {
    return retrying().withAttemptTimeout(PUBLISH_ATTEMPT);
  }

  /** Sends a query, trying each server once. */
  public <Q, A> A ask(MethodDescriptor<Q, A> method, Q question) throws InterruptedException {
    return response(client.call(method, question, RetryPolicy.ALWAYS));
  }

  /** Returns the pages of a list, which are fetched lazily. */
  public <Q, A> Stream<A> pages(
      MethodDescriptor<Q, A> method, Function<String, Q> withToken, Function<A, String> nextToken) {
    Function<String, A> page =
        token -> {
          try {
            return ask(method, withToken.apply(token));
          } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted", e);
          }
        };
    return Stream.iterate(
        page.apply(""),
        Objects::nonNull,
        last -> nextToken.apply(last).isEmpty() ? null : page.apply(nextToken.apply(last)));
  }

  /**
   * Sends a request that changes state. An idempotent change is retried until the timeout, so that
   * it succeeds despite an election. Any other change is sent at most once.
   */
  public <Q, A> A change(MethodDescriptor<Q, A> method, Q change, RetryPolicy retryPolicy)
      throws InterruptedException {
    BrokerClient suited = retryPolicy == RetryPolicy.ALWAYS ? retrying() : client;
    return response(suited.call(method, change, retryPolicy));
  }

  /** Waits for a response; a failed call becomes a {@link Failure}. */
  public static <A> A response(CompletableFuture<A> call) throws InterruptedException {
    try {
      return call.get();
    } catch (ExecutionException e) {
      if (e.getCause() instanceof BrokerClientException failure) {
        throw Failure.of(failure);
      }
      throw new IllegalStateException("a call failed unexpectedly", e);
    }
  }

  @Override
  public void close() {
    client.close();
    loop.shutdownGracefully(0, 1, TimeUnit.SECONDS).awaitUninterruptibly();
  }

  private BrokerClient connect() {
    try {
      return BrokerClient.builder(addresses.toArray(String[]::new))
          .timeout(timeout)
          .attemptTimeout(timeout)
          .retryFor(Duration.ZERO)
          .connector(this::channel)
          .build();
    } catch (IllegalArgumentException e) {
      throw Failure.usage(e.getMessage() + " (--server)");
    }
  }

  private ManagedChannelBuilder<?> channel(String address) {
    return NettyChannelBuilder.forTarget(address, credentials.get())
        .eventLoopGroup(loop)
        .channelType(NioSocketChannel.class)
        .withOption(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_TIMEOUT_MILLIS);
  }
}

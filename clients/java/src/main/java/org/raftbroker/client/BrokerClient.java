package org.raftbroker.client;

import com.google.protobuf.ByteString;
import io.grpc.Channel;
import io.grpc.ChannelCredentials;
import io.grpc.ClientInterceptor;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.AppendMessage;
import org.raftbroker.proto.BroadcastResponse;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.IncIdxRequest;
import org.raftbroker.proto.IncIdxResponse;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PullRequest;

/**
 * A client for a RaftBroker cluster. Thread-safe; one instance per process is enough. Give it the
 * addresses of several nodes: if a node fails, its calls are retried on the next node. Failed calls
 * throw, or complete their future with, {@link BrokerClientException}. Cancelling a future cancels
 * its call.
 *
 * <p>Future callbacks never run on the client's internal threads, so they may block and call the
 * client. Callbacks of different futures may run concurrently and in any order.
 *
 * <p>Until the client has received its first response, calls fail fast if no address accepts a
 * connection. After that, calls wait for a node to become available again.
 *
 * <pre>{@code
 * try (BrokerClient client = BrokerClient.connect("n1:9091", "n2:9091", "n3:9091")) {
 *   long id = client.publish("orders", ByteString.copyFromUtf8("hello")).join();
 *   MessageResponse message = client.fetch("orders", id).join();
 *   try (Subscription orders = client.subscribe("orders", StartAt.earliest())) {
 *     System.out.println(orders.next().getBody().toStringUtf8());
 *   }
 * }
 * }</pre>
 */
public final class BrokerClient implements AutoCloseable {
  /**
   * Maximum response size. It exceeds any node's size limit, so that the largest message can be
   * read.
   */
  private static final int MAX_RESPONSE_BYTES = 64 * 1024 * 1024;

  /** The idle time after which a connection is pinged. This is gRPC's minimum. */
  private static final Duration KEEPALIVE = Duration.ofSeconds(10);

  private static final Duration KEEPALIVE_TIMEOUT = Duration.ofSeconds(3);

  /**
   * A service config that shuffles a host name's addresses, so that new connections do not always
   * pick the same address.
   */
  private static final Map<String, ?> ANY_ADDRESS =
      Map.of(
          "loadBalancingConfig", List.of(Map.of("pick_first", Map.of("shuffleAddressList", true))));

  private final Nodes nodes;
  private final Timeouts times;
  private final UnaryOperator<PublishRequest> inject;
  private final Set<Publisher> publishers;
  private final Set<Worker> workers;
  private final Publisher ownPublisher;
  private final Callbacks callbacks = new Callbacks();

  // The client thread. It starts retries, owns the publisher streams and runs the worker timers.
  private final ScheduledExecutorService thread;

  private BrokerClient(Nodes nodes, Timeouts times, UnaryOperator<PublishRequest> inject) {
    this.nodes = nodes;
    this.times = times;
    this.inject = inject;
    this.publishers = ConcurrentHashMap.newKeySet();
    this.workers = ConcurrentHashMap.newKeySet();
    this.thread = Executors.newSingleThreadScheduledExecutor(new Daemons("client"));
    this.ownPublisher = newPublisher();
  }

  private BrokerClient(BrokerClient shared, Timeouts times) {
    this.nodes = shared.nodes;
    this.times = times;
    this.inject = shared.inject;
    this.publishers = shared.publishers;
    this.workers = shared.workers;
    this.thread = shared.thread;
    this.ownPublisher = shared.ownPublisher;
  }

  /**
   * Returns a plaintext client with default timeouts. The client connects on first use.
   *
   * @param addresses node addresses as {@code host:port}, tried in the given order
   */
  public static BrokerClient connect(String... addresses) {
    return builder(addresses).build();
  }

  /** Returns a builder for a client with custom settings. */
  public static Builder builder(String... addresses) {
    return new Builder(List.of(addresses));
  }

  /**
   * Returns a view of this client with a different {@link Builder#retryFor}. Closing either client
   * closes both.
   */
  public BrokerClient withRetryFor(Duration retryFor) {
    return new BrokerClient(this, times.withRetryFor(retryFor));
  }

  /**
   * Returns a view of this client with a different {@link Builder#attemptTimeout}. Closing either
   * client closes both.
   */
  public BrokerClient withAttemptTimeout(Duration attemptTimeout) {
    return new BrokerClient(this, times.withAttemptTimeout(attemptTimeout));
  }

  /**
   * Adds node addresses, which are tried after the existing addresses.
   *
   * @param addresses node addresses as {@code host:port}; duplicates are ignored
   */
  public void addServers(List<String> addresses) {
    addresses.forEach(BrokerClient::requireAddress);
    nodes.add(addresses);
  }

  /** Publishes a message with the given body; see {@link #publish(PublishRequest)}. */
  public CompletableFuture<Long> publish(String subject, ByteString body) {
    return publish(PublishRequest.newBuilder().setSubject(subject).setBody(body).build());
  }

  /**
   * Publishes a message exactly once, even if the request is retried. An idempotency key is
   * generated if the message has none. A subject's messages are stored in call order, even if the
   * caller does not wait for the futures. Blocks, up to the timeout, while 10 MiB are unfinished. A
   * subject can use half of the space that the other subjects leave.
   *
   * @return a future for the message ID. For an {@code append}, it is the last ID. If the subject
   *     has a message after the request's {@code expected_last_id}, the future fails with {@code
   *     UNEXPECTED_LAST_ID}, and {@link BrokerClientException#lastId} returns the last message's ID
   * @throws IllegalArgumentException if a string in the message contains an unpaired surrogate
   */
  public CompletableFuture<Long> publish(PublishRequest message) {
    return ownPublisher.publish(message, times);
  }

  /**
   * Publishes 1 to 1,000 messages atomically: all get consecutive IDs, or none is stored. For
   * headers and other options, set the {@code append} of a {@link #publish(PublishRequest)
   * request}.
   *
   * @return a future for the last of the IDs
   */
  public CompletableFuture<Long> append(String subject, List<ByteString> bodies) {
    return publish(appendRequest(subject, bodies).build());
  }

  /**
   * Appends like {@link #append(String, List)}, unless the subject has a message after the given
   * ID. The future then fails with {@code UNEXPECTED_LAST_ID}.
   *
   * @param expectedLastId the ID of the last message that the caller has read; 0 if there is none
   */
  public CompletableFuture<Long> append(
      String subject, long expectedLastId, List<ByteString> bodies) {
    return publish(appendRequest(subject, bodies).setExpectedLastId(expectedLastId).build());
  }

  private static PublishRequest.Builder appendRequest(String subject, List<ByteString> bodies) {
    PublishRequest.Builder request = PublishRequest.newBuilder();
    request.getAppendBuilder().setSubject(subject);
    bodies.forEach(body -> request.getAppendBuilder().addMessagesBuilder().setBody(body));
    return request;
  }

  /** Returns a publisher with its own stream. The caller must close it. */
  public Publisher publisher() {
    return newPublisher();
  }

  private Publisher newPublisher() {
    Publisher publisher =
        new Publisher(nodes, thread, times, callbacks, inject, publishers::remove);
    publishers.add(publisher);
    return publisher;
  }

  /** Reads a single message by subject and ID. */
  public CompletableFuture<MessageResponse> fetch(String subject, long id) {
    FetchRequest request = FetchRequest.newBuilder().setSubject(subject).setId(id).build();
    return call(BrokerGrpc.getFetchMethod(), request, RetryPolicy.ALWAYS);
  }

  /**
   * Reads a subject's last message, linearizably. The result is empty if the subject has no
   * message, or if the last one has expired or was removed.
   */
  public CompletableFuture<Optional<MessageResponse>> last(String subject) {
    return fetchLast(subject, Optional::of, gone -> Optional.empty());
  }

  /**
   * Reads a subject's last message like {@link #last}, and also returns its ID if it is gone. Needs
   * 1.5 nodes.
   */
  public CompletableFuture<Head> head(String subject) {
    return fetchLast(
        subject,
        message -> new Head(message.getId(), Optional.of(message)),
        gone ->
            new Head(
                gone.lastId()
                    .orElseThrow(() -> BrokerClientException.outdated("head", "1.5", gone.node())),
                Optional.empty()));
  }

  private <R> CompletableFuture<R> fetchLast(
      String subject, Function<MessageResponse, R> found, Function<BrokerClientException, R> gone) {
    FetchRequest request = FetchRequest.newBuilder().setSubject(subject).setLast(true).build();
    return UnaryCall.map(
        call(BrokerGrpc.getFetchMethod(), request, RetryPolicy.ALWAYS),
        found,
        failure -> {
          if (failure.code() == Status.Code.NOT_FOUND) {
            return gone.apply(failure);
          }
          throw failure.reason().equals("ID_INVALID")
              ? BrokerClientException.outdated("last", "1.4", failure.node())
              : failure;
        });
  }

  /** Reads from the earliest message; see {@link #read(String, StartAt)}. */
  public Stream<MessageResponse> read(String subject) throws InterruptedException {
    return read(subject, StartAt.earliest());
  }

  /**
   * Reads a subject or a pattern to its end. The stream includes every message that was
   * acknowledged before this call, and never ends inside an append. It survives node failures like
   * a {@link Subscription}, and throws {@link BrokerClientException} like one. A read of one
   * subject fails with {@code MESSAGE_REMOVED} if a message after its start has expired or was
   * removed. Close the stream unless it is read completely.
   */
  public Stream<MessageResponse> read(String subject, StartAt start) throws InterruptedException {
    return read(subject, ReadOptions.from(start));
  }

  /** Reads like {@link #read(String, StartAt)}, with options. */
  public Stream<MessageResponse> read(String subject, ReadOptions read)
      throws InterruptedException {
    var options =
        SubscriptionOptions.of(subject)
            .startingAt(read.start())
            .withProgress()
            .resumingFor(times.retryFor());
    Subscription subscription = new Subscription(nodes, options, times, read);
    subscription.open();
    return subscription.messages();
  }

  /** Subscribes with default options; see {@link #subscribe(SubscriptionOptions)}. */
  public Subscription subscribe(String subject, StartAt start) throws InterruptedException {
    return subscribe(SubscriptionOptions.of(subject).startingAt(start));
  }

  /**
   * Subscribes and blocks until the subscription is established. The subscription receives every
   * message published after this method returns.
   *
   * @throws BrokerClientException if the subscription is rejected, or no node accepts it before the
   *     timeout
   */
  public Subscription subscribe(SubscriptionOptions options) throws InterruptedException {
    Subscription subscription = new Subscription(nodes, options, times, null);
    subscription.open();
    return subscription;
  }

  /** Starts a worker with default options; see {@link #consume(WorkerOptions, MessageHandler)}. */
  public Worker consume(String group, MessageHandler handler) throws InterruptedException {
    return consume(WorkerOptions.of(group), handler);
  }

  /**
   * Starts a consumer group worker and blocks until a node has accepted it. The handler may be
   * called before this method returns. The caller must close the worker.
   *
   * @throws BrokerClientException if the worker is rejected, for example with {@code
   *     GROUP_NOT_FOUND}, or no node accepts it before the timeout
   */
  public Worker consume(WorkerOptions options, MessageHandler handler) throws InterruptedException {
    Worker worker = new Worker(nodes, thread, times, options, handler, workers::remove);
    workers.add(worker);
    worker.open();
    return worker;
  }

  /**
   * Receives messages from a consumer group for the caller to settle later. Returns shortly after
   * the first message arrives. Unlike a worker, this method does not renew leases.
   *
   * @param max the maximum number of messages, from 1 to 10,000. An ordered group delivers at most
   *     one message per subject
   * @param wait how long to wait for the first message
   * @return the messages, or an empty list if none arrived in time
   */
  public List<ReceivedMessage> receive(String group, int max, Duration wait)
      throws InterruptedException {
    return receive(group, max, wait, Duration.ZERO);
  }

  /**
   * Receives like {@link #receive(String, int, Duration)}, with the given lease duration. Zero
   * means the group's lease duration.
   */
  public List<ReceivedMessage> receive(String group, int max, Duration wait, Duration lease)
      throws InterruptedException {
    if (max < 1) {
      throw new IllegalArgumentException("max is " + max + "; the minimum is 1");
    }
    var request =
        PullRequest.newBuilder()
            .setGroup(group)
            .setMaxMessages(max)
            .setLeaseMillis(lease.toMillis())
            .setWorker(Worker.processName());
    return new Pull(this, nodes, request.build()).run(wait);
  }

  String currentNode() {
    return nodes.current();
  }

  /** Broadcasts a message with the given body; see {@link #broadcast(PublishRequest)}. */
  public CompletableFuture<BroadcastResponse> broadcast(String subject, ByteString body) {
    return broadcast(PublishRequest.newBuilder().setSubject(subject).setBody(body).build());
  }

  /**
   * Delivers a message at most once to the current subscribers on all nodes. The message is not
   * stored.
   */
  public CompletableFuture<BroadcastResponse> broadcast(PublishRequest message) {
    return call(
        BrokerGrpc.getBroadcastMethod(),
        Texts.checked(inject.apply(message)),
        RetryPolicy.IF_NOT_APPLIED);
  }

  /**
   * Reserves a range of IDs that will never be assigned to a message.
   *
   * @param count the number of IDs, from 1 to 1,000,000
   * @return a future for the last reserved ID; the first is {@code last - count + 1}
   */
  public CompletableFuture<Long> reserve(String subject, int count) {
    IncIdxRequest request = IncIdxRequest.newBuilder().setSubject(subject).setCount(count).build();
    return UnaryCall.map(
        call(BrokerGrpc.getIncIdxMethod(), request, RetryPolicy.IF_NOT_APPLIED),
        IncIdxResponse::getNewIdx);
  }

  /** Returns the admin API for subjects. */
  public Subjects subjects() {
    return new Subjects(this);
  }

  /** Returns the admin API for consumer groups and their dead letters. */
  public Groups groups() {
    return new Groups(this);
  }

  /** Returns the admin API for retention policies. */
  public Retention retention() {
    return new Retention(this);
  }

  /**
   * Calls an arbitrary unary method, such as an admin RPC, on the first node that accepts the call.
   */
  public <Q, A> CompletableFuture<A> call(
      MethodDescriptor<Q, A> method, Q request, RetryPolicy retryPolicy) {

    CompletableFuture<A> reply = new CompletableFuture<>();
    Failover search = new Failover(nodes, times.extendedBy(Pull.waitOf(request)));
    new UnaryCall<>(nodes, thread, method, request, retryPolicy, search, reply).attempt();
    return callbacks.handOver(reply);
  }

  /**
   * Returns the channel to a specific node, for use with generated stubs. The channel is closed
   * when the client is closed.
   *
   * @param node the address as {@code host:port}; it need not be one of the client's configured
   *     addresses
   * @throws BrokerClientException if the client is closed
   */
  public Channel channel(String node) {
    return nodes.channel(node);
  }

  /**
   * Drains all workers, waits for the results of {@link #publish} up to the timeout, and then
   * cancels all calls. Close each {@link #publisher} first, so that its messages can complete. Must
   * not be called from a handler, because that would deadlock.
   *
   * @throws BrokerClientException if this client or an open publisher has unread failures; see
   *     {@link Publisher#flush}
   */
  @Override
  public void close() {
    workers.forEach(Worker::drain);
    workers.forEach(Worker::stop);
    try {
      ownPublisher.close();
    } finally {
      publishers.forEach(Publisher::abort);
      nodes.close();
      thread.shutdown();
    }
    publishers.forEach(Publisher::reportFailures);
  }

  private static void requireAddress(String address) {
    if (!address.matches("(\\[[0-9a-fA-F:.%]+]|[^:\\s/]+):[0-9]{1,5}")) {
      throw new IllegalArgumentException("'" + address + "' is not HOST:PORT");
    }
  }

  /** Configures a client's node addresses, credentials, timeouts and retries. */
  public static final class Builder {
    private final List<String> addresses;
    private ChannelCredentials credentials = InsecureChannelCredentials.create();
    private @Nullable Callable<ChannelCredentials> reload;
    private Duration timeout = Duration.ofSeconds(60);
    private Duration attemptTimeout = Duration.ofSeconds(5);
    private @Nullable Duration retryFor;
    private List<ClientInterceptor> interceptors = List.of();
    private UnaryOperator<PublishRequest> inject = UnaryOperator.identity();
    private Consumer<ClientEvent> observer = event -> {};
    private @Nullable Function<String, ManagedChannelBuilder<?>> connector;

    private Builder(List<String> addresses) {
      if (addresses.isEmpty()) {
        throw new IllegalArgumentException("no node addresses; specify at least one HOST:PORT");
      }
      addresses.forEach(BrokerClient::requireAddress);
      this.addresses = addresses;
    }

    /**
     * Sets the TLS credentials. {@code TlsChannelCredentials.create()} uses the JVM's default trust
     * store; {@code newBuilder().trustManager(caPem).keyManager(certificatePem, keyPem).build()}
     * trusts your own certificate authority (CA) and presents a client certificate. Default: no
     * TLS.
     */
    public Builder credentials(ChannelCredentials credentials) {
      this.credentials = credentials;
      this.reload = null;
      return this;
    }

    /**
     * Sets TLS credentials that can be rotated. {@code source} reads them now, and again whenever
     * the client replaces a connection that has failed or was rejected. If it fails later, the
     * client logs a warning and keeps the previous credentials.
     *
     * @throws IllegalArgumentException if {@code source} throws a checked exception now
     */
    public Builder reloadingCredentials(Callable<ChannelCredentials> source) {
      try {
        this.credentials = source.call();
      } catch (RuntimeException e) {
        throw e;
      } catch (Exception e) {
        throw new IllegalArgumentException("cannot load the TLS credentials: " + e, e);
      }
      this.reload = source;
      return this;
    }

    /**
     * Sets the bearer token supplier, which is invoked for each call or stream and must not block.
     * If it throws, the call is retried. Default: no token.
     */
    public Builder token(Supplier<String> token) {
      this.interceptors = List.of(new BearerToken(token));
      return this;
    }

    /**
     * Sets a callback that adds headers, such as a trace context, to each message. It runs on the
     * caller's thread.
     */
    public Builder inject(Consumer<Map<String, String>> injector) {
      this.inject =
          message -> {
            Map<String, String> headers = new HashMap<>();
            injector.accept(headers);
            PublishRequest.Builder copy = message.toBuilder();
            if (!message.hasAppend()) {
              return copy.putAllHeaders(headers).putAllHeaders(message.getHeadersMap()).build();
            }
            for (AppendMessage.Builder each : copy.getAppendBuilder().getMessagesBuilderList()) {
              Map<String, String> own = Map.copyOf(each.getHeadersMap());
              each.putAllHeaders(headers).putAllHeaders(own);
            }
            return copy.build();
          };
      return this;
    }

    /**
     * Sets an observer that receives client events for metrics and logging. Events are delivered in
     * order on a dedicated thread.
     */
    public Builder observe(Consumer<ClientEvent> observer) {
      Notifications notifications = new Notifications("observer");
      this.observer = event -> notifications.post(() -> observer.accept(event));
      return this;
    }

    /** Sets the overall timeout of a call, including all retries. Default: 60 s. */
    public Builder timeout(Duration timeout) {
      this.timeout = timeout;
      return this;
    }

    /**
     * Sets how long a call, or a publisher's message, is retried with backoff after every node has
     * failed once. Default: the overall timeout. If zero, a call fails as soon as each node has
     * been tried once or a node asks the client to back off, which suits interactive tools.
     *
     * <p>A call is retried if its node is unreachable, unresponsive or temporarily unavailable.
     * Other errors are not retried. For disconnected subscriptions, {@link
     * SubscriptionOptions#resumeFor} applies instead.
     */
    public Builder retryFor(Duration retryFor) {
      this.retryFor = retryFor;
      return this;
    }

    /**
     * Sets how long to wait for a response before trying the next node. Default: 5 s. The overall
     * timeout is divided among the nodes, and an attempt never exceeds its node's share. The
     * attempt timeout grows by 4 s per MiB of request size, and doubles after each attempt that
     * times out.
     */
    public Builder attemptTimeout(Duration attemptTimeout) {
      this.attemptTimeout = attemptTimeout;
      return this;
    }

    /**
     * Sets a factory that creates the channel for an address, for example to use interceptors, a
     * proxy or a different transport. Overrides {@link #credentials}. It is invoked again to
     * replace a connection that has failed.
     */
    public Builder connector(Function<String, ManagedChannelBuilder<?>> connector) {
      this.connector = connector;
      return this;
    }

    /** Builds the client, which connects on first use. */
    public BrokerClient build() {
      Duration retryTime = retryFor == null ? timeout : retryFor;
      return new BrokerClient(
          new Nodes(addresses, this::connect, observer),
          new Timeouts(timeout, retryTime, attemptTimeout),
          inject);
    }

    private Connection connect(String address) {
      Function<String, ManagedChannelBuilder<?>> factory = connector;
      if (factory != null) {
        return new Connection(() -> open(factory.apply(address)), true);
      }
      Callable<ChannelCredentials> source = reload;
      AtomicReference<ChannelCredentials> current = new AtomicReference<>(credentials);
      return new Connection(
          () ->
              open(
                  Grpc.newChannelBuilder(
                      address,
                      source == null
                          ? current.get()
                          : current.updateAndGet(previous -> reloaded(source, previous)))),
          source != null);
    }

    private static ChannelCredentials reloaded(
        Callable<ChannelCredentials> source, ChannelCredentials previous) {
      try {
        return source.call();
      } catch (Exception e) {
        System.getLogger(BrokerClient.class.getName())
            .log(
                System.Logger.Level.WARNING,
                "cannot reload the TLS credentials; keeping the previous credentials: {0}",
                e.toString());
        return previous;
      }
    }

    private ManagedChannel open(ManagedChannelBuilder<?> channel) {
      return channel
          .intercept(interceptors)
          // Run callbacks on the transport thread, because they only hand off work to other
          // threads.
          .directExecutor()
          // Disable gRPC's retries. The client implements its own, which can fail over to other
          // nodes.
          .disableRetry()
          .defaultServiceConfig(ANY_ADDRESS)
          .maxInboundMessageSize(MAX_RESPONSE_BYTES)
          .keepAliveTime(KEEPALIVE.toSeconds(), TimeUnit.SECONDS)
          .keepAliveTimeout(KEEPALIVE_TIMEOUT.toSeconds(), TimeUnit.SECONDS)
          .build();
    }
  }
}

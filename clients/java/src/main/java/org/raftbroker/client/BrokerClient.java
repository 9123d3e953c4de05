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
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.BroadcastResponse;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.FetchRequest;
import org.raftbroker.proto.IncIdxRequest;
import org.raftbroker.proto.IncIdxResponse;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResponse;

/**
 * The client of a RaftBroker cluster. Thread-safe; one per process is enough. Give it the addresses
 * of several nodes: if a node fails, its calls are repeated at the next one. Failed calls throw, or
 * complete their future with, {@link BrokerClientException}. Cancelling a future ends its call.
 *
 * <p>Callbacks of futures run on threads that the client does not need, so they may block and call
 * the client. Those of different futures may run at the same time, and in any order.
 *
 * <p>Until a node has answered once, a call fails as soon as no address accepts a connection.
 * Later, calls wait for the nodes to return.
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
  /** Above every limit that a node can have, so that the largest message is readable. */
  private static final int MAX_ANSWER_BYTES = 64 * 1024 * 1024;

  /** A connection that has been silent this long is pinged. gRPC allows nothing shorter. */
  private static final Duration KEEPALIVE = Duration.ofSeconds(10);

  private static final Duration KEEPALIVE_TIMEOUT = Duration.ofSeconds(3);

  /** If a name has several addresses, a new connection must not always choose the same one. */
  private static final Map<String, ?> ANY_ADDRESS =
      Map.of(
          "loadBalancingConfig", List.of(Map.of("pick_first", Map.of("shuffleAddressList", true))));

  private final Nodes nodes;
  private final Times times;
  private final UnaryOperator<PublishRequest> inject;
  private final Set<Publisher> publishers;
  private final Set<Worker> workers;
  private final OwnKeys keys = new OwnKeys();
  private final Callbacks callbacks = new Callbacks();

  // One thread. It starts repeated attempts, owns the publishers' streams and runs workers' timers.
  private final ScheduledExecutorService thread;

  private BrokerClient(
      Nodes nodes,
      Times times,
      UnaryOperator<PublishRequest> inject,
      Set<Publisher> publishers,
      Set<Worker> workers,
      ScheduledExecutorService thread) {
    this.nodes = nodes;
    this.times = times;
    this.inject = inject;
    this.publishers = publishers;
    this.workers = workers;
    this.thread = thread;
  }

  /**
   * Returns a client without TLS and with default timeouts. It connects on first use.
   *
   * @param addresses {@code host:port} of nodes, tried in this order
   */
  public static BrokerClient connect(String... addresses) {
    return builder(addresses).build();
  }

  /** Returns a builder for a client with other settings than the defaults. */
  public static Builder builder(String... addresses) {
    return new Builder(List.of(addresses));
  }

  /** Returns this client with another {@link Builder#retryFor}. Closing either closes both. */
  public BrokerClient withRetryFor(Duration retryFor) {
    return new BrokerClient(
        nodes, times.withRetryFor(retryFor), inject, publishers, workers, thread);
  }

  /**
   * Returns this client with another {@link Builder#attemptTimeout}. Closing either closes both.
   */
  public BrokerClient withAttemptTimeout(Duration attemptTimeout) {
    return new BrokerClient(
        nodes, times.withAttemptTimeout(attemptTimeout), inject, publishers, workers, thread);
  }

  /**
   * Adds nodes. They are tried after the nodes known so far.
   *
   * @param addresses {@code host:port}; addresses that are already known are ignored
   */
  public void addServers(List<String> addresses) {
    addresses.forEach(BrokerClient::requireAddress);
    nodes.add(addresses);
  }

  /** Publishes a message with this body; see {@link #publish(PublishRequest)}. */
  public CompletableFuture<Long> publish(String subject, ByteString body) {
    return publish(PublishRequest.newBuilder().setSubject(subject).setBody(body).build());
  }

  /**
   * Publishes one message exactly once, even if it has to be sent several times: a message without
   * an idempotency key gets one. For many messages, a {@link #publisher} is faster, and keeps their
   * order.
   *
   * @return the message's id; if the request's {@code expected_last_id} is not the subject's head,
   *     fails with {@code UNEXPECTED_LAST_ID} and {@link BrokerClientException#lastId}
   * @throws IllegalArgumentException if a text of the message has a lone surrogate
   */
  public CompletableFuture<Long> publish(PublishRequest message) {
    PublishRequest keyed = keys.keyed(Texts.checked(inject.apply(message)));
    return UnaryCall.map(
        call(nodes::toPublishAt, BrokerGrpc.getPublishMethod(), keyed, RetryPolicy.ALWAYS),
        this::published);
  }

  private long published(PublishResponse response) {
    nodes.follow(response.getLeader());
    return response.getId();
  }

  /** Returns a stream for many publishes. The caller closes it. */
  public Publisher publisher() {
    Publisher publisher =
        new Publisher(nodes, thread, times, callbacks, inject, publishers::remove);
    publishers.add(publisher);
    return publisher;
  }

  /** Reads one message. */
  public CompletableFuture<MessageResponse> fetch(String subject, long id) {
    FetchRequest request = FetchRequest.newBuilder().setSubject(subject).setId(id).build();
    return call(BrokerGrpc.getFetchMethod(), request, RetryPolicy.ALWAYS);
  }

  /** Subscribes with default options; see {@link #subscribe(SubscriptionOptions)}. */
  public Subscription subscribe(String subject, StartAt start) throws InterruptedException {
    return subscribe(SubscriptionOptions.of(subject).startingAt(start));
  }

  /**
   * Subscribes and waits until the subscription is in place. It receives every message published
   * after this method returns.
   *
   * @throws BrokerClientException if the subscription is refused, or no node accepts it in time
   */
  public Subscription subscribe(SubscriptionOptions options) throws InterruptedException {
    Subscription subscription = new Subscription(nodes, options, times);
    subscription.open();
    return subscription;
  }

  /** Starts a worker with default options; see {@link #consume(WorkerOptions, MessageHandler)}. */
  public Worker consume(String group, MessageHandler handler) throws InterruptedException {
    return consume(WorkerOptions.of(group), handler);
  }

  /**
   * Starts a worker of a group, and waits until a node has accepted it. The handler may be called
   * before this method returns. The caller closes the worker.
   *
   * @throws BrokerClientException if the worker is refused, such as with {@code GROUP_NOT_FOUND},
   *     or no node accepts it in time
   */
  public Worker consume(WorkerOptions options, MessageHandler handler) throws InterruptedException {
    Worker worker = new Worker(nodes, thread, times, options, handler, workers::remove);
    workers.add(worker);
    worker.open();
    return worker;
  }

  /**
   * Receives messages of a group, which the caller settles later. Returns soon after the first
   * message has arrived. Unlike a worker, it does not renew their leases.
   *
   * @param max most messages: 1 to 10,000. An ordered group gives one message of each subject
   * @param wait how long to wait for the first message; at least 250 ms are used
   * @return an empty list if no message arrived in time
   */
  public List<ReceivedMessage> receive(String group, int max, Duration wait)
      throws InterruptedException {
    return new Receive(nodes, times, group, max, wait)
        .run().stream().map(leased -> new ReceivedMessage(this, group, leased)).toList();
  }

  String currentNode() {
    return nodes.current();
  }

  /** Broadcasts a message with this body; see {@link #broadcast(PublishRequest)}. */
  public CompletableFuture<BroadcastResponse> broadcast(String subject, ByteString body) {
    return broadcast(PublishRequest.newBuilder().setSubject(subject).setBody(body).build());
  }

  /** Delivers a message at most once to the current subscribers on all nodes; stores nothing. */
  public CompletableFuture<BroadcastResponse> broadcast(PublishRequest message) {
    return call(
        BrokerGrpc.getBroadcastMethod(),
        Texts.checked(inject.apply(message)),
        RetryPolicy.IF_NOT_APPLIED);
  }

  /**
   * Reserves ids that will never have a message.
   *
   * @param count how many, 1 to 1,000,000
   * @return the last reserved id; the first is {@code last - count + 1}
   */
  public CompletableFuture<Long> reserve(String subject, int count) {
    IncIdxRequest request = IncIdxRequest.newBuilder().setSubject(subject).setCount(count).build();
    return UnaryCall.map(
        call(BrokerGrpc.getIncIdxMethod(), request, RetryPolicy.IF_NOT_APPLIED),
        IncIdxResponse::getNewIdx);
  }

  /** Returns the administration of subjects. */
  public Subjects subjects() {
    return new Subjects(this);
  }

  /** Returns the administration of groups and their dead letters. */
  public Groups groups() {
    return new Groups(this);
  }

  /** Returns the administration of retention policies. */
  public Retention retention() {
    return new Retention(this);
  }

  /** Calls any unary method, such as one of the administration, at the first node that accepts. */
  public <Q, A> CompletableFuture<A> call(
      MethodDescriptor<Q, A> method, Q request, RetryPolicy retryPolicy) {
    return call(nodes::current, method, request, retryPolicy);
  }

  private <Q, A> CompletableFuture<A> call(
      Supplier<String> node, MethodDescriptor<Q, A> method, Q request, RetryPolicy retryPolicy) {
    CompletableFuture<A> answer = new CompletableFuture<>();
    Search search = new Search(nodes, times);
    new UnaryCall<>(nodes, node, thread, method, request, retryPolicy, search, answer).attempt();
    return callbacks.handOver(answer);
  }

  /**
   * Returns the connection to one node, for generated code whose calls are meant for this node
   * only. It closes with the client.
   *
   * @param node {@code host:port}; the client's own calls need not know this address
   * @throws BrokerClientException if the client is closed
   */
  public Channel channel(String node) {
    return nodes.channel(node);
  }

  /**
   * Drains the workers and waits for them, then cancels all calls. Close publishers first: they
   * wait for their answers. A handler must not call this, because it would wait for itself.
   */
  @Override
  public void close() {
    workers.forEach(Worker::drain);
    workers.forEach(Worker::close);
    publishers.forEach(Publisher::abort);
    nodes.close();
    thread.shutdown();
  }

  private static void requireAddress(String address) {
    if (!address.matches("(\\[[0-9a-fA-F:.%]+]|[^:\\s/]+):[0-9]{1,5}")) {
      throw new IllegalArgumentException("'" + address + "' is not HOST:PORT");
    }
  }

  /** The addresses of the cluster, and how long to try. */
  public static final class Builder {
    private final List<String> addresses;
    private ChannelCredentials credentials = InsecureChannelCredentials.create();
    private Duration timeout = Duration.ofSeconds(60);
    private Duration attemptTimeout = Duration.ofSeconds(5);
    private @Nullable Duration retryFor;
    private List<ClientInterceptor> interceptors = List.of();
    private UnaryOperator<PublishRequest> inject = UnaryOperator.identity();
    private Consumer<ClientEvent> observer = event -> {};
    private Function<String, ManagedChannelBuilder<?>> connector =
        address -> Grpc.newChannelBuilder(address, credentials);

    private Builder(List<String> addresses) {
      if (addresses.isEmpty()) {
        throw new IllegalArgumentException("no address of a node; give at least one HOST:PORT");
      }
      addresses.forEach(BrokerClient::requireAddress);
      this.addresses = addresses;
    }

    /**
     * Sets the credentials for TLS. {@code TlsChannelCredentials.create()} trusts the authorities
     * that Java trusts; {@code newBuilder().trustManager(caPem).keyManager(certificatePem,
     * keyPem).build()} trusts your own authority and presents a certificate. Default: no TLS.
     */
    public Builder credentials(ChannelCredentials credentials) {
      this.credentials = credentials;
      return this;
    }

    /**
     * Sets what returns the bearer token for the next call or stream. It must return at once.
     * Default: no token.
     */
    public Builder token(Supplier<String> token) {
      this.interceptors = List.of(new BearerToken(token));
      return this;
    }

    /** Sets what adds headers, such as a trace context, to each message on the caller's thread. */
    public Builder inject(Consumer<Map<String, String>> injector) {
      this.inject =
          message -> {
            Map<String, String> headers = new HashMap<>();
            injector.accept(headers);
            headers.putAll(message.getHeadersMap());
            return message.toBuilder().putAllHeaders(headers).build();
          };
      return this;
    }

    /** Sets what receives events for metrics and logs, in order and on a thread of its own. */
    public Builder observe(Consumer<ClientEvent> observer) {
      Notifications notifications = new Notifications("observer");
      this.observer = event -> notifications.post(() -> observer.accept(event));
      return this;
    }

    /** Sets how long a call may take, including all its attempts; default 60 s. */
    public Builder timeout(Duration timeout) {
      this.timeout = timeout;
      return this;
    }

    /**
     * Sets how long a call, or a publisher's message, is repeated after every node has failed once.
     * There are pauses between the attempts. Default: the timeout. With zero, a call fails as soon
     * as each node has been tried once, or a node asks the client to wait; this suits interactive
     * tools.
     *
     * <p>A call is repeated if its node went away, did not answer or cannot serve at the moment. A
     * refusal is final. For subscriptions that break, {@link SubscriptionOptions#resumeFor} applies
     * instead.
     */
    public Builder retryFor(Duration retryFor) {
      this.retryFor = retryFor;
      return this;
    }

    /**
     * Sets how long a node may take to answer before the next node is tried; default 5 s, and never
     * more than the node's share of the timeout. A request gets 4 s more for each MiB, and the time
     * doubles after each attempt that was too short.
     */
    public Builder attemptTimeout(Duration attemptTimeout) {
      this.attemptTimeout = attemptTimeout;
      return this;
    }

    /**
     * Sets how to create the channel to an address, for example with interceptors, a proxy or
     * another transport. Replaces {@link #credentials}.
     */
    public Builder connector(Function<String, ManagedChannelBuilder<?>> connector) {
      this.connector = connector;
      return this;
    }

    /** Returns a client that has not connected yet. */
    public BrokerClient build() {
      Duration retryTime = retryFor == null ? timeout : retryFor;
      return new BrokerClient(
          new Nodes(addresses, this::connect, observer),
          new Times(timeout, retryTime, attemptTimeout),
          inject,
          ConcurrentHashMap.newKeySet(),
          ConcurrentHashMap.newKeySet(),
          Executors.newSingleThreadScheduledExecutor(new Daemons("client")));
    }

    private ManagedChannel connect(String address) {
      return connector
          .apply(address)
          .intercept(interceptors)
          // Callbacks here only hand over to other threads; an executor's thread would cost more.
          .directExecutor()
          // The client repeats calls itself, because it knows the other nodes.
          .disableRetry()
          .defaultServiceConfig(ANY_ADDRESS)
          .maxInboundMessageSize(MAX_ANSWER_BYTES)
          .keepAliveTime(KEEPALIVE.toSeconds(), TimeUnit.SECONDS)
          .keepAliveTimeout(KEEPALIVE_TIMEOUT.toSeconds(), TimeUnit.SECONDS)
          .build();
    }
  }
}

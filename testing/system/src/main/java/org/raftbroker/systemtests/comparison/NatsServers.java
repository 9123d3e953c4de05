package org.raftbroker.systemtests.comparison;

import io.nats.client.Connection;
import io.nats.client.Dispatcher;
import io.nats.client.JetStream;
import io.nats.client.JetStreamApiException;
import io.nats.client.JetStreamSubscription;
import io.nats.client.Message;
import io.nats.client.NUID;
import io.nats.client.Nats;
import io.nats.client.Options;
import io.nats.client.PublishOptions;
import io.nats.client.PushSubscribeOptions;
import io.nats.client.api.ConsumerConfiguration;
import io.nats.client.api.DeliverPolicy;
import io.nats.client.api.PublishAck;
import io.nats.client.api.StreamConfiguration;
import io.nats.client.impl.Headers;
import io.nats.client.support.NatsJetStreamConstants;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletionException;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.awaitility.Awaitility;
import org.raftbroker.localservers.PortBlock;

/** NATS with one file-based stream for all subjects, replicated to each server. */
final class NatsServers implements Servers {
  private static final String STREAM = "comparison";
  private static final String VERSION = "2.15.3";
  private static final Path DIRECTORY = Programs.path("target/nats-" + VERSION);
  private static final Path PROGRAM = DIRECTORY.resolve("nats-server");
  private static final Duration START_TIMEOUT = Duration.ofMinutes(1);

  private final PortBlock ports = PortBlock.reserve();
  private final ServerProcesses processes;
  private final List<Connection> connections = new ArrayList<>();
  private final List<Connection> readers = new ArrayList<>();

  /**
   * Starts the servers.
   *
   * @param jetStreamSettings the contents of the {@code jetstream} section of the configuration
   *     file
   */
  NatsServers(Path directory, List<String> prefix, String jetStreamSettings)
      throws IOException, InterruptedException {
    processes = new ServerProcesses(prefix);
    String routes =
        IntStream.range(0, COUNT)
            .mapToObj(n -> "nats://127.0.0.1:" + routePort(n))
            .collect(Collectors.joining(", "));
    for (int n = 0; n < COUNT; n++) {
      Path config =
          Files.writeString(
              directory.resolve("n" + n + ".conf"),
              """
              server_name: n%d
              listen: 127.0.0.1:%d
              jetstream { store_dir: "%s", %s }
              cluster { name: comparison, listen: 127.0.0.1:%d, routes: [%s] }
              """
                  .formatted(
                      n,
                      port(n),
                      directory.resolve("n" + n),
                      jetStreamSettings,
                      routePort(n),
                      routes));
      processes.start(
          directory.resolve("n" + n + ".log"), List.of(program(), "-c", config.toString()));
    }
    Connection connection =
        Awaitility.await("NATS answers; its logs are in " + directory)
            .atMost(START_TIMEOUT)
            .ignoreExceptionsInstanceOf(IOException.class)
            .until(() -> connect(url(0)), Objects::nonNull);
    // Retry, because stream creation fails until the servers have elected a leader.
    Awaitility.await("NATS takes a stream; its logs are in " + directory)
        .atMost(START_TIMEOUT)
        .ignoreExceptions()
        .until(() -> createStream(connection));
    // Wait until the new stream has propagated to every server.
    for (int n = 0; n < COUNT; n++) {
      int server = n;
      Awaitility.await("NATS takes a message; its logs are in " + directory)
          .atMost(START_TIMEOUT)
          .ignoreExceptionsInstanceOf(IOException.class)
          .until(() ->
              connect(url(server)).jetStream().publish(WorkloadRun.SUBJECTS + 0, new byte[0])
                  != null);
      readers.add(connect(url(server)));
    }
  }

  /**
   * Installs NATS if necessary, and returns the missing prerequisite; empty if NATS is installed.
   */
  static Optional<String> prepare() throws InterruptedException {
    boolean isPresent =
        System.getenv("NATS_SERVER") != null
            || Programs.install(
                PROGRAM,
                Map.of("GOBIN", DIRECTORY.toString()),
                List.of("go", "install", "github.com/nats-io/nats-server/v2@v" + VERSION));
    return isPresent
        ? Optional.empty()
        : Optional.of("Go, to install nats-server, or its path in NATS_SERVER");
  }

  private static String program() {
    return Optional.ofNullable(System.getenv("NATS_SERVER")).orElse(PROGRAM.toString());
  }

  private int port(int server) {
    return ports.port(1 + server);
  }

  private int routePort(int server) {
    return ports.port(1 + COUNT + server);
  }

  private static boolean createStream(Connection connection)
      throws IOException, JetStreamApiException {
    StreamConfiguration stream =
        StreamConfiguration.builder()
            .name(STREAM)
            .subjects(WorkloadRun.SUBJECTS + ">")
            .replicas(COUNT)
            .allowAtomicPublish()
            .build();
    return connection.jetStreamManagement().addStream(stream).getClusterInfo().getLeader() != null;
  }

  private String url(int server) {
    return "nats://127.0.0.1:" + port(server);
  }

  private Connection connect(String... urls) throws IOException, InterruptedException {
    Connection connection = Nats.connect(Options.builder().servers(urls).build());
    connections.add(connection);
    return connection;
  }

  @Override
  public String version() {
    return connections.get(0).getServerInfo().getVersion();
  }

  @Override
  public List<Long> pids() {
    return processes.pids();
  }

  @Override
  public Publishing publisher() throws IOException, InterruptedException {
    return publishing(connect(url(0), url(1), url(2)).jetStream());
  }

  @Override
  public Publishing caller(int server) throws IOException, InterruptedException {
    return publishing(connect(url(server)).jetStream());
  }

  private static Publishing publishing(JetStream stream) {
    return (subject, body, key) ->
        key.isEmpty()
            ? stream.publishAsync(subject, body)
            : stream.publishAsync(subject, body, PublishOptions.builder().messageId(key).build());
  }

  /** Uses atomic batches, for which the Java client has no method. */
  @Override
  public Appending appender(int server) throws IOException, InterruptedException {
    Connection connection = connect(url(server));
    return (subject, expectedLastId, bodies) -> {
      String batch = NUID.nextGlobal();
      int last = bodies.size() - 1;
      for (int i = 0; i < last; i++) {
        connection.publish(subject, batchHeaders(batch, i, expectedLastId), bodies.get(i));
      }
      Headers commit =
          batchHeaders(batch, last, expectedLastId)
              .put(NatsJetStreamConstants.NATS_BATCH_COMMIT_HDR, "1");
      return connection.request(subject, commit, bodies.get(last)).thenApply(NatsServers::sequence);
    };
  }

  private static Headers batchHeaders(String batch, int index, long expectedLastId) {
    Headers headers =
        new Headers()
            .put(NatsJetStreamConstants.NATS_BATCH_ID_HDR, batch)
            .put(NatsJetStreamConstants.NATS_BATCH_SEQUENCE_HDR, Integer.toString(index + 1));
    return index > 0
        ? headers
        : headers.put(
            NatsJetStreamConstants.EXPECTED_LAST_SUB_SEQ_HDR, Long.toString(expectedLastId));
  }

  private static long sequence(Message acknowledgement) {
    try {
      return new PublishAck(acknowledgement).getSeqno();
    } catch (IOException | JetStreamApiException e) {
      throw new CompletionException(e);
    }
  }

  @Override
  public long load(int server, String subject)
      throws IOException, InterruptedException, JetStreamApiException {
    Connection connection = readers.get(server);
    JetStreamSubscription subscription =
        connection.jetStream().subscribe(subject, ordered(DeliverPolicy.All));
    long count = 1;
    while (subscription.nextMessage(START_TIMEOUT).metaData().pendingCount() > 0) {
      count++;
    }
    subscription.unsubscribe();
    deleteConsumer(connection, subscription.getConsumerName());
    return count;
  }

  private static PushSubscribeOptions ordered(DeliverPolicy start) {
    return PushSubscribeOptions.builder().stream(STREAM)
        .ordered(true)
        .configuration(ConsumerConfiguration.builder().deliverPolicy(start).build())
        .build();
  }

  @Override
  public Subscriber subscribe(int server, String subject, Runnable onMessage)
      throws IOException, JetStreamApiException {
    return read(server, subject, DeliverPolicy.New, onMessage);
  }

  @Override
  public Subscriber replay(int server, String subjects, Runnable onMessage)
      throws IOException, JetStreamApiException {
    return read(server, subjects, DeliverPolicy.All, onMessage);
  }

  @Override
  public OptionalInt leader() throws IOException, JetStreamApiException {
    String name =
        connections.get(0).jetStreamManagement().getStreamInfo(STREAM).getClusterInfo().getLeader();
    return IntStream.range(0, COUNT).filter(n -> ("n" + n).equals(name)).findAny();
  }

  @Override
  public void startWorkers(String subjects, Consumer<ByteBuffer> handler)
      throws IOException, InterruptedException, JetStreamApiException {
    // By default, a durable consumer has the stream's replicas and explicit acknowledgements.
    ConsumerConfiguration queue =
        ConsumerConfiguration.builder()
            .durable("workers")
            .filterSubject(subjects)
            .deliverPolicy(DeliverPolicy.New)
            .maxAckPending(MAX_UNACKNOWLEDGED)
            .build();
    for (int server = 0; server < COUNT; server++) {
      var _ =
          connect(url(server))
              .getStreamContext(STREAM)
              .createOrUpdateConsumer(queue)
              .consume(job -> {
                handler.accept(ByteBuffer.wrap(job.getData()));
                job.ack();
              });
    }
  }

  private Subscriber read(int server, String subject, DeliverPolicy start, Runnable onMessage)
      throws IOException, JetStreamApiException {
    Connection connection = readers.get(server);
    Dispatcher dispatcher = connection.createDispatcher();
    dispatcher.setPendingLimits(-1, -1); // by default, a slow consumer drops messages
    JetStreamSubscription subscription =
        connection
            .jetStream()
            .subscribe(subject, dispatcher, message -> onMessage.run(), false, ordered(start));
    return () -> {
      connection.closeDispatcher(dispatcher);
      deleteConsumer(connection, subscription.getConsumerName());
    };
  }

  /** Deletes a consumer, which would otherwise slow down later measurements until it expires. */
  private static void deleteConsumer(Connection connection, String name) {
    try {
      connection.jetStreamManagement().deleteConsumer(STREAM, name);
    } catch (IOException | JetStreamApiException e) {
      System.err.println("cannot delete the NATS consumer " + name + ": " + e);
    }
  }

  private static void close(Connection connection) {
    try {
      connection.close();
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  @Override
  public void close() {
    connections.forEach(NatsServers::close);
    processes.close();
    ports.close();
  }
}

package org.raftbroker.systemtests.comparison;

import com.google.protobuf.UnsafeByteOperations;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.Subscription;
import org.raftbroker.client.WorkerOptions;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.MessageResponse;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResponse;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.systemtests.Command;
import org.raftbroker.systemtests.cluster.ClientAccess;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.runner.Deployment;

/** Three RaftBroker nodes, on the Java version and with the AOT cache of the container image. */
final class RaftBrokerServers implements Servers {
  private static final int DEFAULT_SHARDS = 1;
  private static final int SHIPPED_JAVA = 25;

  private final LocalCluster cluster;
  private final String version;
  private final ClientAccess access;
  private final @Nullable Deployment deployment;
  private final List<NodeClient> plainClients;

  /** Each client initially connects to a different server. */
  private final List<BrokerClient> clients;

  private final List<BrokerClient> readers;
  private final List<BrokerClient> workers = new ArrayList<>();

  private RaftBrokerServers(
      LocalCluster cluster, ClientAccess access, @Nullable Deployment deployment) {
    this.cluster = cluster;
    this.access = access;
    this.deployment = deployment;
    version = cluster.describe(1).getVersion();
    clients = IntStream.range(0, COUNT).mapToObj(this::connect).toList();
    readers = IntStream.range(0, COUNT).mapToObj(this::connect).toList();
    plainClients = IntStream.rangeClosed(1, COUNT).mapToObj(access::connectTo).toList();
  }

  /** Creates the AOT cache if necessary, and returns the missing prerequisite, if any. */
  static Optional<String> prepare(Path launcher) {
    if (!Command.run(List.of(Programs.serverJava(), "-version"))
        .contains("version \"" + SHIPPED_JAVA)) {
      return Optional.of("Java " + SHIPPED_JAVA + " in JAVA_HOME");
    }
    Command.run(List.of(launcher.resolveSibling("archive-classes").toString()));
    return Optional.empty();
  }

  static Servers embedded(Path launcher, Path directory, List<String> prefix) {
    LocalCluster cluster =
        LocalCluster.startBuild(
            launcher,
            new ClusterSpec(COUNT, DEFAULT_SHARDS, ""),
            directory,
            directory,
            place -> place.withCommandPrefix(prefix),
            n -> "");
    List<String> addresses =
        IntStream.rangeClosed(1, COUNT)
            .mapToObj(n -> "127.0.0.1:" + cluster.node(n).place().grpcPort())
            .toList();
    return new RaftBrokerServers(cluster, new ClientAccess(addresses, null), null);
  }

  static Servers of(Deployment deployment) {
    return new RaftBrokerServers(deployment.cluster(), deployment.access(), deployment);
  }

  private BrokerClient connect(int server) {
    return access.rotated(-server).connect();
  }

  @Override
  public OptionalInt leader() {
    return OptionalInt.of(cluster.leaderOf(0) - 1);
  }

  @Override
  public String version() {
    return version;
  }

  @Override
  public List<Long> pids() {
    return IntStream.rangeClosed(1, COUNT).mapToObj(n -> cluster.node(n).pid()).toList();
  }

  @Override
  public Garbage garbage() {
    // A secured deployment's metrics need a credential.
    return deployment != null
        ? Garbage.UNKNOWN
        : IntStream.rangeClosed(1, COUNT)
            .mapToObj(n -> Garbage.of(cluster.node(n).httpBody("/metrics")))
            .reduce(Garbage.NONE, Garbage::plus);
  }

  @Override
  public Publishing publisher() {
    Publisher publisher = clients.get(0).publisher(); // closed with the client
    return (subject, body, key) -> publisher.publish(request(subject, body, key));
  }

  @Override
  public Publishing caller(int server) {
    BrokerClient client = clients.get(server);
    return (subject, body, key) -> client.publish(request(subject, body, key));
  }

  @Override
  public Appending appender(int server) {
    return (subject, expectedLastId, bodies) ->
        clients
            .get(server)
            .append(
                subject,
                expectedLastId,
                bodies.stream().map(UnsafeByteOperations::unsafeWrap).toList());
  }

  @Override
  public long load(int server, String subject) throws InterruptedException {
    try (Stream<MessageResponse> messages = readers.get(server).read(subject)) {
      return messages.count();
    }
  }

  /** Uses plain gRPC, because the Java client would switch to the leader. */
  @Override
  public Publishing pinnedPublisher(int server) {
    BrokerGrpc.BrokerStub stub = BrokerGrpc.newStub(plainClients.get(server).channel());
    return (subject, body, key) -> {
      Response reply = new Response(new CompletableFuture<>());
      stub.publish(request(subject, body, key), reply);
      return reply.future;
    };
  }

  private record Response(CompletableFuture<PublishResponse> future)
      implements StreamObserver<PublishResponse> {
    @Override
    public void onNext(PublishResponse response) {
      future.complete(response);
    }

    @Override
    public void onError(Throwable failure) {
      future.completeExceptionally(failure);
    }

    @Override
    public void onCompleted() {}
  }

  private static PublishRequest request(String subject, byte[] body, String key) {
    return PublishRequest.newBuilder()
        .setSubject(subject)
        .setBody(UnsafeByteOperations.unsafeWrap(body))
        .setIdempotencyKey(key)
        .build();
  }

  @Override
  public Subscriber subscribe(int server, String subject, Runnable onMessage)
      throws InterruptedException {
    return startReader(server, subject, StartAt.newMessages(), onMessage);
  }

  @Override
  public Subscriber replay(int server, String subjects, Runnable onMessage)
      throws InterruptedException {
    return startReader(server, subjects, StartAt.earliest(), onMessage);
  }

  @Override
  public void startWorkers(String subjects, Consumer<ByteBuffer> handler)
      throws InterruptedException {
    String group = "workers";
    clients
        .get(0)
        .groups()
        .create(group, GroupSettings.newBuilder().addSubjects(subjects).setUnordered(true).build())
        .join();
    for (int server = 0; server < COUNT; server++) {
      BrokerClient client = connect(server);
      workers.add(client);
      var _ =
          client.consume(
              WorkerOptions.of(group)
                  .withConcurrency(MAX_UNACKNOWLEDGED / COUNT)
                  .withoutShutdownHook(),
              job -> handler.accept(job.message().getBody().asReadOnlyByteBuffer()));
    }
  }

  @Override
  public void awaitEvicted(String prefix) {
    if (deployment != null) {
      deployment.awaitEvicted(prefix);
    }
  }

  private Subscriber startReader(int server, String subject, StartAt start, Runnable onMessage)
      throws InterruptedException {
    Subscription subscription = readers.get(server).subscribe(subject, start);
    Thread reader = new Thread(() -> read(subscription, onMessage));
    reader.start();
    return subscription::close;
  }

  private static void read(Subscription subscription, Runnable onMessage) {
    try {
      while (true) {
        var _ = subscription.next();
        onMessage.run();
      }
    } catch (BrokerClientException e) {
      if (e.code() != Status.Code.CANCELLED) {
        throw e;
      }
      // The subscription was closed.
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  @Override
  public void close() {
    clients.forEach(BrokerClient::close);
    readers.forEach(BrokerClient::close);
    workers.forEach(BrokerClient::close);
    plainClients.forEach(NodeClient::close);
    if (deployment == null) {
      cluster.close();
    } else {
      deployment.close();
    }
  }
}

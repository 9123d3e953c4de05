package org.raftbroker.systemtests.comparison;

import com.google.protobuf.UnsafeByteOperations;
import io.grpc.Status;
import io.grpc.stub.StreamObserver;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.Publisher;
import org.raftbroker.client.StartAt;
import org.raftbroker.client.Subscription;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResponse;
import org.raftbroker.systemtests.cluster.ClusterSpec;
import org.raftbroker.systemtests.cluster.LocalCluster;

/** Three RaftBroker nodes with default settings. */
final class RaftBrokerServers implements Servers {
  private static final int DEFAULT_SHARDS = 1;

  private final LocalCluster cluster;

  /** Each client initially connects to a different server. */
  private final List<BrokerClient> clients;

  RaftBrokerServers(Path directory) {
    cluster = LocalCluster.start(new ClusterSpec(COUNT, DEFAULT_SHARDS, ""), directory, directory);
    clients = IntStream.range(0, COUNT).mapToObj(this::connect).toList();
  }

  private BrokerClient connect(int server) {
    List<String> addresses = new ArrayList<>();
    for (int n = 1; n <= COUNT; n++) {
      addresses.add("127.0.0.1:" + cluster.node(n).place().grpcPort());
    }
    Collections.rotate(addresses, -server);
    return BrokerClient.connect(addresses.toArray(String[]::new));
  }

  @Override
  public String version() {
    return Objects.requireNonNullElse(
        BrokerClient.class.getPackage().getImplementationVersion(), "");
  }

  @Override
  public List<Long> pids() {
    return IntStream.rangeClosed(1, COUNT).mapToObj(n -> cluster.node(n).pid()).toList();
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

  /** Uses plain gRPC, because the Java client would switch to the leader. */
  @Override
  public Publishing pinnedPublisher(int server) {
    BrokerGrpc.BrokerStub stub = BrokerGrpc.newStub(cluster.client(server + 1).channel());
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
    BrokerClient client = connect(server);
    Subscription subscription = client.subscribe(subject, StartAt.newMessages());
    Thread reader = new Thread(() -> read(subscription, onMessage));
    reader.start();
    return () -> {
      subscription.close();
      client.close();
    };
  }

  private static void read(Subscription subscription, Runnable onMessage) {
    try {
      while (true) {
        var unused = subscription.next();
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
    cluster.close();
  }
}

package org.raftbroker.bench;

import com.google.protobuf.ByteString;
import com.google.protobuf.UnsafeByteOperations;
import io.grpc.Channel;
import io.grpc.Status;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.raftbroker.client.BrokerClient;
import org.raftbroker.client.BrokerClientException;
import org.raftbroker.client.RetryPolicy;
import org.raftbroker.message.Failures;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResponse;

/**
 * The clients of a measurement. Each client first connects to its assigned node and fails over to
 * the others.
 */
final class Clients implements AutoCloseable {
  private final List<Client> all = new ArrayList<>();

  /** A client and its initial node. */
  record Client(String server, BrokerClient broker) {}

  private Clients() {}

  /** Connects to every server. Fails if any server does not respond within the timeout. */
  static Clients open(BenchSettings settings) {
    settings.servers().forEach(server -> requireResponse(server, settings));
    Clients clients = new Clients();
    for (int i = 0; i < settings.clientsPerNode(); i++) {
      for (int first = 0; first < settings.servers().size(); first++) {
        List<String> servers = new ArrayList<>(settings.servers());
        Collections.rotate(servers, -first);
        clients.all.add(new Client(servers.get(0), client(servers, settings).build()));
      }
    }
    return clients;
  }

  /** Returns the clients, interleaved by node. */
  List<Client> all() {
    return all;
  }

  /** Returns one sender per client, which records the IDs that it receives in the subjects. */
  List<PublishLoad.Sender> senders(PublishMode mode, Subjects subjects, Meter meter) {
    List<PublishLoad.Sender> senders = new ArrayList<>();
    for (Client client : all) {
      Rpc rpc =
          mode == PublishMode.UNARY ? unary(client.broker) : client.broker.publisher()::publish;
      PublishLoad.Publishing publishing =
          (subject, body) ->
              rpc.publish(subjects.name(subject), UnsafeByteOperations.unsafeWrap(body))
                  .thenAccept(id -> subjects.acknowledge(subject, id, meter));
      senders.add(new PublishLoad.Sender(publishing, meter));
    }
    return senders;
  }

  private interface Rpc {
    CompletableFuture<Long> publish(String subject, ByteString body) throws InterruptedException;
  }

  private static Rpc unary(BrokerClient client) {
    String keyPrefix = "#" + Long.toHexString(new SecureRandom().nextLong()) + "-";
    AtomicLong count = new AtomicLong();
    return (subject, body) -> {
      var request = PublishRequest.newBuilder().setSubject(subject).setBody(body);
      request.setIdempotencyKey(keyPrefix + count.incrementAndGet());
      return client
          .call(BrokerGrpc.getPublishMethod(), request.build(), RetryPolicy.ALWAYS)
          .thenApply(PublishResponse::getId);
    };
  }

  /** Returns the connection of subscriber {@code i}. Subscribers are spread over all clients. */
  Channel channel(int i) {
    Client client = all.get(i % all.size());
    return client.broker().channel(client.server());
  }

  /** Returns the gRPC status code to record for a failed call. */
  static Status.Code code(@Nullable Throwable failure) {
    Throwable cause = failure == null ? null : Failures.unwrap(failure);
    return cause instanceof BrokerClientException rejection
        ? rejection.code()
        : Status.Code.UNKNOWN;
  }

  private static BrokerClient.Builder client(List<String> servers, BenchSettings settings) {
    return BrokerClient.builder(servers.toArray(String[]::new))
        .credentials(settings.credentials())
        .timeout(settings.timeout());
  }

  private static void requireResponse(String server, BenchSettings settings) {
    BrokerClient.Builder withoutRetries =
        client(List.of(server), settings)
            .attemptTimeout(settings.timeout())
            .retryFor(Duration.ZERO);
    try (BrokerClient client = withoutRetries.build()) {
      client.fetch("bench", 1).join();
    } catch (CompletionException e) {
      if (e.getCause() instanceof BrokerClientException response && !response.isOutage()) {
        return; // NOT_FOUND proves that the server is reachable
      }
      throw new BenchException(
          "cannot measure " + server + " (is the node running? see --server): " + e.getCause(), e);
    }
  }

  @Override
  public void close() {
    all.forEach(client -> client.broker().close());
  }
}

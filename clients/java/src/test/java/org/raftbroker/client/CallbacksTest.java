package org.raftbroker.client;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.grpc.Context;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Regression tests: a {@code join()} in a callback used to block the whole client, including its
 * timeouts.
 */
@Timeout(60)
class CallbacksTest {
  private static final ByteString BODY = ByteString.copyFromUtf8("hello");

  @Test
  void callbacksMayWaitForOtherCalls() throws Exception {
    try (FailingNode node = FailingNode.serving();
        BrokerClient client = BrokerClient.connect(node.address());
        Publisher publisher = client.publisher()) {
      CompletableFuture<Long> nested =
          client
              .publish("orders", BODY)
              .thenApply(id -> client.fetch("orders", id).join().getId())
              .thenCompose(id -> publish(publisher))
              .thenApply(id -> publish(publisher).join());

      assertThat(nested.get()).isEqualTo(1);
    }
  }

  /** Regression test: all callbacks joined the trace of the call that had started their thread. */
  @Test
  void callbackRunsInTheContextOfItsCall() throws Exception {
    Context.Key<String> trace = Context.key("trace");
    Callbacks callbacks = new Callbacks();
    for (String name : List.of("first", "second")) {
      CompletableFuture<Long> response = new CompletableFuture<>();
      var seen =
          Context.ROOT
              .withValue(trace, name)
              .call(() -> callbacks.handOver(response))
              .thenApply(id -> trace.get());

      response.complete(1L);

      assertThat(seen.get()).isEqualTo(name);
    }
  }

  @Test
  void blockedCallbacksDoNotDelayOtherFutures() throws Exception {
    Callbacks callbacks = new Callbacks();
    CompletableFuture<Long> response = new CompletableFuture<>();
    Semaphore running = new Semaphore(0);
    CompletableFuture<Void> end = new CompletableFuture<>();
    var blocked =
        IntStream.range(0, 20)
            .mapToObj(i -> callbacks.handOver(response.copy()))
            .map(copy ->
                copy.thenRun(() -> {
                  running.release();
                  end.join();
                }))
            .toList();

    response.complete(1L);

    running.acquire(blocked.size());
    end.complete(null);
  }

  @Test
  void observerCanBlockOnAClientCall() throws Exception {
    CompletableFuture<BrokerClient> built = new CompletableFuture<>();
    CompletableFuture<Long> fetched = new CompletableFuture<>();
    try (FailingNode node = FailingNode.serving();
        BrokerClient client =
            BrokerClient.builder(node.address())
                .observe(event -> {
                  if (event.method().equals("PublishStream")) {
                    fetched.complete(built.join().fetch("orders", 1).join().getId());
                  }
                })
                .build()) {
      built.complete(client);

      assertThat(client.publish("orders", BODY).get()).isEqualTo(1);

      assertThat(fetched.get()).isEqualTo(1);
    }
  }

  private static CompletableFuture<Long> publish(Publisher publisher) {
    try {
      return publisher.publish("orders", BODY);
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }
}

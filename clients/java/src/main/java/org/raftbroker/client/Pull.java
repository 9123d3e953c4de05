package org.raftbroker.client;

import io.grpc.Status;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PullRequest;
import org.raftbroker.proto.PullResponse;

/** Executes one {@link BrokerClient#receive} call on the caller's thread. */
record Pull(BrokerClient client, Nodes nodes, PullRequest request) {
  /** Limits the wait time of one call, so that an unresponsive node is detected. */
  private static final Duration LONGEST_POLL = Duration.ofSeconds(10);

  private static final Status OUTDATED =
      Status.UNIMPLEMENTED.withDescription(
          "receive needs the Pull method of RaftBroker 1.2; upgrade the nodes, or use consume");

  List<ReceivedMessage> run(Duration wait) throws InterruptedException {
    long began = System.nanoTime();
    while (true) {
      Duration left = wait.minusNanos(System.nanoTime() - began);
      boolean isLast = left.compareTo(LONGEST_POLL) <= 0;
      PullResponse response = poll(isLast ? left : LONGEST_POLL);
      if (isLast || response.getBatchesCount() > 0) {
        return response.getBatchesList().stream()
            .flatMap(batch -> batch.getMessagesList().stream())
            .map(leased -> new ReceivedMessage(client, request.getGroup(), leased))
            .toList();
      }
    }
  }

  private PullResponse poll(Duration wait) throws InterruptedException {
    PullRequest poll = request.toBuilder().setWaitMillis(Math.max(0, wait.toMillis())).build();
    for (int tried = 1; ; tried++) {
      CompletableFuture<PullResponse> call =
          client.call(BrokerGrpc.getPullMethod(), poll, RetryPolicy.ALWAYS);
      try {
        return call.get();
      } catch (ExecutionException e) {
        BrokerClientException failure =
            e.getCause() instanceof BrokerClientException known
                ? known
                : BrokerClientException.of(e, "");
        if (failure.code() != OUTDATED.getCode()) {
          throw failure;
        }
        if (tried >= nodes.count()) {
          throw BrokerClientException.of(
              OUTDATED.withCause(e).asRuntimeException(), failure.node());
        }
        nodes.failed(failure.node());
      } finally {
        call.cancel(false); // after an interrupt, this releases the messages
      }
    }
  }

  /** Returns the time by which a request extends its timeouts because it is a long poll. */
  static Duration waitOf(Object request) {
    return request instanceof PullRequest pull
        ? Duration.ofMillis(pull.getWaitMillis())
        : Duration.ZERO;
  }
}

package org.raftbroker.systemtests.runner;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.StreamObserver;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.load.Pacer;
import org.raftbroker.systemtests.load.Retry;
import org.raftbroker.systemtests.original.BrokerGrpc;
import org.raftbroker.systemtests.original.FetchRequest;
import org.raftbroker.systemtests.original.IncIdxRequest;
import org.raftbroker.systemtests.original.MessageResponse;
import org.raftbroker.systemtests.original.PublishRequest;
import org.raftbroker.systemtests.original.SubscribeRequest;

/**
 * A client generated from the original API: int32 IDs, no idempotency keys, and subscriptions that
 * cannot resume. It never retries a publish, and subscribes again when its stream breaks.
 */
final class OriginalClientWorkload implements Workload {
  private static final String SUBJECT = "original";
  private static final int EXPIRATION_SECONDS = 86_400;
  private static final int RESERVE_EVERY = 10;
  private static final Duration DEADLINE = Duration.ofSeconds(4);
  private static final Set<Status.Code> CAUSED_BY_FAULTS =
      Set.of(
          Status.Code.UNAVAILABLE, Status.Code.DEADLINE_EXCEEDED, Status.Code.RESOURCE_EXHAUSTED);

  private final List<NodeClient> nodes;
  private final OriginalHistory history = new OriginalHistory();
  private final FutureTask<OriginalHistory> calls;
  private volatile boolean stopped;
  private volatile boolean subscribed;

  // Confined to the {@code calls} thread; {@link #verify} reads it after that thread exits.
  private int sent;
  private int turn;

  OriginalClientWorkload(Testbed testbed) {
    nodes = testbed.nodeClients();
    Pacer pace = new Pacer(testbed.plan.rate);
    calls =
        new FutureTask<>(() -> {
          while (!stopped) {
            pace.await();
            call();
          }
          return history;
        });
    new Thread(calls, "original-client").start();
  }

  /** Publishes a message and fetches it from another node. Fails over to that node on error. */
  private void call() {
    if (!subscribed) {
      subscribe();
    }
    String body = "message " + sent++;
    try {
      PublishRequest message =
          PublishRequest.newBuilder()
              .setSubject(SUBJECT)
              .setBody(ByteString.copyFromUtf8(body))
              .setExpirationSeconds(EXPIRATION_SECONDS)
              .build();
      int id = stub(turn, DEADLINE).publish(message).getId();
      history.acknowledged(id, body);
      history.fetched(id, fetch(stub(turn + 1, DEADLINE), id));
      if (sent % RESERVE_EVERY == 0) {
        history.reserved(
            stub(turn, DEADLINE)
                .incIdx(IncIdxRequest.newBuilder().setSubject(SUBJECT).build())
                .getNewIdx());
      }
    } catch (StatusRuntimeException e) {
      if (!CAUSED_BY_FAULTS.contains(Retry.code(e.getStatus()))) {
        throw e;
      }
      turn++;
    }
  }

  private void subscribe() {
    subscribed = true;
    Consumer<String> stream = history.newStream();
    BrokerGrpc.newStub(nodes.get(sent % nodes.size()).channel())
        .subscribe(
            SubscribeRequest.newBuilder().setSubject(SUBJECT).build(),
            new StreamObserver<MessageResponse>() {
              @Override
              public void onNext(MessageResponse message) {
                stream.accept(message.getBody().toStringUtf8());
              }

              @Override
              public void onError(Throwable broken) {
                subscribed = false;
              }

              @Override
              public void onCompleted() {
                subscribed = false;
              }
            });
  }

  private static String fetch(BrokerGrpc.BrokerBlockingStub node, int id) {
    return node.fetch(FetchRequest.newBuilder().setSubject(SUBJECT).setId(id).build())
        .getBody()
        .toStringUtf8();
  }

  private BrokerGrpc.BrokerBlockingStub stub(int node, Duration deadline) {
    return BrokerGrpc.newBlockingStub(nodes.get(node % nodes.size()).channel())
        .withDeadlineAfter(deadline);
  }

  @Override
  public String name() {
    return "original";
  }

  @Override
  public long progress() {
    return history.deliveries();
  }

  /** Returns true only after an unexpected client error, which {@link #verify} rethrows. */
  @Override
  public boolean isFinished() {
    return calls.isDone();
  }

  @Override
  public void stop() {
    stopped = true;
  }

  @Override
  public void verify(Report report)
      throws InterruptedException, ExecutionException, TimeoutException {
    calls.get(Wait.WAIT_LIMIT.toSeconds(), TimeUnit.SECONDS);
    fetchAll(report);
  }

  /** Fetches every acknowledged message, and checks the history. The client must have stopped. */
  void fetchAll(Report report) {
    List<Integer> ids = history.ids();
    for (int id : ids) {
      history.fetched(id, fetch(stub(id, Wait.WAIT_LIMIT).withWaitForReady(), id));
    }
    history.violations().forEach(violation -> report.fail("original client: " + violation));
    report.print(
        "original: %s acknowledged and fetched, %s delivered"
            .formatted(ids.size(), history.deliveries()));
  }

  @Override
  public void close() {
    stop();
    calls.cancel(true);
  }
}

package org.raftbroker.systemtests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.proto.Settlement.Action.ACK;
import static org.raftbroker.proto.Settlement.Action.EXTEND;
import static org.raftbroker.proto.Settlement.Action.RELEASE;
import static org.raftbroker.proto.Settlement.Action.RETRY;
import static org.raftbroker.proto.Settlement.Action.START;
import static org.raftbroker.systemtests.support.ClientDriver.TIMEOUT;

import com.google.protobuf.ByteString;
import io.grpc.Status;
import java.io.IOException;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.LongStream;
import org.awaitility.Awaitility;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.AfterParameterizedClassInvocation;
import org.junit.jupiter.params.BeforeParameterizedClassInvocation;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.ValueSource;
import org.raftbroker.proto.Batch;
import org.raftbroker.proto.ConsumeRequest;
import org.raftbroker.proto.ConsumeResponse;
import org.raftbroker.proto.Lease;
import org.raftbroker.proto.SettleResult;
import org.raftbroker.proto.Settlement;
import org.raftbroker.systemtests.clients.ScriptedNode.Call;
import org.raftbroker.systemtests.support.ClientDriver;

/**
 * Tests how each client package renews and releases leases. A scripted node directly triggers
 * behaviour that a real cluster shows only after failures. Each batch has one message, whose ID is
 * also its token.
 */
@Tag("system")
@ParameterizedClass
@ValueSource(strings = {"java", "go", "python", "python-blocking", "node"})
@Tag("slow")
class ClientLeasesTest {
  @SuppressWarnings("NullAway.Init")
  private static ClientDriver client;

  private ScriptedNode node;

  @Parameter @Nullable String language; // JUnit requires a field or constructor for the parameter

  @BeforeParameterizedClassInvocation
  static void start(String language) throws InterruptedException {
    client = ClientDriver.start(language);
  }

  @AfterParameterizedClassInvocation
  static void stop() {
    if (client != null) {
      client.close();
    }
  }

  @BeforeEach
  void connect() throws IOException {
    node = new ScriptedNode();
    client.connect(node.address());
  }

  @AfterEach
  void disconnect() {
    node.close();
  }

  @Test
  void renewsUntilTheTimeoutAndThenReportsTheHandlerAsStuck() throws InterruptedException {
    client.send("consume", "jobs", 2, TIMEOUT.toMillis(), 500);
    Call first = node.nextCall();

    first.send(frame().addBatches(batch(1, "stuck").setLeaseMillis(150)));

    first.await(has(EXTEND, 1));
    ConsumeRequest timedOut = first.await(has(RETRY, 1));
    assertThat(timedOut.getStuckHandlers()).isEqualTo(1);
    assertThat(timedOut.toString()).contains("the handler reached its timeout of 500 ms");
    awaitWarnings("timed out", 1);
    client.await("stopped", 1);

    first.fail(Status.UNAVAILABLE);
    Call second = node.nextCall();
    assertThat(second.first().getStuckHandlers()).isEqualTo(1);

    second.send(frame().addBatches(batch(2, "free")));
    second.await(frame -> frame.hasStuckHandlers() && frame.getStuckHandlers() == 0);
    assertThat(second.frames).as("the late outcome").noneMatch(has(ACK, 1));
    end(second);
  }

  @Test
  void releasesLostBatchesAndBatchesBlockedByAStuckHandler() throws InterruptedException {
    Call call = consume(2);
    call.send(frame().addBatches(batch(1, "stuck")).addBatches(batch(2, "")));
    call.await(has(ACK, 2));
    call.send(frame().addBatches(batch(3, "hang")).addResults(rejection(2)));
    client.await("handling", 3);

    call.send(frame().addBatches(batch(4, "waits")).addLost(1));

    assertThat(call.await(has(RELEASE, 1)).getStuckHandlers()).isEqualTo(1);
    call.await(has(RELEASE, 4));
    assertThat(awaitWarnings("the lease was lost", 2))
        .satisfiesExactly(
            line -> assertThat(line).contains("subject=jobs.a id=2"),
            line -> assertThat(line).contains("subject=jobs.a id=1"));

    ConsumeResponse.Builder flood = frame().addLost(3);
    LongStream.range(10, 1010).forEach(id -> flood.addBatches(batch(id, "")).addLost(id));
    call.send(flood);
    call.await(has(RELEASE, 1009));
    assertThat(awaitWarnings("the lease was lost", 10)).hasSize(10);
    Awaitility.await().atMost(TIMEOUT).until(() -> stuckHandlers(call) == 1);
    call.send(frame().addBatches(batch(5, "free")));
    call.await(has(ACK, 5));
    Awaitility.await().atMost(TIMEOUT).until(() -> stuckHandlers(call) == 0);
    end(call);
  }

  @Test
  void releasesMessageWhenItsLeaseIsNotConfirmed() throws InterruptedException {
    Call first = consume(3);
    first.send(frame().addBatches(batch(1, "hang")).addBatches(batch(2, "stuck")));
    client.await("handling", 2);

    first.send(frame().setHeldMillis(1));

    first.await(has(RELEASE, 1));
    assertThat(client.await("stopped", 1)).containsExactly("true");
    awaitWarnings("no node confirmed the lease", 2);
    first.send(frame().addBatches(batch(3, "free").setLeaseMillis(150)).addResults(result(1)));
    first.await(has(EXTEND, 3));
    assertThat(client.printed("handling")).hasSize(2);

    first.fail(Status.UNAVAILABLE);
    Call second = node.nextCall();
    assertThat(second.first().getWorker().getHeldList())
        .containsExactlyInAnyOrder(lease(2), lease(3));
    second.send(frame().setHeldMillis(TIMEOUT.toMillis()));
    second.await(has(ACK, 2));
    second.await(has(ACK, 3));
    end(second);
  }

  @Test
  void failsOverFromUnresponsiveNodeBeforeTheDeadline() throws InterruptedException {
    Call silent = consume(1);

    silent.send(frame().setHeldMillis(5000).addBatches(batch(1, "hang")));

    Call next = node.nextCall();
    assertThat(next.first().getWorker().getHeldList()).containsExactly(lease(1));
    assertThat(client.warnings("no node confirmed the lease")).isEmpty();
    assertThat(silent.frames).noneMatch(has(RELEASE, 1));
    end(next);
  }

  @Test
  void handlesSuspectMessageOnlyAfterStartIsConfirmed() throws InterruptedException {
    Call first = consume(1);
    assertThat(first.first().getWorker().getReportsStart()).isTrue();
    first.send(frame().addBatches(batch(1, "").setAlone(true)));
    first.await(has(START, 1));
    first.send(frame().addResults(rejection(1)).addBatches(batch(2, "").setAlone(true)));
    first.await(has(RELEASE, 1));
    first.await(has(START, 2));

    first.fail(Status.UNAVAILABLE);
    Call second = node.nextCall();
    second.await(has(START, 2));
    assertThat(second.first().getWorker().getHeldList()).containsExactly(lease(2));
    assertThat(client.printed("handling")).isEmpty();

    second.send(frame().addResults(result(2)));
    second.await(has(ACK, 2));
    assertThat(client.await("handling", 1)).containsExactly("jobs.a 2 1 ");
    end(second);
  }

  private Call consume(int concurrency) throws InterruptedException {
    client.consume("jobs", concurrency);
    return node.nextCall();
  }

  private static void end(Call call) {
    call.fail(Status.NOT_FOUND);
    assertThat(client.response()).startsWith("error");
  }

  private static List<String> awaitWarnings(String text, int count) {
    return Awaitility.await()
        .atMost(TIMEOUT)
        .until(() -> client.warnings(text), lines -> lines.size() >= count);
  }

  private static int stuckHandlers(Call call) {
    return call.frames.stream()
        .filter(ConsumeRequest::hasStuckHandlers)
        .mapToInt(ConsumeRequest::getStuckHandlers)
        .reduce(0, (earlier, later) -> later);
  }

  private static Predicate<ConsumeRequest> has(Settlement.Action action, long id) {
    return frame ->
        frame.getSettlementsList().stream()
            .anyMatch(sent -> sent.getAction() == action && sent.getLease().equals(lease(id)));
  }

  private static ConsumeResponse.Builder frame() {
    return ConsumeResponse.newBuilder();
  }

  private static Batch.Builder batch(long id, String body) {
    Batch.Builder batch = Batch.newBuilder().setLeaseMillis(TIMEOUT.toMillis());
    batch
        .addMessagesBuilder()
        .setLease(lease(id))
        .getMessageBuilder()
        .setSubject("jobs.a")
        .setId(id)
        .setBody(ByteString.copyFromUtf8(body));
    return batch;
  }

  private static Lease lease(long id) {
    return Lease.newBuilder().setSubject("jobs.a").setId(id).setAttempt(1).setToken(id).build();
  }

  private static SettleResult.Builder result(long id) {
    return SettleResult.newBuilder().setToken(id).setId(id);
  }

  private static SettleResult.Builder rejection(long id) {
    int code = Status.Code.FAILED_PRECONDITION.value();
    return result(id).setError(com.google.rpc.Status.newBuilder().setCode(code));
  }
}

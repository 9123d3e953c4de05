package org.raftbroker.systemtests.messaging;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.grpc.stub.ClientCallStreamObserver;
import io.grpc.stub.ClientResponseObserver;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.jspecify.annotations.Nullable;
import org.raftbroker.proto.BrokerGrpc;
import org.raftbroker.proto.PublishRequest;
import org.raftbroker.proto.PublishResult;
import org.raftbroker.proto.PublishStreamRequest;
import org.raftbroker.proto.PublishStreamResponse;
import org.raftbroker.systemtests.cluster.NodeClient;
import org.raftbroker.systemtests.history.Attempt;
import org.raftbroker.systemtests.history.History;

/**
 * Publishes many messages over one stream, as fast as its flow control allows. Asserts that their
 * IDs are 1, 2, 3, … in request order, so no other client may use the subject.
 */
final class PublishBurst
    implements ClientResponseObserver<PublishStreamRequest, PublishStreamResponse> {
  private static final int FRAME = 100;
  private static final Duration TIMEOUT = Duration.ofMinutes(3);

  private final String subject;
  private final List<ByteString> bodies;
  private final @Nullable History history;
  private final List<Attempt> attempts = new ArrayList<>();
  private final CompletableFuture<Void> done = new CompletableFuture<>();
  // Both fields are accessed only in callbacks, which run one at a time.
  private int sent;
  private int responded;

  private PublishBurst(String subject, List<ByteString> bodies, @Nullable History history) {
    this.subject = subject;
    this.bodies = bodies;
    this.history = history;
  }

  static List<ByteString> publish(NodeClient node, String subject, int count, int bodyBytes)
      throws InterruptedException {
    return publish(node, subject, count, bodyBytes, null);
  }

  /**
   * Publishes numbered messages, and returns their bodies.
   *
   * @param history records each publish; null disables recording
   */
  static List<ByteString> publish(
      NodeClient node, String subject, int count, int bodyBytes, @Nullable History history)
      throws InterruptedException {
    List<ByteString> bodies = new ArrayList<>(count);
    for (int i = 1; i <= count; i++) {
      byte[] number = Integer.toString(i).getBytes(StandardCharsets.UTF_8);
      byte[] body = Arrays.copyOf(number, bodyBytes);
      Arrays.fill(body, number.length, bodyBytes, (byte) '.');
      bodies.add(ByteString.copyFrom(body));
    }
    PublishBurst burst = new PublishBurst(subject, bodies, history);
    BrokerGrpc.newStub(node.channel()).publishStream(burst);
    try {
      burst.done.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
    } catch (ExecutionException | TimeoutException e) {
      throw new AssertionError(
          "publishing on " + subject + " broke off after " + burst.responded + " answers", e);
    }
    assertThat(burst.responded).isEqualTo(count);
    return bodies;
  }

  @Override
  public void beforeStart(ClientCallStreamObserver<PublishStreamRequest> requests) {
    requests.setOnReadyHandler(() -> send(requests));
  }

  private void send(ClientCallStreamObserver<PublishStreamRequest> requests) {
    while (requests.isReady() && sent < bodies.size()) {
      PublishStreamRequest.Builder frame = PublishStreamRequest.newBuilder();
      for (int end = Math.min(sent + FRAME, bodies.size()); sent < end; sent++) {
        if (history != null) {
          attempts.add(
              history.publish(subject, bodies.get(sent), null).attempt("burst", System.nanoTime()));
        }
        frame.addMessages(
            PublishRequest.newBuilder().setSubject(subject).setBody(bodies.get(sent)));
      }
      requests.onNext(frame.build());
      if (sent == bodies.size()) {
        requests.onCompleted();
      }
    }
  }

  @Override
  public void onNext(PublishStreamResponse response) {
    for (PublishResult result : response.getResultsList()) {
      assertThat(result.hasError()).as("answer %d: %s", responded + 1, result).isFalse();
      assertThat(result.getId()).as("id of request %d", responded + 1).isEqualTo(responded + 1);
      if (history != null) {
        attempts.get(responded).acknowledged(result.getId(), System.nanoTime());
      }
      responded++;
    }
  }

  @Override
  public void onError(Throwable failure) {
    done.completeExceptionally(failure);
  }

  @Override
  public void onCompleted() {
    done.complete(null);
  }
}

package org.raftbroker.server.grpc.broker;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.queue.Pull;
import org.raftbroker.engine.queue.Pull.Outcome;
import org.raftbroker.group.Group;
import org.raftbroker.proto.PullRequest;
import org.raftbroker.proto.PullResponse;
import org.raftbroker.proto.Worker;
import org.raftbroker.proto.peer.DispatchedBatch;
import org.raftbroker.server.grpc.call.Encoded;
import org.raftbroker.server.grpc.call.Request;
import org.raftbroker.time.SystemScheduler;

/**
 * A {@code Pull} call: one request, and one response with leased messages. The messages return to
 * the group unless gRPC reports that the response was sent completely.
 */
final class PullCall extends WorkerCall<PullRequest> {
  private enum State {
    AWAITING_REQUEST,
    COLLECTING,
    /** The call is closed, but the client can still cancel it before the response is sent. */
    RESPONDED
  }

  private State state = State.AWAITING_REQUEST;

  // Null until the worker has joined its group.
  private @Nullable Pull pull;

  PullCall(Context context, ServerCall<Request<PullRequest>, Encoded> call) {
    super(context, call);
  }

  @Override
  public void onMessage(Request<PullRequest> frame) {
    state = State.COLLECTING;
    unlessClosed(() -> {
      PullRequest request = frame.message();
      Worker worker = WorkerFormat.checked(request, caller.identity());
      meter.spanShards(context.groups().shardCount());
      join(worker, group -> collect(request, worker, group));
    });
  }

  private void collect(PullRequest request, Worker worker, Group group) {
    pull =
        new Pull(
            context.groups().leaders(),
            new SystemScheduler(loop),
            worker,
            group,
            request.getLeaseMillis(),
            meter::setRetained);
    onClose(() -> {
      if (state != State.RESPONDED) {
        closePull(Outcome.UNSENT);
      }
    });
    await(
        pull.start(Duration.ofMillis(request.getWaitMillis())), result -> respond(result, worker));
  }

  private void respond(Pull.Result result, Worker worker) {
    Encoded response =
        result.batches().isEmpty()
            ? Encoded.of(PullResponse.newBuilder().setStatus(result.status()).build().toByteArray())
            : new Encoded();
    for (DispatchedBatch batch : result.batches()) {
      response.add(PullResponse.BATCHES_FIELD_NUMBER, batch.toByteArray());
      context.onDelivered(batch, worker);
    }
    meter.setRetained(0); // the messages now count as an unread response
    call.sendHeaders(new Metadata());
    call.sendMessage(response);
    state = State.RESPONDED;
    end(null);
  }

  @Override
  public void onHalfClose() {
    if (state == State.AWAITING_REQUEST) {
      end(WorkerFormat.invalid("group", "the call ended without a request; send one PullRequest"));
    }
  }

  @Override
  public void onCancel() {
    super.onCancel();
    closePull(Outcome.ABORTED);
  }

  @Override
  public void onComplete() {
    super.onComplete();
    closePull(Outcome.DELIVERED);
  }

  /** Only the first call has an effect, so a call that ends without a response is always unsent. */
  private void closePull(Outcome outcome) {
    if (pull != null) {
      pull.close(outcome);
    }
  }
}

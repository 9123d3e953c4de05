package org.raftbroker.server.peer;

import io.grpc.Metadata;
import io.grpc.ServerCall;
import io.grpc.Status;
import io.netty.util.concurrent.EventExecutor;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Failures;
import org.raftbroker.proto.peer.ForwardRequest;
import org.raftbroker.proto.peer.ForwardResponse;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.raft.command.Submission;
import org.raftbroker.raft.write.ForwardedSubmissions;
import org.raftbroker.raft.write.Forwarder;
import org.raftbroker.raft.write.NotLeaderException;
import org.raftbroker.storage.Outcome;

/**
 * The receiving end of a peer's forward stream. Submissions are accepted in arrival order, and each
 * response is sent as soon as it is ready. The sender limits its own clients' pending requests,
 * which also bounds the submissions in flight here. Confined to the event loop.
 */
final class ForwardCall extends ServerCall.Listener<ForwardRequest> {
  private final ServerCall<ForwardRequest, ForwardResponse> call;
  private final EventExecutor loop;
  private final ForwardedSubmissions submissions;
  private final Consumer<ForwardCall> onEnd;
  private long inProgress;
  private @Nullable Status end;
  private boolean closed;

  ForwardCall(
      ServerCall<ForwardRequest, ForwardResponse> call,
      EventExecutor loop,
      ForwardedSubmissions submissions,
      Consumer<ForwardCall> onEnd) {
    this.call = call;
    this.loop = loop;
    this.submissions = submissions;
    this.onEnd = onEnd;
  }

  void start() {
    call.sendHeaders(new Metadata());
    call.request(1);
  }

  @Override
  public void onMessage(ForwardRequest request) {
    if (end != null) {
      return; // the call closes as soon as the earlier submissions have responses
    }
    inProgress++;
    var _ =
        submit(request)
            .whenComplete((outcomes, failure) ->
                loop.execute(() -> reply(response(request.getCall(), outcomes, failure))));
    call.request(1);
  }

  @Override
  public void onHalfClose() {
    endWhenComplete(Status.OK);
  }

  /**
   * Closes the stream after responding to the requests already received. The sender resubmits later
   * requests to another node. Thread-safe.
   */
  void end(Status status) {
    loop.execute(() -> endWhenComplete(status));
  }

  private void endWhenComplete(Status status) {
    if (end == null) {
      end = status;
    }
    closeIfComplete();
  }

  @Override
  public void onCancel() {
    closed = true;
    onEnd.accept(this);
  }

  @Override
  public void onComplete() {
    onEnd.accept(this);
  }

  private CompletableFuture<List<Outcome>> submit(ForwardRequest request) {
    try {
      List<Submission> decoded =
          CommandCodec.fromProto(request.getSubmissions().getSubmissionsList());
      return submissions.submit(request.getShard(), decoded);
    } catch (RuntimeException e) {
      // Return the error to the sender. An invalid request can only come from a node with a
      // different version or configuration.
      return CompletableFuture.failedFuture(e);
    }
  }

  private static ForwardResponse response(
      long number, @Nullable List<Outcome> outcomes, @Nullable Throwable failure) {
    ForwardResponse.Builder response = ForwardResponse.newBuilder().setCall(number);
    if (outcomes != null) {
      return response.setOutcomes(CommandCodec.outcomesToProto(outcomes)).build();
    }
    Throwable cause = Failures.unwrap(Objects.requireNonNull(failure));
    if (cause instanceof BrokerException rejection && Forwarder.isPublishError(rejection)) {
      return response.setNoPublishes(rejection.toProto()).build();
    }
    if (cause instanceof NotLeaderException elsewhere) {
      response.setLeaderId(elsewhere.leaderId());
    }
    return response.setRefusal(String.valueOf(cause)).build();
  }

  private void reply(ForwardResponse response) {
    inProgress--;
    if (!closed) {
      call.sendMessage(response);
      closeIfComplete();
    }
  }

  private void closeIfComplete() {
    if (end != null && inProgress == 0 && !closed) {
      closed = true;
      call.close(end, new Metadata());
    }
  }
}

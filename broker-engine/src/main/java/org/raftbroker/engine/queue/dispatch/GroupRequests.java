package org.raftbroker.engine.queue.dispatch;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.proto.admin.SubjectId;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.proto.peer.GroupState;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.storage.ShardReader;

/** Responds to the requests for a shard's leader. Runs on the dispatcher's thread. */
record GroupRequests(GroupQueues queues, BacklogCounter counter) {
  /** After this time, a description has the previous count. */
  private static final Duration COUNT_TIMEOUT = Duration.ofSeconds(2);

  void handle(GroupRequest request, CompletableFuture<GroupResponse> response) {
    queues.term.failOnEnd(response);
    Runnable respond =
        () -> {
          try {
            var unused = find(request).thenAccept(found -> response.complete(found.build()));
          } catch (BrokerException refusal) {
            response.completeExceptionally(refusal);
          }
        };
    // The log confirms the leader for a settlement, which must be fast.
    if (request.hasSettle()) {
      respond.run();
    } else {
      queues.term.confirm(respond, response::completeExceptionally);
    }
  }

  private CompletableFuture<GroupResponse.Builder> find(GroupRequest request) {
    GroupResponse.Builder found = GroupResponse.newBuilder();
    return switch (request.getQueryCase()) {
      case GET ->
          get(request.getGroup(), request.getGet().getCount()).thenApply(found::addAllGroups);
      case LIST ->
          completedFuture(
              found.addAllGroups(
                  states(
                      reader()
                          .groups(
                              request.getList().getAfterName(), request.getList().getLimit()))));
      case REPLACE ->
          queues
              .replace(CommandCodec.replaceGroup(request.getReplace()))
              .thenApply(found::setApplied);
      case STEP ->
          queues
              .queue(group(request))
              .administer(step(request))
              .thenApply(
                  result -> found.setApplied(result.isApplied()).setResentId(result.resentId()));
      case SETTLE ->
          queues
              .queue(group(request))
              .settle(request.getSettle().getSettlementsList())
              .thenApply(found::addAllSettleStatuses);
      case DEAD_LETTERS -> {
        SubjectId after = request.getDeadLetters().getAfter();
        yield completedFuture(
            found.addAllDeadLetters(
                reader()
                    .deadLetters(
                        group(request),
                        after.getSubject(),
                        after.getId(),
                        request.getDeadLetters().getLimit())));
      }
      case DEAD_LETTER -> {
        SubjectId which = request.getDeadLetter();
        LogDeadLetter letter =
            reader()
                .deadLetter(group(request), Subject.accepted(which.getSubject()), which.getId());
        yield completedFuture(letter == null ? found : found.addDeadLetters(letter));
      }
      case QUERY_NOT_SET ->
          throw new BrokerException(
              Reason.MALFORMED_REQUEST, "this node does not know this type of request");
    };
  }

  private ShardReader reader() {
    return queues.term.reader;
  }

  private Group group(GroupRequest request) {
    return queues.group(request.getGroup(), request.getGroupId());
  }

  private Step step(GroupRequest request) {
    Step step = CommandCodec.step(request.getStep());
    Subject subject = step.subject();
    long head = reader().head(subject);
    if (step.kind() == Step.Kind.SEEK && step.id() > head + 1) {
      throw new BrokerException(
          Reason.ID_INVALID,
          "id is %s, but the highest id of \"%s\" is %s; seek to %s at most"
              .formatted(step.id(), subject, head, head + 1));
    }
    // Every replica holds all that an entry resends in memory, so the entry must not resend much.
    LogDeadLetter letter =
        step.kind() == Step.Kind.RESEND
            ? reader().deadLetter(group(request), subject, step.id())
            : null;
    return letter == null ? step : Step.resend(subject, step.id(), letter.getSerializedSize());
  }

  private CompletableFuture<List<GroupState>> get(String name, boolean count) {
    Group group = reader().group(name);
    if (group == null || !count) {
      return completedFuture(states(group == null ? List.of() : List.of(group)));
    }
    CompletableFuture<List<GroupState>> described = new CompletableFuture<>();
    LeaderTerm term = queues.term;
    term.when(
        term.thread.within(COUNT_TIMEOUT, counter.recount(group)),
        (counted, tooLate) -> described.complete(states(List.of(group))));
    return described;
  }

  private List<GroupState> states(List<Group> groups) {
    return groups.stream()
        .map(
            group ->
                queues.state(group).toBuilder()
                    .setGroup(group.toProto())
                    .setCount(counter.last(group))
                    .build())
        .toList();
  }
}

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
import org.raftbroker.proto.peer.GroupAnswer;
import org.raftbroker.proto.peer.GroupQuestion;
import org.raftbroker.proto.peer.GroupState;
import org.raftbroker.raft.command.CommandCodec;

/** Answers one question to the leader. Runs on the dispatcher's thread. */
record GroupAnswers(Reign reign, GroupQuestion question, CompletableFuture<GroupAnswer> answer) {
  /** After this time, a description has the previous count. */
  private static final Duration COUNT_TIMEOUT = Duration.ofSeconds(2);

  void begin() {
    // The log confirms the leader for a settlement, which must be fast.
    if (question.hasSettle()) {
      respond();
    } else {
      reign.confirm(this::respond, answer::completeExceptionally);
    }
  }

  private void respond() {
    try {
      var unused = find().thenAccept(found -> answer.complete(found.build()));
    } catch (BrokerException refusal) {
      answer.completeExceptionally(refusal);
    }
  }

  private CompletableFuture<GroupAnswer.Builder> find() {
    GroupAnswer.Builder found = GroupAnswer.newBuilder();
    return switch (question.getQuestionCase()) {
      case DESCRIBE -> describe().thenApply(found::addAllGroups);
      case GROUPS ->
          completedFuture(
              found.addAllGroups(
                  states(reign.reader.groups(question.getGroup(), question.getGroups()))));
      case REPLACE ->
          reign
              .replace(CommandCodec.replaceGroup(question.getReplace()))
              .thenApply(found::setNumber);
      case STEP -> reign.queue(group()).administer(step()).thenApply(found::setNumber);
      case SETTLE ->
          reign
              .queue(group())
              .settle(question.getSettle().getSettlementsList())
              .thenApply(found::addAllSettleStatuses);
      case DEAD_LETTERS -> {
        SubjectId after = question.getDeadLetters().getAfter();
        yield completedFuture(
            found.addAllDeadLetters(
                reign.reader.deadLetters(
                    group(),
                    after.getSubject(),
                    after.getId(),
                    question.getDeadLetters().getLimit())));
      }
      case DEAD_LETTER -> {
        SubjectId which = question.getDeadLetter();
        LogDeadLetter letter =
            reign.reader.deadLetter(group(), Subject.accepted(which.getSubject()), which.getId());
        yield completedFuture(letter == null ? found : found.addDeadLetters(letter));
      }
      case QUESTION_NOT_SET ->
          throw new BrokerException(
              Reason.MALFORMED_REQUEST, "this node does not know this type of question");
    };
  }

  private Group group() {
    return reign.group(question.getGroup(), question.getGroupId());
  }

  private Step step() {
    Step step = CommandCodec.step(question.getStep());
    Subject subject = step.subject();
    long head = reign.reader.head(subject);
    if (step.kind() == Step.Kind.SEEK && step.id() > head + 1) {
      throw new BrokerException(
          Reason.ID_INVALID,
          "id is %s, but the highest id of \"%s\" is %s; seek to %s at most"
              .formatted(step.id(), subject, head, head + 1));
    }
    // Every replica holds all that an entry resends in memory, so the entry must not resend much.
    LogDeadLetter letter =
        step.kind() == Step.Kind.RESEND
            ? reign.reader.deadLetter(group(), subject, step.id())
            : null;
    return letter == null ? step : Step.resend(subject, step.id(), letter.getSerializedSize());
  }

  private CompletableFuture<List<GroupState>> describe() {
    Group group = reign.reader.group(question.getGroup());
    if (group == null || !question.getDescribe()) {
      return completedFuture(states(group == null ? List.of() : List.of(group)));
    }
    CompletableFuture<List<GroupState>> described = new CompletableFuture<>();
    reign.when(
        reign.within(COUNT_TIMEOUT, reign.census.recount(group)),
        (counted, tooLate) -> described.complete(states(List.of(group))));
    return described;
  }

  private List<GroupState> states(List<Group> groups) {
    return groups.stream()
        .map(
            group ->
                reign.state(group).toBuilder()
                    .setGroup(group.toProto())
                    .setCount(reign.census.last(group))
                    .build())
        .toList();
  }
}

package org.raftbroker.engine.queue.dispatch;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.raftbroker.engine.retention.RetentionPreview;
import org.raftbroker.group.Cursor;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Share;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.Position;
import org.raftbroker.proto.admin.Retry;
import org.raftbroker.proto.admin.SubjectId;
import org.raftbroker.proto.log.LogDeadLetter;
import org.raftbroker.proto.peer.GroupRequest;
import org.raftbroker.proto.peer.GroupResponse;
import org.raftbroker.proto.peer.GroupState;
import org.raftbroker.proto.peer.PageQuery;
import org.raftbroker.raft.command.Command.ReplaceGroup;
import org.raftbroker.raft.command.CommandCodec;
import org.raftbroker.retention.RetentionPolicy;
import org.raftbroker.storage.GroupReader.Failure;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.SubjectState;
import org.raftbroker.time.Scheduler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Handles group requests on a shard leader. Runs on the dispatcher's thread. */
record GroupRequests(GroupQueues queues, BacklogAges ages, Scheduler reads) {
  private static final Logger log = LoggerFactory.getLogger(GroupRequests.class);

  /** After this timeout, a description falls back to the previously measured oldest message. */
  private static final Duration MEASURE_TIMEOUT = Duration.ofSeconds(2);

  void handle(GroupRequest request, CompletableFuture<GroupResponse> response) {
    queues.term.failOnEnd(response);
    Runnable respond =
        () -> {
          try {
            var _ =
                find(request)
                    .thenAccept(found -> response.complete(found.build()))
                    .exceptionally(failure -> {
                      response.completeExceptionally(failure);
                      return null;
                    });
          } catch (BrokerException rejection) {
            response.completeExceptionally(rejection);
          }
        };
    // Skip the leadership confirmation for settlements: they are latency-sensitive, and committing
    // them confirms the leadership anyway.
    if (request.hasSettle()) {
      respond.run();
    } else if (request.hasGet()) { // cheap, and part of every worker call
      queues.term.confirm(respond, response::completeExceptionally);
    } else {
      queues.term.confirm(
          () -> enqueue(request, respond, response), response::completeExceptionally);
    }
  }

  private void enqueue(
      GroupRequest request, Runnable respond, CompletableFuture<GroupResponse> response) {
    String lane = request.getQueryCase() + " " + tenantOf(reader().group(request.getGroup()));
    var _ =
        queues
            .queries
            .supply(
                lane,
                () -> {
                  queues.term.run(respond);
                  return true;
                })
            .exceptionally(failure -> {
              if (BrokerException.reasonOf(failure) == null) {
                log.atError().setCause(failure).log("group request failed unexpectedly");
              }
              return response.completeExceptionally(failure);
            });
  }

  private String tenantOf(@Nullable Group group) {
    return group == null ? "" : group.tenant(queues.term.shard.tenants());
  }

  private CompletableFuture<GroupResponse.Builder> find(GroupRequest request) {
    GroupResponse.Builder found = GroupResponse.newBuilder();
    return switch (request.getQueryCase()) {
      case GET ->
          get(request.getGroup(), request.getGet().getMeasure()).thenApply(found::addAllGroups);
      case LIST ->
          completedFuture(
              found.addAllGroups(
                  states(
                      reader()
                          .groups(
                              request.getList().getAfterName(), request.getList().getLimit()))));
      case REPLACE -> replace(request).thenApply(found::setApplied);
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
      case RETRIES ->
          completedFuture(found.addAllRetries(retries(group(request), request.getRetries())));
      case WORKERS -> completedFuture(found.putAllWorkers(queues.describeWorkers(group(request))));
      case POSITIONS -> {
        Subject subject = Subject.accepted(request.getPositions());
        yield completedFuture(
            found
                .addAllPositions(positions(subject))
                .addAllGroups(states(reader().groupsOf(subject))));
      }
      case RETENTION -> completedFuture(found.setRetention(reader().retention().toProto()));
      case PREVIEW -> {
        RetentionPreview preview =
            new RetentionPreview(
                reader(), RetentionPolicy.of(request.getPreview()), queues.term.millis());
        yield queues.scans.supply(
            queues.term.shard.tenants().nameOf(preview.policy().subjects()),
            () -> found.setPreview(preview.run(reads)));
      }
      case DEAD_LETTER_BYTES ->
          CompletableFuture.supplyAsync(
              () -> {
                request
                    .getDeadLetterBytes()
                    .getPrefixesList()
                    .forEach(prefix ->
                        found.putDeadLetterBytes(prefix, reader().deadLetterBytes(prefix)));
                return found;
              },
              reads);
      case QUERY_NOT_SET ->
          throw new BrokerException(
              Reason.MALFORMED_REQUEST, "this node does not support this request type");
    };
  }

  private CompletableFuture<Boolean> replace(GroupRequest request) {
    ReplaceGroup replace = CommandCodec.replaceGroup(request.getReplace());
    Share share = new Share(request.getShareList().stream().map(SubjectPattern::accepted).toList());
    return queues.changes.compose(
        tenantOf(replace.group() == null ? reader().group(replace.name()) : replace.group()),
        () -> queues.replace(withinLimit(replace, share)));
  }

  private ReplaceGroup withinLimit(ReplaceGroup replace, Share share) {
    if (queues.term.shard.number() != 0 || reader().group(replace.name()) != null) {
      return replace;
    }
    List<Group> all = reader().groups("", Group.MAX_COUNT);
    if (all.size() == Group.MAX_COUNT) {
      throw new BrokerException(
          Reason.GROUP_INVALID,
          ("the cluster has reached the limit of %s groups; delete a group, or serve multiple"
                  + " tenants from one group by using a pattern and a fairness depth")
              .formatted(Group.MAX_COUNT));
    }
    int used =
        all.stream()
            .filter(group -> group.patterns().stream().anyMatch(share::contains))
            .mapToInt(Group::slots)
            .sum();
    if (Share.isExhausted(used, (long) Group.MAX_COUNT - all.size())) {
      throw new BrokerException(
          Reason.GROUP_INVALID,
          "group \"%s\" exceeds its owner's share of the cluster's %s groups: the owner uses %s slots (1 per pattern, 16 per group with a fairness depth); delete a group, or use wider patterns"
              .formatted(replace.name(), Group.MAX_COUNT, used));
    }
    return replace;
  }

  private List<Retry> retries(Group group, PageQuery page) {
    List<Retry> retries = new ArrayList<>();
    Subject subject = null;
    Cursor cursor = Cursor.decode(null);
    for (Failure failure :
        reader()
            .failures(
                group, page.getAfter().getSubject(), page.getAfter().getId(), page.getLimit())) {
      if (!failure.subject().equals(subject)) {
        subject = failure.subject();
        cursor = reader().consistently(subject, view -> view.cursor(group, failure.subject()));
      }
      // List the message even if it has just been settled. Omitting it would shorten the page, and
      // only the last page may be short.
      Cursor.Open open =
          Optional.ofNullable(cursor.unsettled(failure.id()))
              .or(() -> Optional.ofNullable(reader().timer(group, failure.subject(), failure.id())))
              // The timer may have been resumed since the cursor was read.
              .or(() ->
                  reader().consistently(failure.subject(), view -> unsettled(view, group, failure)))
              .orElse(Cursor.Open.untried(failure.id()));
      retries.add(
          Retry.newBuilder()
              .setSubject(failure.subject().name())
              .setId(failure.id())
              .setAttempt(open.failures() + 1)
              .setLastFailure(failure.reason())
              .setDueAtMillis(open.dueMillis())
              .build());
    }
    return retries;
  }

  private static Optional<Cursor.Open> unsettled(ShardReader view, Group group, Failure failure) {
    return Optional.ofNullable(view.cursor(group, failure.subject()).unsettled(failure.id()))
        .or(() -> Optional.ofNullable(view.timer(group, failure.subject(), failure.id())));
  }

  private List<Position> positions(Subject subject) {
    return reader().groupsOf(subject).stream()
        .map(group -> reader().consistently(subject, view -> position(view, group, subject)))
        .toList();
  }

  private static Position position(ShardReader view, Group listed, Subject subject) {
    // A seek may have started a new epoch since the group was listed.
    Group group = Objects.requireNonNullElse(view.group(listed.name()), listed);
    SubjectState state =
        Objects.requireNonNullElse(view.subject(subject), SubjectState.first(0, 0));
    Cursor cursor = view.cursor(group, subject);
    boolean hasWork = group.progress().isSearching() || view.pending(group, subject) != null;
    long backlog = hasWork ? state.backlog(cursor) : 0;
    long firstId =
        cursor.isRemoved(cursor.lowWatermark(), state.firstId())
            ? state.firstId()
            : cursor.lowWatermark();
    return Position.newBuilder()
        .setGroup(group.name())
        .setNextId(backlog == 0 ? state.lastId() + 1 : firstId)
        .setBacklog(backlog)
        .setStopped(cursor.isStopped())
        .build();
  }

  private ShardReader reader() {
    return queues.term.reader;
  }

  private Group group(GroupRequest request) {
    return queues.group(request.getGroup(), request.getGroupId());
  }

  private Step step(GroupRequest request) {
    Step step = CommandCodec.step(request.getStep());
    // Reject the step before it is proposed, because a failed proposal ends the term.
    BrokerException fenced = queues.term.shard.admission().fenceError();
    if (fenced != null && step.assignsId()) {
      throw fenced;
    }
    Subject subject = step.subject();
    long head = reader().head(subject);
    if (step.kind() == Step.Kind.SEEK && step.id() > head + 1) {
      throw new BrokerException(
          Reason.ID_INVALID,
          "id is %s, but the highest ID of \"%s\" is %s; seek to %s or lower"
              .formatted(step.id(), subject, head, head + 1));
    }
    // Look up the dead letter's size. All dead letters that a log entry resends are loaded into
    // memory on every replica, so their total size must be bounded.
    LogDeadLetter letter =
        step.kind() == Step.Kind.RESEND
            ? reader().deadLetter(group(request), subject, step.id())
            : null;
    return letter == null ? step : Step.resend(subject, step.id(), letter.getSerializedSize());
  }

  private CompletableFuture<List<GroupState>> get(String name, boolean measure) {
    Group group = reader().group(name);
    if (group == null || !measure || group.progress().backlog() == 0) {
      return completedFuture(states(group == null ? List.of() : List.of(group)));
    }
    CompletableFuture<List<GroupState>> described = new CompletableFuture<>();
    LeaderTerm term = queues.term;
    term.when(
        term.thread.within(MEASURE_TIMEOUT, ages.measureNow(group)),
        (measured, tooLate) ->
            described.complete(states(Stream.ofNullable(reader().group(name)).toList())));
    return described;
  }

  private List<GroupState> states(List<Group> groups) {
    return groups.stream()
        .map(group ->
            queues.state(group).toBuilder()
                .setGroup(group.toProto())
                .setOldest(ages.last(group))
                .setCounts(ages.counts(group))
                .setPruning(reader().split().isPruning())
                .build())
        .toList();
  }
}

package org.raftbroker.server.grpc.admin;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;

import com.google.protobuf.InvalidProtocolBufferException;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.engine.queue.GroupDefinition;
import org.raftbroker.engine.queue.GroupService;
import org.raftbroker.group.Group;
import org.raftbroker.group.Step;
import org.raftbroker.group.StepResult;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.Action;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.CreateGroupRequest;
import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.proto.admin.DeadLetterRequest;
import org.raftbroker.proto.admin.DeleteGroupRequest;
import org.raftbroker.proto.admin.DeleteGroupResponse;
import org.raftbroker.proto.admin.DescribeGroupRequest;
import org.raftbroker.proto.admin.DropDeadLetterResponse;
import org.raftbroker.proto.admin.GroupDescription;
import org.raftbroker.proto.admin.GroupSettings;
import org.raftbroker.proto.admin.GroupStart;
import org.raftbroker.proto.admin.ListDeadLettersRequest;
import org.raftbroker.proto.admin.ListDeadLettersResponse;
import org.raftbroker.proto.admin.ListGroupsRequest;
import org.raftbroker.proto.admin.ListGroupsResponse;
import org.raftbroker.proto.admin.ListPositionsRequest;
import org.raftbroker.proto.admin.ListPositionsResponse;
import org.raftbroker.proto.admin.ListRetriesRequest;
import org.raftbroker.proto.admin.ListRetriesResponse;
import org.raftbroker.proto.admin.ListWorkersRequest;
import org.raftbroker.proto.admin.ListWorkersResponse;
import org.raftbroker.proto.admin.ResendDeadLetterResponse;
import org.raftbroker.proto.admin.Retry;
import org.raftbroker.proto.admin.SeekGroupRequest;
import org.raftbroker.proto.admin.SubjectId;
import org.raftbroker.proto.admin.UpdateGroupRequest;
import org.raftbroker.server.access.Caller;
import org.raftbroker.server.grpc.call.GroupAccess;
import org.raftbroker.server.grpc.call.ServiceBinding;
import org.raftbroker.server.grpc.call.WireFormat;

/**
 * Administration of groups and their dead letters. The caller needs permission on all of a group's
 * subjects. Runs on event loops and never blocks.
 */
record GroupAdmin(GroupService groups) {
  ServiceBinding bindTo(ServiceBinding admin) {
    return admin
        .audited(AdminGrpc.getCreateGroupMethod(), this::create)
        .unary(AdminGrpc.getListGroupsMethod(), this::list)
        .unary(AdminGrpc.getDescribeGroupMethod(), this::describe)
        .audited(AdminGrpc.getUpdateGroupMethod(), this::update)
        .audited(AdminGrpc.getSeekGroupMethod(), this::seek)
        .audited(AdminGrpc.getDeleteGroupMethod(), this::delete)
        .unary(AdminGrpc.getListWorkersMethod(), this::listWorkers)
        .unary(AdminGrpc.getListRetriesMethod(), this::listRetries)
        .unary(AdminGrpc.getListPositionsMethod(), this::listPositions)
        .unary(AdminGrpc.getListDeadLettersMethod(), this::listDeadLetters)
        .unary(AdminGrpc.getReadDeadLetterMethod(), this::readDeadLetter)
        .audited(AdminGrpc.getResendDeadLetterMethod(), this::resend)
        .audited(AdminGrpc.getDropDeadLetterMethod(), this::drop);
  }

  private CompletableFuture<Group> visible(Caller caller, String name) {
    return groups
        .get(name)
        .thenApply(group ->
            GroupAccess.isVisible(caller, group.subjects())
                ? group
                : GroupAccess.permitted(caller, Action.CONSUME, group));
  }

  private CompletableFuture<Group> administered(Caller caller, String name) {
    return groups
        .get(name)
        .thenApply(group -> GroupAccess.permitted(caller, Action.ADMINISTER, group));
  }

  private CompletableFuture<GroupDescription> create(Caller caller, CreateGroupRequest request) {
    String name = GroupDefinition.name(request.getName());
    GroupSettings settings = GroupDefinition.created(request.getSettings());
    settings
        .getSubjectsList()
        .forEach(subjects -> caller.require(Action.ADMINISTER, SubjectPattern.accepted(subjects)));
    return groups
        .create(
            name,
            settings,
            request.getStart(),
            caller.share(
                settings.getSubjectsList().stream().map(SubjectPattern::accepted).toList()))
        .thenCompose(done -> groups.describe(name, false));
  }

  private CompletableFuture<ListGroupsResponse> list(Caller caller, ListGroupsRequest request) {
    return list(
        caller,
        request.getPageToken(),
        SubjectAdmin.pageSize(request.getPageSize()),
        ListGroupsResponse.newBuilder());
  }

  /**
   * Collects one page of groups. A page never ends with a group that is hidden from the caller,
   * because the page token would reveal that group's name.
   */
  private CompletableFuture<ListGroupsResponse> list(
      Caller caller, String afterName, int pageSize, ListGroupsResponse.Builder page) {
    return groups
        .list(caller.principal().name(), afterName, SubjectAdmin.MAX_PAGE_SIZE)
        .thenCompose(found -> {
          found.stream()
              .filter(group -> GroupAccess.isVisible(caller, group.getSettings().getSubjectsList()))
              .limit((long) pageSize - page.getGroupsCount())
              .forEachOrdered(page::addGroups);
          if (page.getGroupsCount() == pageSize) {
            return completedFuture(
                page.setNextPageToken(page.getGroups(pageSize - 1).getName()).build());
          }
          return found.size() < SubjectAdmin.MAX_PAGE_SIZE
              ? completedFuture(page.build())
              : list(caller, found.getLast().getName(), pageSize, page);
        });
  }

  private CompletableFuture<GroupDescription> describe(
      Caller caller, DescribeGroupRequest request) {
    return visible(caller, request.getName())
        .thenCompose(group -> groups.describe(group.name(), true));
  }

  private CompletableFuture<GroupDescription> update(Caller caller, UpdateGroupRequest request) {
    return administered(caller, request.getName())
        .thenCompose(group -> groups.update(group, request.getSettings()))
        .thenCompose(done -> groups.describe(request.getName(), false));
  }

  private CompletableFuture<GroupDescription> seek(Caller caller, SeekGroupRequest request) {
    if (!request.hasMessage()
        && request.getStart().getStartCase() == GroupStart.StartCase.START_NOT_SET) {
      throw new BrokerException(
          Reason.GROUP_INVALID,
          "the request has no seek target; specify a start, or a subject and an ID");
    }
    SubjectId to = request.getMessage();
    return administered(caller, request.getName())
        .thenCompose(group ->
            request.hasMessage()
                ? groups
                    .apply(group, step(Step.Kind.SEEK, group, to.getSubject(), to.getId()))
                    .thenAccept(done -> {})
                : groups.seek(group, request.getStart()))
        .thenCompose(done -> groups.describe(request.getName(), true));
  }

  private static Step step(Step.Kind kind, Group group, String name, long id) {
    Subject subject = new Subject(name);
    if (!group.covers(subject)) {
      throw new BrokerException(
          Reason.GROUP_INVALID,
          "group \"%s\" does not include the subject \"%s\"; its subjects are %s"
              .formatted(group.name(), subject, String.join(", ", group.subjects())));
    }
    return Step.of(kind, subject, WireFormat.id(id));
  }

  private CompletableFuture<ListWorkersResponse> listWorkers(
      Caller caller, ListWorkersRequest request) {
    return inspected(caller, request.getGroup())
        .thenCompose(group -> groups.workers(group, SubjectAdmin.MAX_PAGE_SIZE))
        .thenApply(workers -> ListWorkersResponse.newBuilder().addAllWorkers(workers).build());
  }

  private CompletableFuture<ListRetriesResponse> listRetries(
      Caller caller, ListRetriesRequest request) {
    int pageSize = SubjectAdmin.pageSize(request.getPageSize());
    SubjectId after = letterIn(request.getPageToken());
    return inspected(caller, request.getGroup())
        .thenCompose(group -> groups.retries(group, after, pageSize))
        .thenApply(retries -> {
          ListRetriesResponse.Builder page =
              ListRetriesResponse.newBuilder().addAllRetries(retries);
          if (retries.size() == pageSize) {
            Retry last = retries.get(pageSize - 1);
            page.setNextPageToken(token(last.getSubject(), last.getId()));
          }
          return page.build();
        });
  }

  /**
   * Returns a group if the caller may inspect it. Permission to see its subjects is not enough,
   * because failure reasons often quote the message, and worker descriptions include addresses.
   */
  private CompletableFuture<Group> inspected(Caller caller, String name) {
    return groups
        .get(name)
        .thenApply(group ->
            GroupAccess.permitted(
                caller,
                caller.isAllowedForAll(Action.ADMINISTER, group.patterns())
                    ? Action.ADMINISTER
                    : Action.CONSUME,
                group));
  }

  private CompletableFuture<ListPositionsResponse> listPositions(
      Caller caller, ListPositionsRequest request) {
    Subject subject = new Subject(request.getSubject());
    if (!GroupAccess.isVisible(caller, List.of(subject.name()))) {
      caller.require(Action.FETCH, subject); // throws an error that names a sufficient permission
    }
    return groups
        .positions(subject, group -> GroupAccess.isVisible(caller, group.subjects()))
        .thenApply(
            positions -> ListPositionsResponse.newBuilder().addAllPositions(positions).build());
  }

  private CompletableFuture<DeleteGroupResponse> delete(Caller caller, DeleteGroupRequest request) {
    return administered(caller, request.getName())
        .thenCompose(groups::delete)
        .thenApply(done -> DeleteGroupResponse.getDefaultInstance());
  }

  private CompletableFuture<ListDeadLettersResponse> listDeadLetters(
      Caller caller, ListDeadLettersRequest request) {
    int pageSize = SubjectAdmin.pageSize(request.getPageSize());
    DeadLetterFilter filter = DeadLetterFilter.of(request);
    int limit = filter.matchesAll() ? pageSize : SubjectAdmin.MAX_PAGE_SIZE;
    SubjectId after =
        request.getPageToken().isEmpty() ? filter.start() : letterIn(request.getPageToken());
    return inspected(caller, request.getGroup())
        .thenCompose(group -> groups.deadLetters(group, after, limit))
        .thenApply(read -> {
          List<DeadLetter> letters = read.stream().filter(filter::matches).limit(pageSize).toList();
          var page = ListDeadLettersResponse.newBuilder().addAllDeadLetters(letters);
          if (letters.size() == pageSize) {
            page.setNextPageToken(token(letters.get(pageSize - 1)));
          } else if (read.size() == limit && filter.mayMatchAfter(read.get(limit - 1))) {
            page.setNextPageToken(token(read.get(limit - 1)));
          }
          return page.build();
        });
  }

  private static String token(DeadLetter last) {
    return token(last.getSubject(), last.getId());
  }

  private static String token(String subject, long id) {
    return Base64.getUrlEncoder()
        .withoutPadding()
        .encodeToString(SubjectId.newBuilder().setSubject(subject).setId(id).build().toByteArray());
  }

  private static SubjectId letterIn(String token) {
    try {
      return SubjectId.parseFrom(Base64.getUrlDecoder().decode(token));
    } catch (IllegalArgumentException | InvalidProtocolBufferException e) {
      throw SubjectAdmin.tokenInvalid();
    }
  }

  private CompletableFuture<DeadLetter> readDeadLetter(Caller caller, DeadLetterRequest request) {
    Subject subject = new Subject(request.getSubject());
    long id = WireFormat.id(request.getId());
    return groups
        .get(request.getGroup())
        .thenApply(group ->
            GroupAccess.permitted(
                caller,
                caller.isAllowedForAll(Action.FETCH, group.patterns())
                    ? Action.FETCH
                    : Action.CONSUME,
                group))
        .thenCompose(group -> groups.deadLetter(group, subject, id))
        .thenApply(found -> found.orElseThrow(() -> notFound(request)));
  }

  private CompletableFuture<ResendDeadLetterResponse> resend(
      Caller caller, DeadLetterRequest request) {
    return remove(caller, Step.Kind.RESEND, request)
        .thenApply(
            resent -> ResendDeadLetterResponse.newBuilder().setId(resent.resentId()).build());
  }

  private CompletableFuture<DropDeadLetterResponse> drop(Caller caller, DeadLetterRequest request) {
    return remove(caller, Step.Kind.DROP, request)
        .thenApply(done -> DropDeadLetterResponse.getDefaultInstance());
  }

  private CompletableFuture<StepResult> remove(
      Caller caller, Step.Kind kind, DeadLetterRequest request) {
    return administered(caller, request.getGroup())
        .thenCompose(
            group -> groups.apply(group, step(kind, group, request.getSubject(), request.getId())))
        .thenCompose(result ->
            result.isApplied() ? completedFuture(result) : failedFuture(notFound(request)));
  }

  private static BrokerException notFound(DeadLetterRequest request) {
    return new BrokerException(
        Reason.DEAD_LETTER_NOT_FOUND,
        ("group \"%s\" has no dead letter for message %s of \"%s\"; the message was never"
                + " dead-lettered, or was already resent or dropped")
            .formatted(request.getGroup(), request.getId(), request.getSubject()));
  }
}

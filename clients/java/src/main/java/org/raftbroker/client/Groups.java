package org.raftbroker.client;

import static org.raftbroker.client.RetryPolicy.ALWAYS;
import static org.raftbroker.client.RetryPolicy.IF_NOT_APPLIED;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.CreateGroupRequest;
import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.proto.admin.DeadLetterRequest;
import org.raftbroker.proto.admin.DeleteGroupRequest;
import org.raftbroker.proto.admin.DescribeGroupRequest;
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
import org.raftbroker.proto.admin.Position;
import org.raftbroker.proto.admin.ResendDeadLetterResponse;
import org.raftbroker.proto.admin.Retry;
import org.raftbroker.proto.admin.SeekGroupRequest;
import org.raftbroker.proto.admin.UpdateGroupRequest;
import org.raftbroker.proto.admin.WorkerDescription;

/**
 * Administers groups and their dead letters. One that does not exist gives {@code GROUP_NOT_FOUND}
 * or {@code DEAD_LETTER_NOT_FOUND}. Thread-safe.
 */
public final class Groups {
  private final BrokerClient client;

  Groups(BrokerClient client) {
    this.client = client;
  }

  /** Creates a group that starts with the earliest messages of its subjects. */
  public CompletableFuture<GroupDescription> create(String group, GroupSettings settings) {
    return create(group, settings, GroupStart.newBuilder().setEarliest(true).build());
  }

  /**
   * Creates a group, or keeps an existing one as it is. Fails with {@code GROUP_EXISTS} if that has
   * other subjects, another order or another fairness depth.
   */
  public CompletableFuture<GroupDescription> create(
      String group, GroupSettings settings, GroupStart start) {
    var request =
        CreateGroupRequest.newBuilder()
            .setName(group)
            .setSettings(settings)
            .setStart(start)
            .build();
    return client.call(AdminGrpc.getCreateGroupMethod(), request, ALWAYS);
  }

  /** Changes the settings that are set. */
  public CompletableFuture<GroupDescription> update(String group, GroupSettings settings) {
    var request = UpdateGroupRequest.newBuilder().setName(group).setSettings(settings).build();
    return client.call(AdminGrpc.getUpdateGroupMethod(), request, ALWAYS);
  }

  /** Stops deliveries. Workers can still settle what they hold. */
  public CompletableFuture<GroupDescription> pause(String group) {
    return update(group, GroupSettings.newBuilder().setPaused(true).build());
  }

  /** Ends a pause. */
  public CompletableFuture<GroupDescription> resume(String group) {
    return update(group, GroupSettings.newBuilder().setPaused(false).build());
  }

  /** Describes a group, with its backlog. */
  public CompletableFuture<GroupDescription> describe(String group) {
    var request = DescribeGroupRequest.newBuilder().setName(group).build();
    return client.call(AdminGrpc.getDescribeGroupMethod(), request, ALWAYS);
  }

  /** Returns the groups, sorted by name. Waits for a page at a time. */
  public Stream<GroupDescription> list() {
    return new Pages<>(
            client,
            AdminGrpc.getListGroupsMethod(),
            token -> ListGroupsRequest.newBuilder().setPageToken(token).build(),
            ListGroupsResponse::getNextPageToken)
        .stream().flatMap(page -> page.getGroupsList().stream());
  }

  /** Moves all subjects of a group. Workers lose their leases. */
  public CompletableFuture<GroupDescription> seek(String group, GroupStart start) {
    return seek(SeekGroupRequest.newBuilder().setName(group).setStart(start));
  }

  /** Moves one subject of a group, so that {@code id} is delivered next. */
  public CompletableFuture<GroupDescription> seek(String group, String subject, long id) {
    var request = SeekGroupRequest.newBuilder().setName(group);
    request.getMessageBuilder().setSubject(subject).setId(id);
    return seek(request);
  }

  private CompletableFuture<GroupDescription> seek(SeekGroupRequest.Builder request) {
    // A second seek would deliver messages again that were settled in between.
    return client.call(AdminGrpc.getSeekGroupMethod(), request.build(), IF_NOT_APPLIED);
  }

  /** Deletes a group with its dead letters, and ends its workers. Subjects keep their messages. */
  public CompletableFuture<Void> delete(String group) {
    var request = DeleteGroupRequest.newBuilder().setName(group).build();
    return UnaryCall.map(
        client.call(AdminGrpc.getDeleteGroupMethod(), request, IF_NOT_APPLIED), deleted -> null);
  }

  /** Returns the workers, sorted by name, with the messages that they hold. */
  public CompletableFuture<List<WorkerDescription>> workers(String group) {
    var request = ListWorkersRequest.newBuilder().setGroup(group).build();
    return UnaryCall.map(
        client.call(AdminGrpc.getListWorkersMethod(), request, ALWAYS),
        ListWorkersResponse::getWorkersList);
  }

  /**
   * Returns the messages that will be tried again, by subject and id. Waits for a page at a time.
   */
  public Stream<Retry> retries(String group) {
    return new Pages<>(
            client,
            AdminGrpc.getListRetriesMethod(),
            token -> ListRetriesRequest.newBuilder().setGroup(group).setPageToken(token).build(),
            ListRetriesResponse::getNextPageToken)
        .stream().flatMap(page -> page.getRetriesList().stream());
  }

  /** Returns how far each group has come in a subject, sorted by group. */
  public CompletableFuture<List<Position>> positions(String subject) {
    var request = ListPositionsRequest.newBuilder().setSubject(subject).build();
    return UnaryCall.map(
        client.call(AdminGrpc.getListPositionsMethod(), request, ALWAYS),
        ListPositionsResponse::getPositionsList);
  }

  /** Returns the dead letters without bodies, by subject and id. Waits for a page at a time. */
  public Stream<DeadLetter> deadLetters(String group) {
    return new Pages<>(
            client,
            AdminGrpc.getListDeadLettersMethod(),
            token ->
                ListDeadLettersRequest.newBuilder().setGroup(group).setPageToken(token).build(),
            ListDeadLettersResponse::getNextPageToken)
        .stream().flatMap(page -> page.getDeadLettersList().stream());
  }

  /** Returns a dead letter with its body and headers. */
  public CompletableFuture<DeadLetter> readDeadLetter(String group, String subject, long id) {
    return client.call(AdminGrpc.getReadDeadLetterMethod(), letter(group, subject, id), ALWAYS);
  }

  /** Delivers a dead letter to its group again, and removes it. Returns the id that it gets. */
  public CompletableFuture<Long> resendDeadLetter(String group, String subject, long id) {
    var request = letter(group, subject, id);
    return UnaryCall.map(
        client.call(AdminGrpc.getResendDeadLetterMethod(), request, IF_NOT_APPLIED),
        ResendDeadLetterResponse::getId);
  }

  /** Removes a dead letter. */
  public CompletableFuture<Void> dropDeadLetter(String group, String subject, long id) {
    var request = letter(group, subject, id);
    return UnaryCall.map(
        client.call(AdminGrpc.getDropDeadLetterMethod(), request, IF_NOT_APPLIED), dropped -> null);
  }

  private static DeadLetterRequest letter(String group, String subject, long id) {
    return DeadLetterRequest.newBuilder().setGroup(group).setSubject(subject).setId(id).build();
  }
}

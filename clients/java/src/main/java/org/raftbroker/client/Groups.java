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
 * The admin API for consumer groups and their dead letters. Calls fail with {@code GROUP_NOT_FOUND}
 * or {@code DEAD_LETTER_NOT_FOUND} if the group or dead letter does not exist. Thread-safe.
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
   * Creates a group, or leaves an existing group unchanged. Fails with {@code GROUP_EXISTS} if the
   * existing group differs in its subjects, ordering or fairness depth.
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

  /** Updates a group's settings. Unset fields are left unchanged. */
  public CompletableFuture<GroupDescription> update(String group, GroupSettings settings) {
    var request = UpdateGroupRequest.newBuilder().setName(group).setSettings(settings).build();
    return client.call(AdminGrpc.getUpdateGroupMethod(), request, ALWAYS);
  }

  /** Pauses delivery. Workers can still settle the messages that they hold. */
  public CompletableFuture<GroupDescription> pause(String group) {
    return update(group, GroupSettings.newBuilder().setPaused(true).build());
  }

  /** Resumes delivery for a paused group. */
  public CompletableFuture<GroupDescription> resume(String group) {
    return update(group, GroupSettings.newBuilder().setPaused(false).build());
  }

  /** Describes a group, including its backlog. */
  public CompletableFuture<GroupDescription> describe(String group) {
    var request = DescribeGroupRequest.newBuilder().setName(group).build();
    return client.call(AdminGrpc.getDescribeGroupMethod(), request, ALWAYS);
  }

  /** Returns the groups, sorted by name. The stream blocks while it fetches each page. */
  public Stream<GroupDescription> list() {
    return new Pages<>(
            client,
            AdminGrpc.getListGroupsMethod(),
            token -> ListGroupsRequest.newBuilder().setPageToken(token).build(),
            ListGroupsResponse::getNextPageToken)
        .stream().flatMap(page -> page.getGroupsList().stream());
  }

  /** Moves the group's cursor in all of its subjects. Workers lose their leases. */
  public CompletableFuture<GroupDescription> seek(String group, GroupStart start) {
    return seek(SeekGroupRequest.newBuilder().setName(group).setStart(start));
  }

  /** Moves the group's cursor in one subject, so that {@code id} is delivered next. */
  public CompletableFuture<GroupDescription> seek(String group, String subject, long id) {
    var request = SeekGroupRequest.newBuilder().setName(group);
    request.getMessageBuilder().setSubject(subject).setId(id);
    return seek(request);
  }

  private CompletableFuture<GroupDescription> seek(SeekGroupRequest.Builder request) {
    // Retry only if the seek was not applied, because a repeated seek would redeliver messages that
    // were settled in the meantime.
    return client.call(AdminGrpc.getSeekGroupMethod(), request.build(), IF_NOT_APPLIED);
  }

  /**
   * Deletes a group and its dead letters, and terminates its workers. The messages in its subjects
   * are not deleted.
   */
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
   * Returns the messages awaiting a retry, sorted by subject and ID. The stream blocks while it
   * fetches each page.
   */
  public Stream<Retry> retries(String group) {
    return new Pages<>(
            client,
            AdminGrpc.getListRetriesMethod(),
            token -> ListRetriesRequest.newBuilder().setGroup(group).setPageToken(token).build(),
            ListRetriesResponse::getNextPageToken)
        .stream().flatMap(page -> page.getRetriesList().stream());
  }

  /** Returns each group's position in a subject, sorted by group name. */
  public CompletableFuture<List<Position>> positions(String subject) {
    var request = ListPositionsRequest.newBuilder().setSubject(subject).build();
    return UnaryCall.map(
        client.call(AdminGrpc.getListPositionsMethod(), request, ALWAYS),
        ListPositionsResponse::getPositionsList);
  }

  /**
   * Returns the dead letters without their bodies, sorted by subject and ID. The stream blocks
   * while it fetches each page.
   */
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

  /**
   * Redelivers a dead letter to its group and removes the dead letter. Returns the ID assigned to
   * the resent message.
   */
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

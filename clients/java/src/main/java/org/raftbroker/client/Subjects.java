package org.raftbroker.client;

import static org.raftbroker.client.RetryPolicy.ALWAYS;
import static org.raftbroker.client.RetryPolicy.IF_NOT_APPLIED;

import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.raftbroker.proto.admin.AdminGrpc;
import org.raftbroker.proto.admin.CreateSubjectRequest;
import org.raftbroker.proto.admin.DeleteSubjectRequest;
import org.raftbroker.proto.admin.DeleteSubjectResponse;
import org.raftbroker.proto.admin.DescribeSubjectRequest;
import org.raftbroker.proto.admin.ListSubjectsRequest;
import org.raftbroker.proto.admin.ListSubjectsResponse;
import org.raftbroker.proto.admin.PurgeSubjectRequest;
import org.raftbroker.proto.admin.PurgeSubjectResponse;
import org.raftbroker.proto.admin.SubjectDescription;
import org.raftbroker.proto.admin.SubjectSettings;
import org.raftbroker.proto.admin.UpdateSubjectRequest;

/**
 * The admin API for subjects. Calls fail with {@code SUBJECT_NOT_FOUND} if the subject does not
 * exist. Thread-safe.
 */
public final class Subjects {
  private final BrokerClient client;

  Subjects(BrokerClient client) {
    this.client = client;
  }

  /**
   * Creates a subject explicitly, ahead of its first publish. Fails with {@code SUBJECT_EXISTS} if
   * the subject already exists.
   */
  public CompletableFuture<SubjectDescription> create(String subject, SubjectSettings settings) {
    var request =
        CreateSubjectRequest.newBuilder().setSubject(subject).setSettings(settings).build();
    return client.call(AdminGrpc.getCreateSubjectMethod(), request, IF_NOT_APPLIED);
  }

  /**
   * Updates a subject's settings. Unset fields are left unchanged, and a value of 0 removes a
   * limit.
   */
  public CompletableFuture<SubjectDescription> update(String subject, SubjectSettings settings) {
    var request =
        UpdateSubjectRequest.newBuilder().setSubject(subject).setSettings(settings).build();
    return client.call(AdminGrpc.getUpdateSubjectMethod(), request, ALWAYS);
  }

  /** Describes a subject. The result reflects all writes acknowledged before the call. */
  public CompletableFuture<SubjectDescription> describe(String subject) {
    var request = DescribeSubjectRequest.newBuilder().setSubject(subject).build();
    return client.call(AdminGrpc.getDescribeSubjectMethod(), request, ALWAYS);
  }

  /**
   * Returns the subjects that begin with a prefix, sorted by name. The stream blocks while it
   * fetches each page.
   */
  public Stream<SubjectDescription> list(String prefix) {
    return new Pages<>(
            client,
            AdminGrpc.getListSubjectsMethod(),
            token -> ListSubjectsRequest.newBuilder().setPrefix(prefix).setPageToken(token).build(),
            ListSubjectsResponse::getNextPageToken)
        .stream().flatMap(page -> page.getSubjectsList().stream());
  }

  /**
   * Removes the messages up to {@code upToId}, or all messages if it is 0. Returns the lowest ID
   * that may still exist.
   */
  public CompletableFuture<Long> purge(String subject, long upToId) {
    var request = PurgeSubjectRequest.newBuilder().setSubject(subject).setUpToId(upToId).build();
    // A full purge is not idempotent: repeating it would remove messages published in the meantime.
    RetryPolicy retryPolicy = upToId == 0 ? IF_NOT_APPLIED : ALWAYS;
    return UnaryCall.map(
        client.call(AdminGrpc.getPurgeSubjectMethod(), request, retryPolicy),
        PurgeSubjectResponse::getFirstId);
  }

  /**
   * Deletes a subject, including its messages and settings. Returns the ID that the next published
   * message will get.
   */
  public CompletableFuture<Long> delete(String subject) {
    var request = DeleteSubjectRequest.newBuilder().setSubject(subject).build();
    return UnaryCall.map(
        client.call(AdminGrpc.getDeleteSubjectMethod(), request, IF_NOT_APPLIED),
        DeleteSubjectResponse::getNextId);
  }
}

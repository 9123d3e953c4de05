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

/** Administers subjects. One that does not exist gives {@code SUBJECT_NOT_FOUND}. Thread-safe. */
public final class Subjects {
  private final BrokerClient client;

  Subjects(BrokerClient client) {
    this.client = client;
  }

  /** Creates a subject before its first publish would, or fails with {@code SUBJECT_EXISTS}. */
  public CompletableFuture<SubjectDescription> create(String subject, SubjectSettings settings) {
    var request =
        CreateSubjectRequest.newBuilder().setSubject(subject).setSettings(settings).build();
    return client.call(AdminGrpc.getCreateSubjectMethod(), request, IF_NOT_APPLIED);
  }

  /** Changes the settings that are set. 0 removes a limit. */
  public CompletableFuture<SubjectDescription> update(String subject, SubjectSettings settings) {
    var request =
        UpdateSubjectRequest.newBuilder().setSubject(subject).setSettings(settings).build();
    return client.call(AdminGrpc.getUpdateSubjectMethod(), request, ALWAYS);
  }

  /** Describes a subject, including everything acknowledged before the call. */
  public CompletableFuture<SubjectDescription> describe(String subject) {
    var request = DescribeSubjectRequest.newBuilder().setSubject(subject).build();
    return client.call(AdminGrpc.getDescribeSubjectMethod(), request, ALWAYS);
  }

  /** Returns the subjects that begin with a prefix, sorted by name. Waits for a page at a time. */
  public Stream<SubjectDescription> list(String prefix) {
    return new Pages<>(
            client,
            AdminGrpc.getListSubjectsMethod(),
            token -> ListSubjectsRequest.newBuilder().setPrefix(prefix).setPageToken(token).build(),
            ListSubjectsResponse::getNextPageToken)
        .stream().flatMap(page -> page.getSubjectsList().stream());
  }

  /** Removes the messages up to an id, or all with 0. Returns the lowest id that may be left. */
  public CompletableFuture<Long> purge(String subject, long upToId) {
    var request = PurgeSubjectRequest.newBuilder().setSubject(subject).setUpToId(upToId).build();
    // A second purge of all messages would remove those published in between.
    RetryPolicy retryPolicy = upToId == 0 ? IF_NOT_APPLIED : ALWAYS;
    return UnaryCall.map(
        client.call(AdminGrpc.getPurgeSubjectMethod(), request, retryPolicy),
        PurgeSubjectResponse::getFirstId);
  }

  /** Deletes a subject with its messages and settings. Returns the id that a new message gets. */
  public CompletableFuture<Long> delete(String subject) {
    var request = DeleteSubjectRequest.newBuilder().setSubject(subject).build();
    return UnaryCall.map(
        client.call(AdminGrpc.getDeleteSubjectMethod(), request, IF_NOT_APPLIED),
        DeleteSubjectResponse::getNextId);
  }
}

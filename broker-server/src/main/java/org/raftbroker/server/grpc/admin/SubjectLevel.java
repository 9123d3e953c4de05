package org.raftbroker.server.grpc.admin;

import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.raftbroker.proto.admin.ListSubjectsRequest;
import org.raftbroker.proto.admin.ListSubjectsResponse;
import org.raftbroker.proto.admin.SubjectDescription;

/**
 * Builds one page of one level of the subject tree. It reads the flat list of subjects visible to
 * the caller, so it reveals no other names. It skips the remainder of each branch, so the cost does
 * not depend on branch size. Not thread-safe; reads must be sequential.
 */
final class SubjectLevel {
  /**
   * Maximum number of reads per page. Each large branch needs its own read, and this limit is
   * enough to fill a console page.
   */
  private static final int MAX_READS = 50;

  /** A sentinel that sorts after any character that a subject name may contain. */
  private static final String AFTER_ALL = Character.toString(Character.MAX_CODE_POINT);

  private final Function<ListSubjectsRequest, CompletableFuture<ListSubjectsResponse>> flatList;
  private final ListSubjectsRequest request;
  private final ListSubjectsResponse.Builder page = ListSubjectsResponse.newBuilder();
  private int room;
  private int reads;

  SubjectLevel(
      Function<ListSubjectsRequest, CompletableFuture<ListSubjectsResponse>> flatList,
      ListSubjectsRequest request) {
    this.flatList = flatList;
    this.request = request;
    this.room = SubjectAdmin.pageSize(request.getPageSize());
  }

  CompletableFuture<ListSubjectsResponse> read() {
    return readFrom(request.getPageToken());
  }

  private CompletableFuture<ListSubjectsResponse> readFrom(String token) {
    return flatList
        .apply(request.toBuilder().setPageSize(room).setPageToken(token).build())
        .thenCompose(found -> {
          String next = add(found);
          return next.isEmpty() || room == 0 || ++reads == MAX_READS
              ? CompletableFuture.completedFuture(page.setNextPageToken(next).build())
              : readFrom(next);
        });
  }

  /** Adds a page of the flat subject list, and returns the page token for the next read. */
  private String add(ListSubjectsResponse found) {
    String branch = "";
    for (SubjectDescription subject : found.getSubjectsList()) {
      String name = subject.getSubject();
      int dot = name.indexOf('.', request.getPrefix().length());
      if (dot < 0) {
        page.addSubjects(subject);
        room--;
      } else if (branch.isEmpty() || !name.startsWith(branch)) {
        branch = name.substring(0, dot + 1);
        page.addBranches(branch);
        room--;
      }
    }
    String next = found.getNextPageToken();
    boolean endsInBranch = !branch.isEmpty() && SubjectAdmin.nameIn(next).startsWith(branch);
    return endsInBranch ? SubjectAdmin.token(branch + AFTER_ALL) : next;
  }
}

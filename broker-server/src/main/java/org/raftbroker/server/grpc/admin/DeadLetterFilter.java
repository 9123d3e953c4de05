package org.raftbroker.server.grpc.admin;

import java.util.Locale;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.proto.admin.DeadLetter;
import org.raftbroker.proto.admin.ListDeadLettersRequest;
import org.raftbroker.proto.admin.SubjectId;

/**
 * The filter for listing dead letters. Dead letters are sorted by subject, so only those with the
 * pattern's prefix need to be read.
 *
 * @param reason the failure reason to search for, in lower case
 */
record DeadLetterFilter(SubjectPattern subjects, String reason) {
  static DeadLetterFilter of(ListDeadLettersRequest request) {
    return new DeadLetterFilter(
        request.getSubjects().isEmpty()
            ? SubjectPattern.ALL
            : SubjectPattern.of(request.getSubjects()),
        request.getReasonContains().toLowerCase(Locale.ROOT));
  }

  boolean matchesAll() {
    return subjects.covers(SubjectPattern.ALL) && reason.isEmpty();
  }

  boolean matches(DeadLetter letter) {
    return subjects.matches(Subject.accepted(letter.getSubject()))
        && letter.getReason().toLowerCase(Locale.ROOT).contains(reason);
  }

  /** Returns a position that sorts before every matching dead letter. */
  SubjectId start() {
    return SubjectId.newBuilder().setSubject(subjects.prefix()).build();
  }

  /**
   * Returns whether any later dead letter can match. The given dead letter must sort after {@link
   * #start}.
   */
  boolean mayMatchAfter(DeadLetter letter) {
    return letter.getSubject().startsWith(subjects.prefix());
  }
}

package org.raftbroker.server.grpc.admin;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.raft.Shard;
import org.raftbroker.storage.KnownSubject;

/** The subjects that one caller may list and describe. */
record VisibleSubjects(List<SubjectPattern> patterns) {
  /**
   * Minimum number of subjects per read, so that hidden subjects are skipped in bulk even if the
   * page size is small.
   */
  private static final int MIN_READ = 100;

  boolean contains(Subject subject) {
    return patterns.stream().anyMatch(pattern -> pattern.matches(subject));
  }

  /**
   * Returns non-overlapping prefixes that together cover all visible subjects starting with {@code
   * wanted}.
   */
  List<String> prefixesWithin(String wanted) {
    return SubjectPattern.separate(
        patterns.stream()
            .map(SubjectPattern::prefix)
            .map(own -> wanted.startsWith(own) ? wanted : own)
            .filter(prefix -> prefix.startsWith(wanted)));
  }

  /**
   * Returns at least {@code limit} visible subjects, or all remaining visible subjects. A page
   * never ends with a hidden subject, because the next page token would reveal its name.
   */
  CompletableFuture<List<KnownSubject>> read(Shard shard, String prefix, String after, int limit) {
    int count = Math.max(limit, MIN_READ);
    return shard
        .reads()
        .subjects(prefix, after, count)
        .thenCompose(all -> {
          List<KnownSubject> found =
              all.stream().filter(known -> contains(known.subject())).toList();
          return all.size() < count || found.size() >= limit
              ? CompletableFuture.completedFuture(found)
              : read(shard, prefix, all.get(count - 1).subject().name(), limit - found.size())
                  .thenApply(more -> Stream.concat(found.stream(), more.stream()).toList());
        });
  }
}

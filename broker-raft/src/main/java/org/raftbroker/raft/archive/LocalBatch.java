package org.raftbroker.raft.archive;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.Archive;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.MessageReader;
import org.raftbroker.storage.RangeSize;
import org.raftbroker.storage.SubjectState;

/**
 * A batch of local copies of archived messages, to be compared with the archive. It holds one ID
 * range for each of several subjects, so that the archive reads can run concurrently.
 */
final class LocalBatch {
  private static final int MAX_SUBJECTS = 64;
  private static final int MAX_BYTES = 2 << 20;

  private final MessageReader reader;
  private final List<Run> runs = new ArrayList<>();
  private int bytes;

  /** All local messages in an ID range. IDs without a message are reserved or have expired. */
  record Run(Subject subject, long fromId, long toId, List<StoredMessage> messages) {}

  LocalBatch(MessageReader reader) {
    this.reader = reader;
  }

  boolean isFull() {
    return runs.size() >= MAX_SUBJECTS || bytes >= MAX_BYTES;
  }

  List<Run> runs() {
    return runs;
  }

  long bytes() {
    return bytes;
  }

  /**
   * Adds messages from a non-empty ID range until the batch is full.
   *
   * @return the last ID that was added; less than {@code toId} only if the batch is full
   */
  long add(Subject subject, long fromId, long toId) {
    List<StoredMessage> messages =
        reader.stored(subject, fromId, toId, Math.max(1, MAX_BYTES - bytes));
    bytes += size(messages);
    long lastId = bytes < MAX_BYTES || messages.isEmpty() ? toId : messages.getLast().id();
    runs.add(new Run(subject, fromId, lastId, messages));
    return lastId;
  }

  /**
   * Returns the unexpired messages that are missing from the archive or differ in content. Blocks.
   */
  List<StoredMessage> missingFrom(Archive archive, long nowMillis) {
    List<CompletableFuture<List<StoredMessage>>> comparisons =
        runs.stream()
            .flatMap(run -> unexpiredBetweenGaps(run, nowMillis).stream())
            .map(messages -> compare(archive, messages))
            .toList();
    return comparisons.stream()
        .flatMap(missing -> ArchiveException.join(missing).stream())
        .toList();
  }

  /**
   * Returns the unexpired messages in an ID range, grouped by consecutive IDs. Gaps are excluded
   * because the archive may hold any number of unrelated messages within a gap.
   */
  private Collection<List<StoredMessage>> unexpiredBetweenGaps(Run run, long nowMillis) {
    Optional<SubjectState> state = Optional.ofNullable(reader.subject(run.subject));
    return run.messages.stream()
        .filter(message -> !message.isExpiredAt(nowMillis))
        .collect(
            Collectors.groupingBy(
                message -> state.flatMap(known -> known.nextGap(message.id())),
                LinkedHashMap::new,
                Collectors.toList()))
        .values();
  }

  private static CompletableFuture<List<StoredMessage>> compare(
      Archive archive, List<StoredMessage> local) {
    StoredMessage first = local.get(0);
    // Allow for more than the local size, because the archive may still hold messages that have
    // expired locally.
    int maxBytes = size(local) + MAX_BYTES;
    long lastId = local.getLast().id();
    boolean hasEveryId = lastId - first.id() + 1 == local.size();
    return archive
        .readIntact(
            first.subject(),
            first.id(),
            lastId,
            maxBytes,
            hasEveryId ? RangeSize.within(size(local), local.size()) : RangeSize.UNKNOWN)
        .thenCompose(read -> {
          Map<Long, byte[]> frames = new HashMap<>();
          read.messages().forEach(message -> frames.put(message.id(), message.frame()));
          List<StoredMessage> covered =
              local.stream().takeWhile(message -> message.id() <= read.completeTo()).toList();
          List<StoredMessage> missing =
              covered.stream()
                  .filter(message -> !Arrays.equals(message.frame(), frames.get(message.id())))
                  .toList();
          return covered.size() == local.size()
              ? CompletableFuture.completedFuture(missing)
              : compare(archive, local.subList(covered.size(), local.size()))
                  .thenApply(rest -> Stream.concat(missing.stream(), rest.stream()).toList());
        });
  }

  static int size(List<StoredMessage> messages) {
    return messages.stream().mapToInt(message -> message.frame().length).sum();
  }
}

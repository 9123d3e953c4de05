package org.raftbroker.engine.subscription.pattern;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.proto.peer.MatchResponse;
import org.raftbroker.proto.peer.ShardPosition;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.MessageRange;

/** Reads one page of messages that match a pattern, in journal order. */
record JournalRead(ReplicatedShard shard, JournalPage page) {
  /** Two batches of a stream. A transport rarely accepts more, and the rest would be read again. */
  static final int MAX_RANGES = 200;

  /** Returns the size of the page's messages without reading them. */
  long bytes() {
    return page.ranges().stream().mapToLong(JournalPage.Range::bytes).sum();
  }

  boolean needsArchive() {
    return !page.ranges().stream()
        .allMatch(range -> shard.reads().isStoredLocally(range.subject(), range.fromId()));
  }

  /**
   * Reads the messages listed in the page, up to {@link PatternReader#MAX_BYTES}. Archived messages
   * are read concurrently.
   */
  CompletableFuture<MatchResponse> messages() {
    List<CompletableFuture<MessageRange>> reads = new ArrayList<>();
    var prefetched = shard.reader().prefetch(firstRanges());
    int left = PatternReader.MAX_BYTES;
    for (int i = 0; i < page.ranges().size() && left > 0; i++) {
      JournalPage.Range range = page.ranges().get(i);
      List<StoredMessage> messages = prefetched.get(range);
      CompletableFuture<MessageRange> read =
          messages == null
              ? bySubject(range, left)
              : CompletableFuture.completedFuture(new MessageRange(messages, range.toId()));
      reads.add(read);
      left -= messages == null ? Math.max(range.bytes(), bytesSoFar(read)) : range.bytes();
    }
    return CompletableFuture.allOf(reads.toArray(CompletableFuture[]::new))
        .thenApply(done -> response(reads));
  }

  /** Returns the ranges that fit into one response completely. */
  private List<JournalPage.Range> firstRanges() {
    long[] bytes = {0};
    return page.ranges().stream()
        .takeWhile(range -> (bytes[0] += range.bytes()) <= PatternReader.MAX_BYTES)
        .toList();
  }

  private CompletableFuture<MessageRange> bySubject(JournalPage.Range range, int maxBytes) {
    // Skip ranges whose messages were removed. Reading such a range would return the subject's
    // next message, which may be far larger.
    return range.toId() < shard.reader().firstId(range.subject())
        ? CompletableFuture.completedFuture(new MessageRange(List.of(), range.toId()))
        : shard.local().readNow(range.subject(), range.fromId(), Math.min(range.bytes(), maxBytes));
  }

  private static int bytesSoFar(CompletableFuture<MessageRange> read) {
    return read.isDone() && !read.isCompletedExceptionally()
        ? read.join().messages().stream().mapToInt(message -> message.frame().length).sum()
        : 0;
  }

  private MatchResponse response(List<CompletableFuture<MessageRange>> reads) {
    MatchResponse.Builder response = MatchResponse.newBuilder();
    for (int i = 0; i < reads.size(); i++) {
      JournalPage.Range range = page.ranges().get(i);
      MessageRange read = reads.get(i).join();
      for (StoredMessage message : read.messages()) {
        if (message.id() <= range.toId()) {
          response.addMessages(PatternReader.matched(message, after(range, message.id())));
        }
      }
      if (read.knownHead() < range.toId()) {
        return response
            .setNext(after(range, Math.max(read.knownHead(), range.fromId() - 1)))
            .build();
      }
    }
    return response
        .setNext(
            PatternReader.toProto(
                reads.size() < page.ranges().size()
                    ? page.ranges().get(reads.size()).position()
                    : page.next()))
        .build();
  }

  private static ShardPosition after(JournalPage.Range range, long id) {
    return PatternReader.toProto(range.position().plus(id - range.fromId() + 1));
  }
}

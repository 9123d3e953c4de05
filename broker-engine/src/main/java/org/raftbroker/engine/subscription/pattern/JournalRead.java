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
import org.raftbroker.storage.SubjectState;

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
    MatchResponse.Builder response = MatchResponse.newBuilder();
    int left = PatternReader.MAX_BYTES;
    for (int i = 0; i < page.ranges().size() && left > 0; i++) {
      JournalPage.Range range = page.ranges().get(i);
      List<StoredMessage> messages = prefetched.get(range);
      CompletableFuture<MessageRange> read =
          messages == null
              ? bySubject(range, left)
              : CompletableFuture.completedFuture(new MessageRange(messages, range.toId()));
      reads.add(read);
      left -= messages == null && read.isDone() ? bytesSoFar(read) : range.bytes();
      if (messages == null && !includesEnd(read, range)) {
        response.setReplacedByMillis(
            Math.max(response.getReplacedByMillis(), replacedByMillis(range)));
      }
    }
    return CompletableFuture.allOf(reads.toArray(CompletableFuture[]::new))
        .thenApply(done -> complete(response, reads));
  }

  private static boolean includesEnd(
      CompletableFuture<MessageRange> read, JournalPage.Range range) {
    return messagesSoFar(read).stream().anyMatch(message -> message.id() == range.toId());
  }

  /** Returns when a subject last changed, if it has newer messages instead of a range; else 0. */
  private long replacedByMillis(JournalPage.Range range) {
    SubjectState state = shard.reader().subject(range.subject());
    return state != null
            && range.toId() < state.firstId()
            && state.firstId() <= state.head().messageId()
        ? state.head().millis()
        : 0;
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
    return messagesSoFar(read).stream().mapToInt(message -> message.frame().length).sum();
  }

  private static List<StoredMessage> messagesSoFar(CompletableFuture<MessageRange> read) {
    return read.isDone() && !read.isCompletedExceptionally() ? read.join().messages() : List.of();
  }

  private MatchResponse complete(
      MatchResponse.Builder response, List<CompletableFuture<MessageRange>> reads) {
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

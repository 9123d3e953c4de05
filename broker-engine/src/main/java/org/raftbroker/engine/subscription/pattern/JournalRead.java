package org.raftbroker.engine.subscription.pattern;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.proto.peer.MatchAnswer;
import org.raftbroker.proto.peer.ShardPosition;
import org.raftbroker.raft.ReplicatedShard;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.MessageRun;

/** One read of a pattern in the order of the journal. */
record JournalRead(ReplicatedShard shard, JournalPage page) {
  static final int MAX_RUNS = 256;

  /**
   * Reads the messages that the page names, up to {@link Matches#MAX_BYTES}; those in the archive
   * at the same time.
   */
  CompletableFuture<MatchAnswer> messages() {
    List<CompletableFuture<MessageRun>> reads = new ArrayList<>();
    int left = Matches.MAX_BYTES;
    for (int i = 0; i < Math.min(MAX_RUNS, page.runs().size()) && left > 0; i++) {
      JournalPage.Run run = page.runs().get(i);
      // A read of removed ids returns the next message instead, which may be far larger than the
      // run.
      CompletableFuture<MessageRun> read =
          run.toId() < shard.reader().firstId(run.subject())
              ? CompletableFuture.completedFuture(new MessageRun(List.of(), run.toId()))
              : shard.readHere(run.subject(), run.fromId(), Math.min(run.bytes(), left));
      reads.add(read);
      left -= Math.max(run.bytes(), bytesSoFar(read));
    }
    return CompletableFuture.allOf(reads.toArray(CompletableFuture[]::new))
        .thenApply(done -> answer(reads));
  }

  private static int bytesSoFar(CompletableFuture<MessageRun> read) {
    return read.isDone() && !read.isCompletedExceptionally()
        ? read.join().messages().stream().mapToInt(message -> message.frame().length).sum()
        : 0;
  }

  private MatchAnswer answer(List<CompletableFuture<MessageRun>> reads) {
    MatchAnswer.Builder answer = MatchAnswer.newBuilder();
    for (int i = 0; i < reads.size(); i++) {
      JournalPage.Run run = page.runs().get(i);
      MessageRun read = reads.get(i).join();
      for (StoredMessage message : read.messages()) {
        if (message.id() <= run.toId()) {
          answer.addMessages(Matches.matched(message, after(run, message.id())));
        }
      }
      if (read.knownHead() < run.toId()) {
        return answer.setNext(after(run, Math.max(read.knownHead(), run.fromId() - 1))).build();
      }
    }
    return answer
        .setNext(
            Matches.toProto(
                reads.size() < page.runs().size()
                    ? page.runs().get(reads.size()).position()
                    : page.next()))
        .build();
  }

  private static ShardPosition after(JournalPage.Run run, long id) {
    return Matches.toProto(run.position().plus(id - run.fromId() + 1));
  }
}

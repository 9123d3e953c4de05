package org.raftbroker.raft.read;

import static java.util.concurrent.CompletableFuture.failedFuture;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;

/**
 * Reads a subject's last message in two steps: its ID after a read barrier, and then the message.
 * If a newer message displaces it in between, the read starts again.
 */
record LastMessage(ShardQueries shard, Subject subject) {
  /** An attempt loses the race only if a whole log entry is applied between its two steps. */
  private static final int MAX_ATTEMPTS = 100;

  CompletableFuture<StoredMessage> read() {
    return lastId().thenCompose(id -> read(id, 1));
  }

  private CompletableFuture<Long> lastId() {
    return shard
        .describe(subject)
        .thenApply(known -> known == null ? 0 : known.state().head().messageId());
  }

  private CompletableFuture<StoredMessage> read(long id, int attempt) {
    if (id == 0) {
      return failedFuture(
          new BrokerException(
              Reason.ID_NOT_PUBLISHED, "\"" + subject + "\" has no messages", lastIdMetadata(0)));
    }
    if (attempt > MAX_ATTEMPTS) {
      return failedFuture(
          new BrokerException(
              Reason.CONFLICT,
              "the last message of \"%s\" was replaced %s times while it was being read; retry"
                  .formatted(subject, MAX_ATTEMPTS)));
    }
    return shard
        .fetch(subject, id)
        .exceptionallyCompose(failure ->
            isGone(failure)
                ? lastId()
                    .thenCompose(
                        now -> now == id ? failedFuture(gone(failure, id)) : read(now, attempt + 1))
                : failedFuture(failure));
  }

  private static BrokerException gone(Throwable failure, long id) {
    BrokerException cause = BrokerException.of(failure, Reason.MESSAGE_REMOVED);
    return new BrokerException(
        cause.reason(), String.valueOf(cause.getMessage()), lastIdMetadata(id));
  }

  private static Map<String, String> lastIdMetadata(long id) {
    return Map.of("lastId", Long.toString(id));
  }

  private static boolean isGone(Throwable failure) {
    Reason reason = BrokerException.reasonOf(failure);
    return reason == Reason.MESSAGE_REMOVED || reason == Reason.MESSAGE_EXPIRED;
  }
}

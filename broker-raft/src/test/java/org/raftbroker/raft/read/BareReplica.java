package org.raftbroker.raft.read;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.MessageRange;

/** A replica without messages. It only reports how up to date it is. */
record BareReplica(CompletableFuture<Void> readBarrier, CompletableFuture<RaftState> raftState)
    implements ShardQueries {
  @Override
  public CompletableFuture<StoredMessage> fetch(Subject subject, long id) {
    throw new UnsupportedOperationException("it has no messages");
  }

  @Override
  public CompletableFuture<MessageRange> read(
      Subject subject, long fromId, int maxBytes, long knownHead) {
    throw new UnsupportedOperationException("it has no messages");
  }

  @Override
  public CompletableFuture<SubjectBounds> bounds(Subject subject, boolean upToDate) {
    throw new UnsupportedOperationException("it has no messages");
  }

  @Override
  public CompletableFuture<Long> firstIdAtOrAfter(Subject subject, long timeMillis) {
    throw new UnsupportedOperationException("it has no messages");
  }

  @Override
  public CompletableFuture<@Nullable KnownSubject> describe(Subject subject) {
    throw new UnsupportedOperationException("it has no messages");
  }

  @Override
  public CompletableFuture<List<KnownSubject>> subjects(
      String prefix, String afterName, int limit) {
    throw new UnsupportedOperationException("it has no messages");
  }

  @Override
  public CompletableFuture<SubjectSettings> readSettings(Subject subject) {
    throw new UnsupportedOperationException("it has no messages");
  }

  @Override
  public CompletableFuture<ArchiveState> readArchiveState() {
    throw new UnsupportedOperationException("it has no messages");
  }
}

package org.raftbroker.raft;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.ShardReader;
import org.raftbroker.storage.ShardReader.KnownSubject;

/**
 * Questions to a replica of a shard, wherever it is. Any thread; nothing blocks, except where
 * noted. Futures complete on a thread that dependent actions must not block.
 *
 * <p>Failures are {@link BrokerException}s: {@link Reason#REPLICA_UNAVAILABLE} if the replica does
 * not serve, {@link Reason#NO_QUORUM} if no majority confirms the newest state, {@link
 * Reason#ARCHIVE_UNAVAILABLE} if the answer is in the archive and the archive does not respond, and
 * those named below. A replica on another node may also fail with any other exception, which means
 * that it did not answer.
 */
public interface ShardQueries {
  /**
   * Reads one message; sees every message that was acknowledged before the call.
   *
   * @param id at least 1
   * @return fails with {@link Reason#ID_NOT_PUBLISHED}, {@link Reason#ID_RESERVED}, {@link
   *     Reason#MESSAGE_EXPIRED} or {@link Reason#MESSAGE_REMOVED}
   */
  CompletableFuture<StoredMessage> fetch(Subject subject, long id);

  /**
   * Reads messages in id order, from the store or the archive.
   *
   * @param fromId first id wanted, at least 1; it need not exist
   * @param maxBytes stop once the frames add up to this many bytes; one message is returned even if
   *     it alone is larger
   * @param knownHead an id that the caller knows the subject has reached; a replica that is behind
   *     it and has nothing to return catches up first
   */
  CompletableFuture<MessageRange> read(Subject subject, long fromId, int maxBytes, long knownHead);

  /**
   * Returns the range of ids in which a subject can be read.
   *
   * @param upToDate true: as of everything that was acknowledged before the call; false: as of what
   *     the replica has applied
   */
  CompletableFuture<SubjectBounds> bounds(Subject subject, boolean upToDate);

  /**
   * Returns the lowest id whose message was published at or after {@code timeMillis}, archived or
   * not; head + 1 if there is none. Sees everything that was acknowledged before the call.
   */
  CompletableFuture<Long> firstIdAtOrAfter(Subject subject, long timeMillis);

  /**
   * Returns a subject's state and settings; null if it is unknown. A deleted subject is still
   * known. Sees everything that was acknowledged before the call.
   */
  CompletableFuture<@Nullable KnownSubject> describe(Subject subject);

  /** Returns subjects as {@link ShardReader#subjects} does. */
  CompletableFuture<List<KnownSubject>> subjects(String prefix, String afterName, int limit);

  /** Returns a subject's settings, as of what the replica has applied. */
  CompletableFuture<SubjectSettings> readSettings(Subject subject);

  /** Returns the shard's archive state, as of what the replica has applied. */
  CompletableFuture<ArchiveState> readArchiveState();

  /** Completes once the replica has applied all that was committed before the call. */
  CompletableFuture<Void> readBarrier();

  /** Returns the replica's state in its Raft group. */
  CompletableFuture<RaftState> raftState();
}

package org.raftbroker.raft.read;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectSettings;
import org.raftbroker.raft.consensus.RaftState;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.KnownSubject;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.SubjectReader;

/**
 * Queries against a local or remote replica of a shard. Thread-safe and non-blocking, except where
 * noted. Futures complete on a thread that dependent actions must not block.
 *
 * <p>Failures are {@link BrokerException}s: {@link Reason#REPLICA_UNAVAILABLE} if the replica is
 * not serving, {@link Reason#NO_QUORUM} if no majority confirms the latest state, {@link
 * Reason#ARCHIVE_UNAVAILABLE} if the data is in the archive and the archive does not respond, and
 * the reasons documented on each method. A replica on another node may also fail with any other
 * exception, which means that it did not respond.
 */
public interface ShardQueries {
  /**
   * Reads one message. The read observes every message that was acknowledged before the call.
   *
   * @param id the message ID, at least 1
   * @return the message; fails with {@link Reason#ID_NOT_PUBLISHED}, {@link Reason#ID_RESERVED},
   *     {@link Reason#MESSAGE_EXPIRED}, {@link Reason#MESSAGE_REMOVED} or {@link
   *     Reason#MESSAGE_LOST}
   */
  CompletableFuture<StoredMessage> fetch(Subject subject, long id);

  /**
   * Reads messages in ID order, from the store or the archive.
   *
   * @param fromId the first ID to read, at least 1; it need not exist
   * @param maxBytes the total frame size at which reading stops; the first message is returned even
   *     if it is larger
   * @param knownHead a lower bound on the subject's highest ID. If the replica lags behind this ID
   *     and has no messages to return, it catches up before responding
   */
  CompletableFuture<MessageRange> read(Subject subject, long fromId, int maxBytes, long knownHead);

  /**
   * Returns a subject's readable ID range.
   *
   * @param upToDate true to reflect everything acknowledged before the call; false to use the
   *     replica's applied state
   */
  CompletableFuture<SubjectBounds> bounds(Subject subject, boolean upToDate);

  /**
   * Returns the lowest ID whose message was published at or after {@code timeMillis}, including
   * archived messages, or head + 1 if there is none. Reflects all writes acknowledged before the
   * call.
   */
  CompletableFuture<Long> firstIdAtOrAfter(Subject subject, long timeMillis);

  /**
   * Returns a subject's state and settings, or null if it is unknown. A deleted subject is still
   * known. Reflects all writes acknowledged before the call.
   */
  CompletableFuture<@Nullable KnownSubject> describe(Subject subject);

  /** Returns subjects as {@link SubjectReader#subjects} does. */
  CompletableFuture<List<KnownSubject>> subjects(String prefix, String afterName, int limit);

  /** Returns a subject's settings from the replica's applied state. */
  CompletableFuture<SubjectSettings> readSettings(Subject subject);

  /** Returns the shard's archive state as applied by the replica. */
  CompletableFuture<ArchiveState> readArchiveState();

  /** Completes once the replica has applied all entries that were committed before the call. */
  CompletableFuture<Void> readBarrier();

  /** Returns the replica's state in its Raft group. */
  CompletableFuture<RaftState> raftState();
}

package org.raftbroker.raft;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Reason;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.Tenants;
import org.raftbroker.raft.command.Command.CreateSubject;
import org.raftbroker.raft.command.Command.DeleteSubject;
import org.raftbroker.raft.command.Command.PurgeSubject;
import org.raftbroker.raft.command.Command.ReserveIds;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.command.Command.SkipLost;
import org.raftbroker.raft.command.Command.UpdateSubject;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.Outcome;
import org.raftbroker.storage.StoreException;

/**
 * One shard, wherever its replicas are: it accepts publishes for the subjects hashed to it, and
 * reads them. Any thread; nothing blocks, except where noted. Futures complete on a thread of the
 * shard (its apply thread, or that of a peer connection), which dependent actions must not block.
 *
 * <p>Failures are {@link BrokerException}s: {@link Reason#NO_QUORUM} and {@link Reason#TIMED_OUT}
 * (a publish may or may not have been applied), {@link Reason#TOO_MANY_PENDING}, {@link
 * Reason#DISK_FULL}, {@link Reason#SHUTTING_DOWN}, {@link Reason#REPLICA_UNAVAILABLE}, and with an
 * archive also {@link Reason#ARCHIVE_NOT_OPEN} and {@link Reason#ARCHIVE_BACKLOG_FULL}.
 */
public interface Shard extends ShardQueries {
  /** Returns the shard's number, from 0 to the number of shards - 1. */
  int number();

  /** Returns the tenants that share its resources. */
  default Tenants tenants() {
    return Tenants.NONE;
  }

  /**
   * Publishes messages that all belong to this shard, or did before a split. Each subject's ids
   * rise in list order, and are above those of earlier calls on this node. Completes when a
   * majority has fsynced them and the leader has applied them.
   *
   * @param messages at least one
   * @return one id for each message; for an idempotency key that was used before, the id of its
   *     first message (see {@link Outcome#isKeyReused})
   */
  CompletableFuture<Outcome> publish(List<NewMessage> messages);

  /** Applies a command once, and returns its result. */
  CompletableFuture<Long> submit(SingleCommand command);

  // The following methods submit a command; its class says what they return.

  default CompletableFuture<Long> reserve(Subject subject, int count) {
    return submit(new ReserveIds(subject, count))
        .thenApply(
            lastId -> {
              if (lastId == 0) {
                throw new BrokerException(
                    Reason.ARCHIVE_BACKLOG_FULL,
                    String.format(
                        "shard %s has %s ids that are not archived, which is the limit; retry later",
                        number(), ArchiveState.MAX_BACKLOG_IDS));
              }
              return lastId;
            });
  }

  default CompletableFuture<Long> create(Subject subject, SettingsChange settings) {
    return submit(new CreateSubject(subject, settings));
  }

  default CompletableFuture<Long> update(Subject subject, SettingsChange settings) {
    return submit(new UpdateSubject(subject, settings));
  }

  default CompletableFuture<Long> purge(Subject subject, long upToId) {
    return submit(new PurgeSubject(subject, upToId));
  }

  default CompletableFuture<Long> delete(Subject subject) {
    return submit(new DeleteSubject(subject));
  }

  /**
   * {@inheritDoc}
   *
   * <p>If this node's replica serves, it is read on the calling thread before this method returns,
   * which may touch the disk.
   *
   * @return as in {@link ShardQueries#read}, but may end below {@code knownHead} if no replica has
   *     more
   * @throws StoreException if this node's replica cannot be read and no other exists
   */
  @Override
  CompletableFuture<MessageRange> read(Subject subject, long fromId, int maxBytes, long knownHead);

  /**
   * Returns a subject's largest body in bytes, or 0 for none, as far as this node knows it. Without
   * a replica that has it in memory, it asks in the background: the first call for a subject
   * returns 0, later ones what was true about a second ago. Never touches the disk.
   */
  int maxBodyBytes(Subject subject);

  /** Returns whether this node has a replica that may be read. */
  boolean servesHere();

  /** Returns whether another node has a replica, as far as this one knows. */
  boolean servesElsewhere();

  /** Returns whether this node's own store has all messages from an id on. May touch the disk. */
  boolean isStoredHere(Subject subject, long fromId);

  /** Returns the member that leads the shard, as far as this node knows; null while unknown. */
  @Nullable String leaderId();

  /**
   * Checks in the background whether a member still leads. Needed only without a replica, which
   * would notice by itself.
   */
  default void doubtLeader(String memberId) {}

  /** Returns whether this node's replica serves and knows a leader. */
  boolean isInTouch();

  /** Returns the highest id applied here; 0 if none, or no replica serves. May touch the disk. */
  long headHere(Subject subject);

  /** Returns the status of this node's replica, or that it has none. */
  ReplicaStatus status();

  /**
   * Transfers leadership to another replica, if this one leads.
   *
   * @param toMemberId the next leader; null for any replica that is up to date
   * @return the member that leads afterwards; fails with {@link Reason#TRANSFER_FAILED} and the
   *     cause
   */
  CompletableFuture<String> transferLeadership(@Nullable String toMemberId);

  /** Gives up messages that the archive has lost, and returns how many; see {@link SkipLost}. */
  default CompletableFuture<Long> skipLost(Subject subject, long fromId, long toId) {
    return submit(new SkipLost(subject, fromId, toId));
  }
}

package org.raftbroker.raft;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.NewMessage;
import org.raftbroker.message.Publisher;
import org.raftbroker.message.Reason;
import org.raftbroker.message.SettingsChange;
import org.raftbroker.message.Subject;
import org.raftbroker.message.Tenants;
import org.raftbroker.raft.command.Command;
import org.raftbroker.raft.command.Command.SingleCommand;
import org.raftbroker.raft.consensus.ReplicaDirectory;
import org.raftbroker.raft.read.ShardReads;
import org.raftbroker.raft.write.PublishFence;
import org.raftbroker.storage.ArchiveState;
import org.raftbroker.storage.Outcome;

/**
 * A location-transparent handle to a shard, which serves publishes and reads for the subjects that
 * hash to it. Thread-safe and non-blocking, except where noted. Futures complete on the shard's
 * apply thread or a peer connection thread, which dependent actions must not block.
 *
 * <p>Failures are {@link BrokerException}s: {@link Reason#NO_QUORUM} and {@link Reason#TIMED_OUT}
 * (a publish may or may not have been applied), {@link Reason#DISK_FULL}, {@link
 * Reason#SHUTTING_DOWN}, {@link Reason#REPLICA_UNAVAILABLE}, and with an archive also {@link
 * Reason#ARCHIVE_NOT_OPEN} and {@link Reason#ARCHIVE_BACKLOG_FULL}.
 */
public interface Shard {
  /** Returns the shard's number, from 0 to the number of shards - 1. */
  int number();

  ShardReads reads();

  ShardStatus status();

  /**
   * Verifies that the cluster has reached a feature level, so that every leader supports it.
   *
   * @throws BrokerException with {@link Reason#LEVEL_TOO_LOW} before the upgrade is finalized, or
   *     with a retryable reason while the level is unknown or being raised
   */
  void requireLevel(int level);

  /** See {@link ReplicaDirectory#awaitsUpgradeTo}. */
  boolean awaitsUpgradeTo(int level);

  /** Removes a message's publisher epoch if the cluster's upgrade has not been finalized. */
  default NewMessage withSupportedEpoch(NewMessage message) {
    return message.publisher().isNone()
            || hasLevel(FeatureLevel.INCREMENTAL)
            || !awaitsUpgradeTo(FeatureLevel.INCREMENTAL)
        ? message
        : message.sentBy(Publisher.NONE);
  }

  /**
   * Verifies that the shard's feature level supports a message. Call it before {@link #publish}.
   *
   * @throws BrokerException as {@link #requireLevel} does
   */
  void requireSupport(NewMessage message);

  /** Returns whether the log is known to have reached a feature level. Never accesses the disk. */
  boolean hasLevel(int level);

  /** Returns the tenants that share the shard's resources. */
  default Tenants tenants() {
    return Tenants.NONE;
  }

  /**
   * Publishes messages. Each message must belong to this shard, or have belonged to it before a
   * split. Within a subject, IDs are assigned in list order, and are higher than the IDs assigned
   * to earlier calls on this node. Completes when a majority has fsynced the messages and the
   * leader has applied them. If a queue, the disks or the archive backlog is full, the returned
   * future has already failed.
   *
   * @param messages must not be empty
   * @param fence shared by calls whose order must survive retries, or null
   * @return one ID per message, or the last ID of an append; a message with a repeated idempotency
   *     key gets the ID of the original message (see {@link Outcome#isKeyReused})
   */
  CompletableFuture<Outcome> publish(List<NewMessage> messages, @Nullable PublishFence fence);

  /** Publishes messages regardless of whether earlier calls have failed. */
  default CompletableFuture<Outcome> publish(List<NewMessage> messages) {
    return publish(messages, null);
  }

  /** Applies a command once, and returns its result. */
  CompletableFuture<Long> submit(SingleCommand command);

  // Each of the following methods submits a command. The command's class documents the result.

  default CompletableFuture<Long> reserve(Subject subject, int count) {
    return submit(Command.reserveIds(subject, count))
        .thenApply(lastId -> {
          if (lastId == 0) {
            throw new BrokerException(
                Reason.ARCHIVE_BACKLOG_FULL,
                String.format(
                    "shard %s has reached the limit of %s unarchived IDs; retry later",
                    number(), ArchiveState.MAX_BACKLOG_IDS));
          }
          return lastId;
        });
  }

  default CompletableFuture<Long> create(Subject subject, SettingsChange settings) {
    return submit(Command.createSubject(subject, settings));
  }

  default CompletableFuture<Long> update(Subject subject, SettingsChange settings) {
    return submit(Command.updateSubject(subject, settings));
  }

  default CompletableFuture<Long> purge(Subject subject, long upToId) {
    return submit(Command.purgeSubject(subject, upToId));
  }

  default CompletableFuture<Long> delete(Subject subject) {
    return submit(Command.deleteSubject(subject));
  }

  /**
   * Transfers leadership to another replica, if this replica is the leader.
   *
   * @param toMemberId the next leader; null for any replica that is up to date
   * @return the new leader; fails with {@link Reason#TRANSFER_FAILED} and the cause
   */
  CompletableFuture<String> transferLeadership(@Nullable String toMemberId);

  /**
   * Skips messages that the archive has lost, and returns their count; see {@link
   * Command#skipLost}.
   */
  default CompletableFuture<Long> skipLost(Subject subject, long fromId, long toId) {
    return submit(Command.skipLost(subject, fromId, toId));
  }
}

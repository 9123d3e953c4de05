package org.raftbroker.raft;

import static org.raftbroker.config.ConfigSection.GIB;
import static org.raftbroker.config.ConfigSection.KIB;
import static org.raftbroker.config.ConfigSection.MIB;

import java.time.Duration;
import org.raftbroker.config.ConfigSection;

/**
 * How publishes are combined into Raft entries. The YAML section {@code groupCommit} sets {@code
 * maxPendingBytes}.
 *
 * @param maxBatchBytes a batch that has reached this many bytes takes no further message; always
 *     512 KiB. Larger entries need fewer fsyncs per message; smaller ones shorten the wait of a
 *     small message behind large ones
 * @param maxBatchMessages most messages in one batch; always 4096. Limits the work of one apply
 * @param maxPendingBytes most bytes of unacknowledged messages on this node, per shard; 1 MiB to 1
 *     GiB, default 16 MiB. Above it, publishes are refused with TOO_MANY_PENDING
 * @param commitTimeout how long a publish waits for a majority before it is refused with TIMED_OUT;
 *     always 10 s, which is longer than an election. A client that wants to wait less sets a
 *     deadline for its call
 */
public record GroupCommitConfig(
    int maxBatchBytes, int maxBatchMessages, long maxPendingBytes, Duration commitTimeout) {
  public static final GroupCommitConfig DEFAULT =
      new GroupCommitConfig(512 * KIB, 4096, 16L * MIB, Duration.ofSeconds(10));

  /** Reads the section; problems are collected in {@code yaml}. */
  public static GroupCommitConfig read(ConfigSection yaml) {
    return new GroupCommitConfig(
        DEFAULT.maxBatchBytes,
        DEFAULT.maxBatchMessages,
        yaml.bytes("maxPendingBytes", DEFAULT.maxPendingBytes, MIB, GIB),
        DEFAULT.commitTimeout);
  }
}

package org.raftbroker.raft.write;

import static org.raftbroker.config.ConfigSection.GIB;
import static org.raftbroker.config.ConfigSection.KIB;
import static org.raftbroker.config.ConfigSection.MIB;

import java.time.Duration;
import org.raftbroker.config.ConfigSection;

/**
 * Controls how publishes are batched into Raft entries. The YAML section {@code groupCommit} sets
 * {@code maxPendingBytes}.
 *
 * @param maxBatchBytes the size at which a batch is full; fixed at 512 KiB. Larger entries need
 *     fewer fsyncs per message, while smaller entries reduce the latency of small messages queued
 *     behind large messages
 * @param maxBatchMessages maximum number of messages per batch; fixed at 4096. Bounds the work of
 *     applying one entry
 * @param maxPendingBytes maximum size of unacknowledged messages on this node; 1 MiB to 1 GiB, with
 *     a default that depends on the heap. At this limit, the node stops reading publishes
 * @param commitTimeout how long a publish waits for a majority before it fails with TIMED_OUT;
 *     fixed at 10 s, which is longer than an election. Clients can set a shorter call deadline
 */
public record GroupCommitConfig(
    int maxBatchBytes, int maxBatchMessages, long maxPendingBytes, Duration commitTimeout) {
  public static final GroupCommitConfig DEFAULT =
      new GroupCommitConfig(512 * KIB, 4096, 16L * MIB, Duration.ofSeconds(10));

  /** Reads the configuration section. Validation errors are recorded in {@code yaml}. */
  public static GroupCommitConfig read(ConfigSection yaml, long defaultPendingBytes) {
    return new GroupCommitConfig(
        DEFAULT.maxBatchBytes,
        DEFAULT.maxBatchMessages,
        yaml.bytes("maxPendingBytes", defaultPendingBytes, MIB, GIB),
        DEFAULT.commitTimeout);
  }
}

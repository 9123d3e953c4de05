package org.raftbroker.storage.cassandra;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import org.raftbroker.message.MessageFrame;
import org.raftbroker.message.StoredMessage;

/**
 * Divides messages into unlogged batches, because a request costs Cassandra and the driver several
 * times as much as a small row. Small partitions share a batch only if they have the same replicas,
 * so that the coordinator contacts no more nodes than for one of them (as in DSBulk's replica set
 * mode). Such a batch is not atomic, which is harmless because a failed write is repeated.
 */
final class Batches {
  /**
   * Maximum number of rows per batch; batches of larger messages reach the byte limit first. On two
   * cores, batches of 200 rows of 256 bytes were written 1.1 to 1.5 times as fast as batches of 100
   * or 50.
   */
  private static final int MAX_ROWS = 200;

  private static final int MAX_BYTES = 64 * 1024;

  /** The default of {@code unlogged_batch_across_partitions_warn_threshold}. */
  private static final int MAX_SHARED_PARTITIONS = 10;

  /** The default of {@code batch_size_warn_threshold}, which applies to several partitions. */
  private static final int MAX_SHARED_BYTES = 5 * 1024;

  /** The most that Cassandra counts for a row's timestamps and TTLs, in addition to its frame. */
  private static final int ROW_BYTES = 220;

  /** The most that Cassandra counts for a header's lengths, in addition to the frame. */
  private static final int HEADER_BYTES = 8;

  private Batches() {}

  /**
   * Returns the batches, which contain each message once.
   *
   * @param partitions the messages of each partition
   * @param replicas returns the nodes that store a message's partition; empty if they are unknown
   */
  static List<List<StoredMessage>> of(
      Collection<List<StoredMessage>> partitions, Function<StoredMessage, Set<?>> replicas) {
    List<List<StoredMessage>> batches = new ArrayList<>();
    Map<Set<?>, SharedBatch> lastByReplicas = new HashMap<>();
    for (List<StoredMessage> partition : partitions) {
      long bytes = partition.stream().mapToLong(Batches::countedBytes).sum();
      Set<?> nodes = bytes <= MAX_SHARED_BYTES ? replicas.apply(partition.get(0)) : Set.of();
      if (nodes.isEmpty()) {
        split(partition, batches);
        continue;
      }
      SharedBatch batch = lastByReplicas.get(nodes);
      if (batch == null || !batch.fits(bytes)) {
        batch = new SharedBatch();
        lastByReplicas.put(nodes, batch);
        batches.add(batch.messages);
      }
      batch.add(partition, bytes);
    }
    return batches;
  }

  private static void split(List<StoredMessage> partition, List<List<StoredMessage>> batches) {
    int from = 0;
    long bytes = 0;
    for (int i = 0; i < partition.size(); i++) {
      int next = inlineBytes(partition.get(i));
      if (i > from && (i - from == MAX_ROWS || bytes + next > MAX_BYTES)) {
        batches.add(partition.subList(from, i));
        from = i;
        bytes = 0;
      }
      bytes += next;
    }
    batches.add(partition.subList(from, partition.size()));
  }

  /** Returns an upper bound on the size that Cassandra compares with its warning threshold. */
  private static int countedBytes(StoredMessage message) {
    int headers = MessageFrame.headers(message.frame()).size();
    return ROW_BYTES + HEADER_BYTES * headers + inlineBytes(message);
  }

  /** Excludes the body of a large message, which is written in parts. */
  private static int inlineBytes(StoredMessage message) {
    byte[] frame = message.frame();
    return frame.length
        - (frame.length > Buckets.INLINE_BYTES ? MessageFrame.body(frame).limit() : 0);
  }

  private static final class SharedBatch {
    final List<StoredMessage> messages = new ArrayList<>();
    private int partitions;
    private long bytes;

    boolean fits(long moreBytes) {
      return partitions < MAX_SHARED_PARTITIONS && bytes + moreBytes <= MAX_SHARED_BYTES;
    }

    void add(List<StoredMessage> partition, long partitionBytes) {
      messages.addAll(partition);
      partitions++;
      bytes += partitionBytes;
    }
  }
}

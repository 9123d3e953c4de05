package org.raftbroker.storage.cassandra;

/**
 * Maps IDs to partitions.
 *
 * <p>A <em>bucket</em> is {@value #BUCKET_IDS} IDs of a subject: one partition of messages. Frames
 * of more than {@value #INLINE_BYTES} bytes are stored elsewhere, so a bucket has at most 1,024 ×
 * 64 KiB = 64 MiB; Cassandra recommends partitions below about 100 MiB. Each large frame is a
 * partition of its own.
 *
 * <p>An <em>epoch</em> is {@value #EPOCH_BUCKETS} buckets, 16,777,216 IDs. One index records which
 * buckets have rows: it has one partition per epoch. Another index records which epochs have rows:
 * it has one row per epoch. IDs can have enormous gaps, and two index queries are enough to skip
 * any gap.
 */
final class Buckets {
  static final int BUCKET_IDS = 1024;
  static final int EPOCH_BUCKETS = 16_384;

  /** Maximum size of a frame that is stored inline. Larger frames are stored in parts. */
  static final int INLINE_BYTES = 64 * 1024;

  /**
   * Maximum size of one part of a large frame. Cassandra rejects a write of more than half a commit
   * log segment, by default 16 MiB.
   */
  static final int PART_BYTES = 1024 * 1024;

  private Buckets() {}

  static long bucket(long id) {
    return id / BUCKET_IDS;
  }

  static long firstId(long bucket) {
    return bucket * BUCKET_IDS;
  }

  static long lastId(long bucket) {
    return firstId(bucket) + BUCKET_IDS - 1;
  }

  static long epoch(long bucket) {
    return bucket / EPOCH_BUCKETS;
  }

  static long firstBucket(long epoch) {
    return epoch * EPOCH_BUCKETS;
  }

  static int parts(int frameBytes) {
    return (frameBytes + PART_BYTES - 1) / PART_BYTES;
  }
}

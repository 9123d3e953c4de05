package org.raftbroker.message;

/**
 * The mapping from subjects to shards. Shards are split in numerical order, and each new shard
 * takes the next unused number. The initial and current shard counts therefore fully define the
 * mapping (Litwin, Linear Hashing, 1980). Immutable.
 *
 * @param first the initial shard count
 * @param count the current shard count; at least {@code first}
 */
public record Layout(int first, int count) {
  /**
   * Maximum number of shards. Each node keeps some threads and memory for every shard, even if it
   * hosts no replica of that shard.
   */
  public static final int MAX_SHARDS = 64;

  public Layout {
    if (first < 1 || count < first) {
      throw new IllegalArgumentException(
          first + " initial shards are incompatible with a shard count of " + count);
    }
  }

  /** Returns the layout of a new cluster. */
  public static Layout of(int shards) {
    return new Layout(shards, shards);
  }

  /** Returns the layout after splitting to the given shard count. Never reduces the count. */
  public Layout atLeast(int shards) {
    return shards > count ? new Layout(first, shards) : this;
  }

  public int shardOf(Subject subject) {
    if (count == 1) {
      return 0;
    }
    int afterDoubling = HashRange.remainder(subject, doubled());
    return afterDoubling < count ? afterDoubling : afterDoubling - base(count);
  }

  /** Returns the hash range of an existing shard. */
  public HashRange range(int shard) {
    int base = base(count);
    return new HashRange(shard, shard >= base || shard < count - base ? 2 * base : base);
  }

  /**
   * Returns the range that is split to create a shard. The shard need not exist yet, but must not
   * be an initial shard.
   */
  public HashRange parentOf(int shard) {
    return new HashRange(shard - base(shard), base(shard));
  }

  /**
   * Returns the shard count at the end of the current round of splits, or of the next round if none
   * is in progress. Each round doubles the count.
   */
  public int doubled() {
    return 2 * base(count);
  }

  /**
   * Returns the shard count once the current round of splits is complete, or the current count if
   * no round is in progress.
   */
  public int target() {
    return count == base(count) ? count : doubled();
  }

  /**
   * Returns the largest shard count up to {@code shards} that is the initial count times a power of
   * two.
   */
  private int base(int shards) {
    return first * Integer.highestOneBit(shards / first);
  }
}

package org.raftbroker.message;

/**
 * Which shard has which subjects. Shards are split in the order of their numbers, and each split
 * adds the next number, so two counts describe everything (Litwin, Linear Hashing, 1980). Pure.
 *
 * @param first how many shards the cluster began with
 * @param count how many it has; at least {@code first}
 */
public record Layout(int first, int count) {
  /** Each node keeps some threads and memory for every shard, even without a replica. */
  public static final int MAX_SHARDS = 64;

  public Layout {
    if (first < 1 || count < first) {
      throw new IllegalArgumentException(first + " shards cannot become " + count);
    }
  }

  /** Returns the layout of a new cluster. */
  public static Layout of(int shards) {
    return new Layout(shards, shards);
  }

  /** Returns the layout after the splits that lead to so many shards; never an earlier one. */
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

  /** Returns the subjects of an existing shard. */
  public HashRange range(int shard) {
    int base = base(count);
    return new HashRange(shard, shard >= base || shard < count - base ? 2 * base : base);
  }

  /** Returns the range whose split makes a shard, existing or not, that is not one of the first. */
  public HashRange parentOf(int shard) {
    return new HashRange(shard - base(shard), base(shard));
  }

  /** Returns the count with which the doubling in progress ends, or else the next one. */
  public int doubled() {
    return 2 * base(count);
  }

  /** Returns the count with which the doubling in progress ends, or else the present one. */
  public int target() {
    return count == base(count) ? count : doubled();
  }

  /** Returns the count after the last complete doubling on the way to so many shards. */
  private int base(int shards) {
    return first * Integer.highestOneBit(shards / first);
  }
}

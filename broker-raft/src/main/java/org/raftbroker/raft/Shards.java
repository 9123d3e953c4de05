package org.raftbroker.raft;

import java.util.List;
import org.raftbroker.message.BrokerException;
import org.raftbroker.message.Reason;
import org.raftbroker.message.Subject;

/** All shards of the cluster. A subject never changes its shard. */
public final class Shards {
  private final List<Shard> shards; // by number

  public Shards(List<? extends Shard> shards) {
    this.shards = List.copyOf(shards);
  }

  public Shard of(Subject subject) {
    return shards.get(shards.size() == 1 ? 0 : numberOf(subject, shards.size()));
  }

  /** Returns a shard by its number, or throws {@link Reason#SHARD_INVALID}. */
  public Shard get(int number) {
    return get(shards, number);
  }

  /** Returns what a list has for a shard, or throws {@link Reason#SHARD_INVALID}. */
  public static <T> T get(List<T> byShard, int number) {
    if (number < 0 || number >= byShard.size()) {
      throw new BrokerException(
          Reason.SHARD_INVALID,
          "shard is " + number + "; this cluster has 0 to " + (byShard.size() - 1));
    }
    return byShard.get(number);
  }

  public List<Shard> all() {
    return shards;
  }

  /**
   * Returns the number of a subject's shard: FNV-1a with MurmurHash3's finalizer. It spreads evenly
   * and is the same in every version and on every node, which {@code String.hashCode} does not
   * guarantee. Changing it would separate subjects from their messages.
   */
  static int numberOf(Subject subject, int count) {
    long hash = 0xcbf29ce484222325L;
    for (byte b : subject.utf8()) {
      hash = (hash ^ (b & 0xff)) * 0x100000001b3L;
    }
    hash ^= hash >>> 33;
    hash *= 0xff51afd7ed558ccdL;
    hash ^= hash >>> 33;
    return (int) Long.remainderUnsigned(hash, count);
  }
}

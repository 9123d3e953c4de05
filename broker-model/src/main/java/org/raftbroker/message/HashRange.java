package org.raftbroker.message;

/**
 * The subjects of one shard: those whose hash modulo {@code modulus} equals the shard number.
 * Immutable.
 *
 * @param number from 0 to {@code modulus - 1}
 */
public record HashRange(int number, int modulus) {
  /** The range that contains every subject. */
  public static final HashRange ALL = new HashRange(0, 1);

  public HashRange {
    if (number < 0 || number >= modulus) {
      throw new IllegalArgumentException(number + " is not a valid remainder modulo " + modulus);
    }
  }

  public boolean contains(Subject subject) {
    return modulus == 1 || remainder(subject, modulus) == number;
  }

  /** Returns the half of this range that stays in the parent shard after a split. */
  public HashRange kept() {
    return new HashRange(number, 2 * modulus);
  }

  /** Returns the half of this range that moves to the child shard in a split. */
  public HashRange child() {
    return new HashRange(number + modulus, 2 * modulus);
  }

  /**
   * Returns a subject's hash modulo {@code modulus}. The hash is FNV-1a with MurmurHash3's
   * finalizer. It is evenly distributed and stable across versions and nodes, which {@code
   * String.hashCode} does not guarantee. Changing it would route subjects to shards that do not
   * hold their messages.
   */
  static int remainder(Subject subject, int modulus) {
    long hash = 0xcbf29ce484222325L;
    for (byte b : subject.utf8()) {
      hash = (hash ^ (b & 0xff)) * 0x100000001b3L;
    }
    hash ^= hash >>> 33;
    hash *= 0xff51afd7ed558ccdL;
    hash ^= hash >>> 33;
    return (int) Long.remainderUnsigned(hash, modulus);
  }
}

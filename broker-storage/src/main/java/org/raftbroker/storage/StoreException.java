package org.raftbroker.storage;

/**
 * Indicates a store failure: the disk failed or is full, or a checksum does not match. The shard
 * stops; the files are left untouched.
 */
public sealed class StoreException extends RuntimeException permits NotServedException {
  private static final long serialVersionUID = 1L;

  private final boolean damage;

  /**
   * @param damage whether the data on disk differs from what was written
   */
  public StoreException(String message, Throwable cause, boolean damage) {
    super(message, cause);
    this.damage = damage;
  }

  public StoreException(String message, Throwable cause) {
    this(message, cause, false);
  }

  public StoreException(String message) {
    super(message);
    this.damage = false;
  }

  public boolean isDamage() {
    return damage;
  }
}

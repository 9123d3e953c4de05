package org.raftbroker.message;

/**
 * The sender of a message, in one of its epochs. A shard rejects a publisher's messages once it has
 * applied a message of a later epoch (producer fencing; Kafka's KIP-98 and KIP-360).
 *
 * @param id a random number; 0 for a message that is never fenced
 * @param windowSeconds how long the shard remembers the epoch
 */
public record Publisher(long id, long epoch, int windowSeconds) {
  public static final Publisher NONE = new Publisher(0, 0, 0);

  public boolean isNone() {
    return id == 0;
  }
}

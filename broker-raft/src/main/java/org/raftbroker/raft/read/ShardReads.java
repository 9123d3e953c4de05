package org.raftbroker.raft.read;

import java.util.concurrent.CompletableFuture;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.MessageRange;
import org.raftbroker.storage.StoreException;

/** The reads of a shard, from whichever replica can serve them. */
public interface ShardReads extends ShardQueries {
  /**
   * {@inheritDoc}
   *
   * <p>If this node's replica is serving, it is read on the calling thread before this method
   * returns, so the call may block on the disk.
   *
   * @return the same range as {@link ShardQueries#read}, except that it may end below {@code
   *     knownHead} if no replica has later messages
   * @throws StoreException if this node's replica cannot be read and there is no other replica
   */
  @Override
  CompletableFuture<MessageRange> read(Subject subject, long fromId, int maxBytes, long knownHead);

  /**
   * Reads a subject's last message, linearizably.
   *
   * @return the message; fails like {@link #fetch} if there is none, or if it no longer exists
   */
  CompletableFuture<StoredMessage> last(Subject subject);

  /**
   * Returns a subject's maximum body size in bytes as known to this node, or 0 for no limit. If no
   * local replica has the setting in memory, it is fetched in the background: the first call for a
   * subject returns 0, and later calls return a value that is about a second old. Never accesses
   * the disk.
   */
  int maxBodyBytes(Subject subject);

  /**
   * Returns whether all messages from the given ID onwards are in the local store. May access the
   * disk.
   *
   * @throws StoreException if this node's replica cannot be read and there is no other replica
   */
  boolean isStoredLocally(Subject subject, long fromId);

  /**
   * Returns the highest locally applied ID, or 0 if there is none or no local replica is serving.
   * May access the disk.
   */
  long localHead(Subject subject);
}

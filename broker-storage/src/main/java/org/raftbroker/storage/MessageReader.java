package org.raftbroker.storage;

import java.util.List;
import org.jspecify.annotations.Nullable;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;

/**
 * Reads the messages in a replica's store. Expired messages are returned until they are removed, so
 * the caller must check their expiration times. See {@code ShardReader} for the threading and error
 * contract.
 */
public interface MessageReader extends SubjectReader {
  /** The sentinel returned when a lookup cannot be served from memory. */
  StoredMessage NOT_IN_MEMORY = new StoredMessage(new Subject("not.in.memory"), 0, 0, new byte[0]);

  /** Returns the message with this ID, or null if it does not exist or is unreadable. */
  @Nullable StoredMessage message(Subject subject, long id);

  /**
   * Like {@link #message}, but reads only memory, for threads that must not wait for a disk.
   *
   * @return {@link #NOT_IN_MEMORY} if a disk read is required
   */
  @Nullable StoredMessage messageInMemory(Subject subject, long id);

  /**
   * Returns messages of one subject in ID order, from {@code fromId} on.
   *
   * @param fromId the first ID to read, at least 1; it need not exist
   * @param maxBytes stop once the frames add up to this many bytes; one message is returned even if
   *     it alone is larger
   * @return messages in ascending ID order, with gaps where IDs were reserved or messages removed;
   *     empty past the last message. Messages that a purge or a limit made unreadable are not
   *     returned, even if they still exist
   */
  default List<StoredMessage> read(Subject subject, long fromId, int maxBytes) {
    return stored(subject, Math.max(fromId, firstId(subject)), maxBytes);
  }

  /** Like {@link #read}, including unreadable messages that still exist. */
  default List<StoredMessage> stored(Subject subject, long fromId, int maxBytes) {
    return stored(subject, fromId, Long.MAX_VALUE, maxBytes);
  }

  /** Like {@link #stored(Subject, long, int)}, but ends at {@code toId}, inclusive. */
  List<StoredMessage> stored(Subject subject, long fromId, long toId, int maxBytes);

  /** Returns the first ID that was published at or after {@code timeMillis}; head + 1 if none. */
  long firstIdAtOrAfter(Subject subject, long timeMillis);
}

package org.raftbroker.storage;

import java.util.List;
import org.raftbroker.message.StoredMessage;

/**
 * The result of one read of a subject.
 *
 * @param messages the messages read, in ascending ID order
 * @param completeTo the last ID that the read covers; covered IDs that were not returned have no
 *     message
 */
public record MessageRange(List<StoredMessage> messages, long completeTo) {
  public static final MessageRange EMPTY = new MessageRange(List.of(), 0);

  public MessageRange {
    messages = List.copyOf(messages);
  }

  /** Returns a lower bound on the subject's head. */
  public long knownHead() {
    return messages.isEmpty()
        ? completeTo
        : Math.max(completeTo, messages.get(messages.size() - 1).id());
  }

  /**
   * Returns whether the read returned no messages because the replica has not reached the given
   * head.
   */
  public boolean isShortOf(long head) {
    return messages.isEmpty() && completeTo < head;
  }
}

package org.raftbroker.storage;

import java.util.List;
import org.raftbroker.message.StoredMessage;

/**
 * The result of one read of a subject.
 *
 * @param messages by rising ids
 * @param completeTo the read covers all ids from its start up to this one: those that are not among
 *     the messages have no message
 */
public record MessageRange(List<StoredMessage> messages, long completeTo) {
  public static final MessageRange EMPTY = new MessageRange(List.of(), 0);

  public MessageRange {
    messages = List.copyOf(messages);
  }

  /** Returns an id that the subject has reached or passed. */
  public long knownHead() {
    return messages.isEmpty()
        ? completeTo
        : Math.max(completeTo, messages.get(messages.size() - 1).id());
  }

  /** Returns whether the read found nothing although the subject has ids that the replica lacks. */
  public boolean isShortOf(long head) {
    return messages.isEmpty() && completeTo < head;
  }
}

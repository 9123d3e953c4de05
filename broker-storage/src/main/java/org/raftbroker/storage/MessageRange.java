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
    return messages.isEmpty() ? completeTo : Math.max(completeTo, messages.getLast().id());
  }

  /**
   * Returns whether the read returned no messages because the replica has not reached the given
   * head.
   */
  public boolean isShortOf(long head) {
    return messages.isEmpty() && completeTo < head;
  }

  /**
   * Returns the messages from an ID on, until their frames add up to {@code maxBytes}, but at least
   * one if there is any.
   */
  public MessageRange slice(long fromId, int maxBytes) {
    int from = 0;
    for (int to = messages.size(); from < to; ) {
      int middle = (from + to) >>> 1;
      if (messages.get(middle).id() < fromId) {
        from = middle + 1;
      } else {
        to = middle;
      }
    }
    int end = from;
    for (long bytes = 0; end < messages.size() && bytes < Math.max(1, maxBytes); end++) {
      bytes += messages.get(end).frame().length;
    }
    return new MessageRange(
        messages.subList(from, end),
        end < messages.size() ? messages.get(end).id() - 1 : Math.max(knownHead(), fromId - 1));
  }
}

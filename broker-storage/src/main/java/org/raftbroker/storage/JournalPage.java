package org.raftbroker.storage;

import java.util.List;
import org.raftbroker.message.Subject;

/**
 * A page of a shard's journal, which lists the IDs of its messages in publish order.
 *
 * @param next where the next page begins
 * @param isLast whether this page reaches the last entry that the replica had applied
 */
public record JournalPage(List<Range> ranges, JournalPosition next, boolean isLast) {
  /**
   * A range of consecutive messages that one log entry published to one subject.
   *
   * @param bytes the total frame size of the messages
   * @param position the journal position before the first message
   */
  public record Range(
      Subject subject, long fromId, long toId, int bytes, JournalPosition position) {
    public int count() {
      return (int) (toId - fromId + 1);
    }
  }
}

package org.raftbroker.storage;

import java.util.List;
import org.raftbroker.message.Subject;

/**
 * A part of a shard's journal, which lists the IDs of its newest messages in publish order.
 *
 * @param next where the next page begins
 * @param isLast whether it reaches the last entry that the replica had applied
 */
public record JournalPage(List<Range> ranges, JournalPosition next, boolean isLast) {
  /**
   * Messages of one subject that an entry published consecutively.
   *
   * @param bytes the size of their frames
   * @param position the position before the first message
   */
  public record Range(
      Subject subject, long fromId, long toId, int bytes, JournalPosition position) {}
}

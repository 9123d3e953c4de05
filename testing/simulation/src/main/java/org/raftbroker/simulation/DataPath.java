package org.raftbroker.simulation;

import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import org.raftbroker.message.FeatureLevel;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.storage.Changes;
import org.raftbroker.storage.JournalPage;
import org.raftbroker.storage.JournalPosition;
import org.raftbroker.storage.ShardReader;

/**
 * A path through the state machine or the store that only some inputs take. Some seed must take
 * each path.
 */
enum DataPath {
  INLINE_FRAME,
  FRAME_IN_MESSAGE_LOG,
  LONG_RUN,
  EARLIER_LEVEL,
  RESERVATION,
  EXPIRY,
  SHORT_REMOVAL,
  LONG_REMOVAL,
  FORGOTTEN_SUBJECT,
  DEAD_LETTER,
  RESEND,
  SPLIT,
  EVICTION,
  CONFLICT,
  PUBLISH_TIMEOUT;

  /** From this many consecutive messages, the store writes and deletes them as a range. */
  static final int RUN_MESSAGES = 16;

  /**
   * Returns the paths of an entry that has just been written. {@code start} is the journal's end
   * before the entry.
   */
  static List<DataPath> takenBy(Changes changes, ShardReader store, JournalPosition start) {
    int logged = changes.messages().isEmpty() ? 0 : framesInMessageLog(store, start);
    return EnumSet.allOf(DataPath.class).stream()
        .filter(path -> path.isTakenBy(changes, store, logged))
        .toList();
  }

  private boolean isTakenBy(Changes changes, ShardReader store, int loggedFrames) {
    int messages = changes.messages().size();
    boolean isCurrent = changes.level() == FeatureLevel.supported();
    return switch (this) {
      case INLINE_FRAME -> isCurrent && loggedFrames < messages;
      case FRAME_IN_MESSAGE_LOG -> loggedFrames > 0;
      case LONG_RUN -> isCurrent && changes.subjects().size() == 1 && messages >= RUN_MESSAGES;
      case EARLIER_LEVEL -> !isCurrent && messages > 0;
      case RESERVATION -> !changes.reserved().isEmpty();
      case EXPIRY -> !changes.expiredMessages().isEmpty();
      case SHORT_REMOVAL -> changes.kept().removed().stream().anyMatch(range -> !isLong(range));
      case LONG_REMOVAL -> changes.kept().removed().stream().anyMatch(DataPath::isLong);
      case FORGOTTEN_SUBJECT -> !changes.kept().forgotten().isEmpty();
      case DEAD_LETTER ->
          changes.groups().deadLetters().values().stream().anyMatch(Optional::isPresent);
      case RESEND -> !changes.groups().resent().isEmpty();
      case SPLIT -> store.split().isPruning();
      case EVICTION -> !changes.tier().evicted().isEmpty();
      case CONFLICT, PUBLISH_TIMEOUT -> false; // changes nothing, so the client records it
    };
  }

  private static boolean isLong(Changes.RemovedRange range) {
    return range.messages() >= RUN_MESSAGES;
  }

  /** Counts the frames that a prefetch finds, because it reads only the message log. */
  private static int framesInMessageLog(ShardReader store, JournalPosition start) {
    JournalPage page =
        store.journal(start, SubjectPattern.of(">"), store.split().range(), Integer.MAX_VALUE);
    return page == null
        ? 0
        : store.prefetch(page.ranges()).values().stream().mapToInt(List::size).sum();
  }
}

package org.raftbroker.engine.subscription.pattern;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.raftbroker.message.PatternIndex;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.message.SubjectPattern;
import org.raftbroker.storage.JournalPosition;

/**
 * Wakes the readers of one shard's journal when a message for their pattern is applied, and tells
 * them how far they can skip. So a quiet pattern reads nothing of a busy journal. Any thread.
 */
final class JournalWaiters {
  /** Pattern comparisons per entry. Beyond them, all readers search the entry on their threads. */
  private static final int MAX_COMPARISONS = 250_000;

  /** A reader's registration, with a position before which nothing has matched since. */
  final class Waiter implements AutoCloseable {
    private final SubjectPattern pattern;
    private final CompletableFuture<JournalPosition> position = new CompletableFuture<>();

    private Waiter(SubjectPattern pattern) {
      this.pattern = pattern;
    }

    /** Completes on the apply thread, or when it is closed. */
    CompletableFuture<JournalPosition> position() {
      return position;
    }

    @Override
    public void close() {
      synchronized (JournalWaiters.this) {
        waiting.remove(pattern, this);
        position.complete(end);
      }
    }
  }

  // Guarded by "this".
  private final PatternIndex<Waiter> waiting = new PatternIndex<>();
  private JournalPosition end = JournalPosition.at(0);

  synchronized Waiter await(SubjectPattern pattern) {
    Waiter waiter = new Waiter(pattern);
    waiting.add(pattern, waiter);
    return waiter;
  }

  /**
   * @param journalEnd returns the position after the entry of these messages
   */
  synchronized void applied(List<StoredMessage> messages, Supplier<JournalPosition> journalEnd) {
    if (waiting.isEmpty()) {
      return;
    }
    JournalPosition after = journalEnd.get();
    Set<Waiter> matched = new LinkedHashSet<>();
    Subject previous = null;
    int comparisons = 0;
    for (StoredMessage message : messages) {
      if (!message.subject().equals(previous)) {
        previous = message.subject();
        comparisons += waiting.forEachMatch(previous, matched::add);
      }
      if (comparisons > MAX_COMPARISONS) {
        matched.addAll(waiting.values());
        break;
      }
    }
    end = new JournalPosition(after.timeMillis(), after.logIndex() - 1, 0);
    matched.forEach(Waiter::close);
    end = after;
  }

  /**
   * Lets all waiting readers resume where they were, because the store has messages that were never
   * reported.
   */
  synchronized void skippedAhead() {
    end = JournalPosition.at(0);
    waiting.values().forEach(Waiter::close);
  }
}

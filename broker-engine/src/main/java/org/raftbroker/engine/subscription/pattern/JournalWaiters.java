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
 * them how far they can skip. A reader whose pattern has no traffic therefore never has to scan a
 * busy journal. Thread-safe.
 */
final class JournalWaiters {
  /**
   * Maximum number of pattern comparisons per entry. Beyond this limit, all readers scan the entry
   * on their own threads.
   */
  private static final int MAX_COMPARISONS = 250_000;

  /**
   * A waiting journal reader. Tracks the position up to which no message has matched the reader's
   * pattern.
   */
  final class Waiter implements AutoCloseable {
    private final SubjectPattern pattern;
    private final CompletableFuture<JournalPosition> position = new CompletableFuture<>();

    private Waiter(SubjectPattern pattern) {
      this.pattern = pattern;
    }

    /**
     * Returns the position from which to resume reading. The future completes on the apply thread,
     * or when the waiter is closed.
     */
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
   * @param journalEnd supplies the journal position after the log entry that contains these
   *     messages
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
   * Wakes all waiting readers at their previous positions. Called when messages were added to the
   * store without a notification.
   */
  synchronized void skippedAhead() {
    end = JournalPosition.at(0);
    waiting.values().forEach(Waiter::close);
  }
}

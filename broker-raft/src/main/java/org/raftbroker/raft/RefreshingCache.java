package org.raftbroker.raft;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.time.Scheduler;

/**
 * An LRU cache of responses from other nodes, for callers that cannot wait. A lookup returns the
 * cached value immediately, and refreshes it in the background if it is more than a second old.
 * Until the first response arrives, lookups return a placeholder that means "not known yet".
 * Thread-safe; never blocks.
 */
final class RefreshingCache<K, V> {
  private static final long FRESH_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final Scheduler time;
  private final int maxAnswers;
  private final V unknown;
  private final Function<K, CompletableFuture<V>> ask;

  // Guarded by "this".
  private final Map<K, Answer> answerByKey = new LinkedHashMap<>(16, 0.75f, true);

  RefreshingCache(
      Scheduler time, int maxAnswers, V unknown, Function<K, CompletableFuture<V>> ask) {
    this.time = time;
    this.maxAnswers = maxAnswers;
    this.unknown = unknown;
    this.ask = ask;
  }

  V get(K key) {
    Answer answer;
    synchronized (this) {
      answer = answerByKey.get(key);
      if (answer == null) {
        answer = new Answer(unknown);
        answerByKey.put(key, answer);
        if (answerByKey.size() > maxAnswers) {
          answerByKey.remove(answerByKey.keySet().iterator().next());
        }
      }
    }
    if (answer.isToBeAsked()) {
      Answer asked = answer;
      var unused = ask.apply(key).whenComplete(asked::answered);
    }
    return answer.value;
  }

  private final class Answer {
    volatile V value;

    // Guarded by "this".
    private boolean asking;
    private long answeredNanos = time.nanoTime() - FRESH_NANOS;

    Answer(V value) {
      this.value = value;
    }

    synchronized boolean isToBeAsked() {
      if (asking || time.nanoTime() - answeredNanos < FRESH_NANOS) {
        return false;
      }
      asking = true;
      return true;
    }

    /** Records a response or a failure. In both cases, the next refresh is delayed. */
    synchronized void answered(@Nullable V answer, @Nullable Throwable failure) {
      asking = false;
      answeredNanos = time.nanoTime();
      if (answer != null) {
        value = answer;
      }
    }
  }
}

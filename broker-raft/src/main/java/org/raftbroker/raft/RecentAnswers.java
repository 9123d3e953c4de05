package org.raftbroker.raft;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.raftbroker.time.Scheduler;

/**
 * The latest answers of other nodes, for callers that cannot wait. A caller gets the last answer at
 * once; if it is older than a second, a new one is requested in the background. Until the first
 * answer arrives, callers get a value that means "not known yet". Above the limit, the least
 * recently used answer is dropped. Any thread; never blocks.
 */
final class RecentAnswers<K, V> {
  private static final long FRESH_NANOS = TimeUnit.SECONDS.toNanos(1);

  private final Scheduler time;
  private final int maxAnswers;
  private final V unknown;
  private final Function<K, CompletableFuture<V>> ask;

  // Guarded by "this".
  private final Map<K, Answer> answerByKey = new LinkedHashMap<>(16, 0.75f, true);

  RecentAnswers(Scheduler time, int maxAnswers, V unknown, Function<K, CompletableFuture<V>> ask) {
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

    /** Records an answer or a failure; neither is followed by a new request at once. */
    synchronized void answered(@Nullable V answer, @Nullable Throwable failure) {
      asking = false;
      answeredNanos = time.nanoTime();
      if (answer != null) {
        value = answer;
      }
    }
  }
}

package org.raftbroker.raft.read;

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
  private final int maxResponses;
  private final V unknown;
  private final Function<K, CompletableFuture<V>> ask;

  // Guarded by "this".
  private final Map<K, Response> responseByKey = new LinkedHashMap<>(16, 0.75f, true);

  RefreshingCache(
      Scheduler time, int maxResponses, V unknown, Function<K, CompletableFuture<V>> ask) {
    this.time = time;
    this.maxResponses = maxResponses;
    this.unknown = unknown;
    this.ask = ask;
  }

  V get(K key) {
    Response response;
    synchronized (this) {
      response = responseByKey.get(key);
      if (response == null) {
        response = new Response(unknown);
        responseByKey.put(key, response);
        if (responseByKey.size() > maxResponses) {
          responseByKey.remove(responseByKey.keySet().iterator().next());
        }
      }
    }
    if (response.needsRefresh()) {
      Response asked = response;
      var _ = ask.apply(key).whenComplete(asked::responded);
    }
    return response.value;
  }

  private final class Response {
    volatile V value;

    // Guarded by "this".
    private boolean asking;
    private long responseNanos = time.nanoTime() - FRESH_NANOS;

    Response(V value) {
      this.value = value;
    }

    synchronized boolean needsRefresh() {
      if (asking || time.nanoTime() - responseNanos < FRESH_NANOS) {
        return false;
      }
      asking = true;
      return true;
    }

    /**
     * Records the result of a refresh. The next refresh is delayed whether or not this refresh
     * succeeded.
     */
    synchronized void responded(@Nullable V response, @Nullable Throwable failure) {
      asking = false;
      responseNanos = time.nanoTime();
      if (response != null) {
        value = response;
      }
    }
  }
}

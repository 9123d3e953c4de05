package org.raftbroker.storage.cassandra;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.cql.AsyncResultSet;
import com.datastax.oss.driver.api.core.cql.SimpleStatement;
import com.datastax.oss.driver.api.core.metadata.Node;
import com.datastax.oss.driver.api.core.metadata.NodeStateListenerBase;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.raftbroker.storage.Archive.Durability;
import org.raftbroker.storage.Archive.Receipt;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Determines when a write that Cassandra has acknowledged would survive a power failure. By
 * default, Cassandra fsyncs its commit log only every 10 seconds ({@code commitlog_sync:
 * periodic}), and acknowledges writes before that. Thread-safe and non-blocking.
 */
final class CommitLog extends NodeStateListenerBase {
  private static final Logger log = LoggerFactory.getLogger(CassandraArchive.class);

  private static final long DEFAULT_NANOS = TimeUnit.SECONDS.toNanos(10);

  /**
   * The number of commit log sync periods after which a write is durable. Two are enough, because
   * Cassandra delays writes when an fsync is late by half a period.
   */
  private static final int PERIODS = 2;

  private static final String SETTINGS =
      "SELECT name, value FROM system_views.settings WHERE name IN"
          + " ('commitlog_sync', 'commitlog_sync_period', 'commitlog_sync_period_in_ms')";

  private static final Pattern MILLIS = Pattern.compile("(\\d+)(ms|s)?");

  private final IndexRows index;
  private final AtomicLong outages = new AtomicLong();
  private volatile long longestPeriodNanos = DEFAULT_NANOS;
  private volatile @Nullable CqlSession session;

  CommitLog(IndexRows index) {
    this.index = index;
  }

  Receipt receipt() {
    return new Receipt(System.nanoTime(), outages.get());
  }

  Durability durability(Receipt receipt) {
    if (receipt.outages() != outages.get()) {
      return Durability.LOST;
    }
    return System.nanoTime() - receipt.nanos() > PERIODS * longestPeriodNanos
        ? Durability.DURABLE
        : Durability.PENDING;
  }

  /** Reads the nodes' configuration through this session, now and whenever a node returns. */
  void follow(CqlSession current) {
    session = current;
    learn(current);
  }

  /** Queries the configuration again, because it may have changed while the node was down. */
  @Override
  public void onUp(Node node) {
    CqlSession ready = session;
    if (ready != null) {
      learn(ready);
    }
  }

  /** Asks every node for its configuration, and assumes the default if a node does not respond. */
  private void learn(CqlSession session) {
    List<CompletableFuture<Long>> periods = new ArrayList<>();
    for (Node node : session.getMetadata().getNodes().values()) {
      periods.add(
          session
              .executeAsync(SimpleStatement.newInstance(SETTINGS).setNode(node))
              .handle((rows, failure) -> failure == null ? periodNanos(rows) : DEFAULT_NANOS)
              .toCompletableFuture());
    }
    var _ =
        CompletableFuture.allOf(periods.toArray(CompletableFuture[]::new))
            .thenRun(() -> learned(periods.stream().mapToLong(CompletableFuture::join).max()));
  }

  private void learned(OptionalLong longest) {
    longestPeriodNanos = longest.orElse(DEFAULT_NANOS);
    log.atDebug()
        .addKeyValue("millis", TimeUnit.NANOSECONDS.toMillis(longestPeriodNanos))
        .log("maximum commit log sync period of the archive");
  }

  private static long periodNanos(AsyncResultSet rows) {
    Map<String, String> settings = new HashMap<>();
    rows.currentPage().forEach(row -> settings.put(row.getString(0), row.getString(1)));
    if (!settings.getOrDefault("commitlog_sync", "periodic").equals("periodic")) {
      return 0; // batch and group modes acknowledge after the fsync
    }
    String period =
        settings.getOrDefault(
            "commitlog_sync_period", settings.getOrDefault("commitlog_sync_period_in_ms", ""));
    Matcher matcher = MILLIS.matcher(period);
    if (!matcher.matches()) {
      return DEFAULT_NANOS;
    }
    long number = Long.parseLong(matcher.group(1));
    return "s".equals(matcher.group(2))
        ? TimeUnit.SECONDS.toNanos(number)
        : TimeUnit.MILLISECONDS.toNanos(number);
  }

  @Override
  public void onDown(Node node) {
    onOutage();
  }

  /** Records that Cassandra may have lost the writes that were not durable yet. */
  void onOutage() {
    outages.incrementAndGet();
    index.forget();
  }

  @Override
  public void onRemove(Node node) {
    onDown(node);
  }

  @Override
  public void close() {}
}

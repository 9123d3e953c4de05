package org.raftbroker.storage.cassandra;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.DriverException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.raftbroker.storage.Archive.Durability;
import org.raftbroker.storage.Archive.Receipt;
import org.raftbroker.time.SystemScheduler;

/** Tests how the connection opens and replaces driver sessions. */
@ExtendWith(WithCassandra.class)
@Tag("slow")
final class CassandraConnectionTest {
  private static final Duration RESTART = Duration.ofMinutes(2);

  private final CommitLog commitLog = new CommitLog(new IndexRows());
  private final List<CqlSession> opened = new CopyOnWriteArrayList<>();
  private final CompletableFuture<Void> replacing = new CompletableFuture<>();

  /** Regression test: requests failed again just after the first one had succeeded. */
  @Test
  void keepsASessionThatReconnectsWhileItsReplacementOpens(CassandraServer server) {
    CassandraConfig config = server.config();
    server.archive(config).close();
    try (Connection connection = connection(config)) {
      connection.refresh().join();
      CqlSession first = connection.connected().session();

      server.stop();
      CompletableFuture<Void> check;
      try {
        await()
            .until(() ->
                first.getMetadata().getNodes().values().stream()
                    .allMatch(node -> node.getOpenConnections() == 0));
        check = connection.refresh();
        assertThat(replacing).succeedsWithin(RESTART);
      } finally {
        server.start();
      }

      assertThat(check).succeedsWithin(RESTART);
      assertThat(connection.connected().session()).isSameAs(first);
      assertThat(responds(first)).isTrue();
      assertThat(opened.get(1).closeFuture()).succeedsWithin(RESTART);
    }
  }

  /** The server syncs every 200 ms. With Cassandra's default period, a write would take 20 s. */
  @Test
  void readsTheCommitLogSyncPeriodThroughANewSession(CassandraServer server) {
    CassandraConfig config = server.config();
    server.archive(config).close();
    try (Connection connection = connection(config)) {
      connection.refresh().join();

      Receipt receipt = commitLog.receipt();

      await()
          .atMost(Duration.ofSeconds(15))
          .until(() -> commitLog.durability(receipt) == Durability.DURABLE);
    }
  }

  private Connection connection(CassandraConfig config) {
    return new Connection(
        config,
        () -> openAfterTheFirstSessionResponds(config),
        commitLog,
        new DriverFailure(config),
        new Outage(config.where(), System::nanoTime),
        () -> CassandraServer.UNCLAIMED,
        SystemScheduler.create("test", 1));
  }

  private CqlSession openAfterTheFirstSessionResponds(CassandraConfig config) {
    if (!opened.isEmpty()) {
      replacing.complete(null);
      await()
          .atMost(RESTART)
          .ignoreExceptionsInstanceOf(DriverException.class)
          .until(() -> responds(opened.getFirst()));
    }
    opened.add(new SessionFactory(config, commitLog).open());
    return opened.getLast();
  }

  private static boolean responds(CqlSession session) {
    return session.execute("SELECT key FROM system.local").one() != null;
  }
}

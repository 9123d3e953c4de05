package org.raftbroker.storage.cassandra;

import static org.assertj.core.api.Assertions.assertThat;
import static org.raftbroker.storage.cassandra.Messages.messages;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.config.Address;
import org.raftbroker.localservers.CassandraSettings;
import org.raftbroker.localservers.LocalCassandra;
import org.raftbroker.message.StoredMessage;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.ArchiveException;

/** Tests a Cassandra outage and recovery while the archive stays open. */
@ExtendWith(WithCassandra.class)
@Tag("slow")
final class CassandraOutageTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(2);

  /** Extra timeout margin for slow test machines. */
  private static final Duration LATE = Duration.ofSeconds(5);

  private static final Subject ORDERS = new Subject("orders");
  private static final List<StoredMessage> WRITTEN = messages(ORDERS, 1, 3_000);
  private static final List<StoredMessage> MORE = messages(ORDERS, 3_001, 3_100);

  @Test
  void requestsTimeOutWhileServerIsUnresponsiveAndSucceedAfterwards(CassandraServer server) {
    CassandraConfig config = server.config("silent", CassandraServer.LOGIN, TIMEOUT);
    try (CassandraArchive archive = server.archive(config)) {
      archive.write(WRITTEN, subject -> 1, 0).join();

      server.pause();
      try {
        assertFailsInTime(
            () -> archive.write(WRITTEN, subject -> 1, 0), "a write of 3000 messages");
        assertFailsInTime(() -> archive.message(ORDERS, 1), "a message read");
        assertFailsInTime(() -> archive.read(ORDERS, 1, 10, 1_000), "a message read");
        assertFailsInTime(() -> archive.firstIdAtOrAfter(ORDERS, 1, 10, 5), "a message read");
      } finally {
        server.resume();
      }

      CassandraServer.awaitResponse(archive);
      archive.write(MORE, subject -> 1, 0).join();
      assertThat(archive.read(ORDERS, 1, 3_100, Integer.MAX_VALUE).join().messages())
          .hasSize(3_100);
    }
  }

  @Test
  void reconnectsToRestartedServerWithDataIntact(CassandraServer server) {
    CassandraConfig config = server.config("down", CassandraServer.LOGIN, TIMEOUT);
    try (CassandraArchive before = server.archive(config)) {
      before.write(WRITTEN, subject -> 1, 0).join();

      server.stop();
      CassandraArchive during;
      try {
        during = CassandraServer.connect(config);
        assertFailsInTime(() -> during.message(ORDERS, 1), "Cassandra at");
        assertFailsInTime(() -> before.message(ORDERS, 1), "Cassandra at");
        assertFailsInTime(() -> before.write(MORE, subject -> 1, 0), "Cassandra at");
      } finally {
        server.start();
      }

      try (during) {
        for (CassandraArchive archive : List.of(before, during)) {
          CassandraServer.awaitResponse(archive);
          archive.write(MORE, subject -> 1, 0).join();
          assertThat(archive.read(ORDERS, 1, 3_100, Integer.MAX_VALUE).join().messages())
              .hasSize(3_100);
        }
      }
    }
  }

  /**
   * Regression test: the driver only retried the address that it had connected to, until the broker
   * restarted.
   */
  @Test
  void fallsBackToContactPointsWhenAllNodeAddressesChange(@TempDir Path directory) {
    List<CassandraSettings> places =
        List.of(CassandraSettings.onFreePorts(directory), CassandraSettings.onFreePorts(directory));
    CassandraConfig config =
        new CassandraConfig(
            places.stream().map(place -> new Address("127.0.0.1", place.cqlPort())).toList(),
            "datacenter1",
            "moved",
            1,
            Consistency.ONE,
            Credentials.NONE,
            null,
            Duration.ofSeconds(30));
    try (CassandraArchive archive = CassandraServer.connect(config)) {
      try (LocalCassandra before = LocalCassandra.start(places.get(0))) {
        archive.create().join();
        assertThat(archive.write(MORE, subject -> 1, 0))
            .as(before.contactPoint())
            .succeedsWithin(config.requestTimeout());
      }

      try (LocalCassandra after = LocalCassandra.start(places.get(1))) {
        CassandraServer.awaitResponse(archive);
        assertThat(archive.message(ORDERS, 3_001).join()).as(after.contactPoint()).isNotNull();
      }
    }
  }

  private static void assertFailsInTime(
      Supplier<CompletableFuture<?>> request, String partOfMessage) {
    long before = System.nanoTime();
    CompletableFuture<?> future = request.get();
    assertThat(Duration.ofNanos(System.nanoTime() - before))
        .as("the caller is not held up")
        .isLessThan(TIMEOUT);
    assertThat(future)
        .failsWithin(TIMEOUT.plus(LATE).toMillis(), TimeUnit.MILLISECONDS)
        .withThrowableThat()
        .havingCause()
        .isInstanceOf(ArchiveException.class)
        .withMessageContaining(partOfMessage);
  }
}

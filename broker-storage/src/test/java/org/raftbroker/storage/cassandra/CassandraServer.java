package org.raftbroker.storage.cassandra;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.config.DefaultDriverOption;
import com.datastax.oss.driver.api.core.config.DriverConfigLoader;
import io.netty.pkitesting.X509Bundle;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import org.raftbroker.config.Address;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.Password;
import org.raftbroker.testservers.TestServer;
import org.raftbroker.testservers.TestServers;
import org.raftbroker.time.SystemScheduler;
import org.raftbroker.tls.SelfSigned;

/** A real Cassandra server with password authentication, and a factory for archives. */
final class CassandraServer implements AutoCloseable {
  static final Credentials LOGIN = new Credentials("cassandra", Password.of("cassandra"));

  /** The keyspace owner for a single-node cluster below feature level 3. */
  static final KeyspaceOwner UNCLAIMED = new KeyspaceOwner("ours", KeyspaceOwner.Claim.OPTIONAL, 1);

  /** A generous timeout, so that the tests pass on a busy machine. */
  private static final Duration SLOW = Duration.ofSeconds(60);

  private final Path directory;
  private final TestServer server;
  private final AtomicInteger keyspaces = new AtomicInteger();

  CassandraServer() {
    try {
      directory = Files.createTempDirectory(Path.of("target"), "cassandra-");
      X509Bundle own = SelfSigned.forLoopback();
      Files.writeString(
          directory.resolve("tls.pem"), own.getPrivateKeyPEM() + own.getCertificatePEM());
      Files.writeString(directory.resolve("ca.crt"), own.getCertificatePEM());
      server = TestServers.cassandraWithPasswords(directory);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Returns the CA of the server's certificate. Skips the test if the server is a container. */
  Path caFile() {
    assumeTrue(
        Files.exists(directory.resolve("cassandra.yaml")),
        "skipped: TLS needs Cassandra as a process");
    return directory.resolve("ca.crt");
  }

  /** Returns the server's log. Skips the test if the server is a container. */
  Path logFile() {
    Path log = directory.resolve("cassandra.log");
    assumeTrue(Files.exists(log), "skipped: the log needs Cassandra as a process");
    return log;
  }

  /** Returns a configuration with a new keyspace. */
  CassandraConfig config() {
    return config("test_" + keyspaces.incrementAndGet(), LOGIN, Duration.ofSeconds(10));
  }

  CassandraConfig config(String keyspace, Credentials credentials, Duration requestTimeout) {
    return new CassandraConfig(
        List.of(new Address("127.0.0.1", server.port())),
        "datacenter1",
        keyspace,
        0,
        Consistency.LOCAL_QUORUM,
        credentials,
        null,
        requestTimeout);
  }

  /** Returns a connected archive. */
  CassandraArchive archive(CassandraConfig config) {
    CassandraArchive archive = connect(config);
    // Cassandra does not create the superuser until a few seconds after startup.
    await().atMost(SLOW).untilAsserted(() -> assertThat(archive.create()).succeedsWithin(SLOW));
    return archive;
  }

  static CassandraArchive connect(CassandraConfig config) {
    return CassandraArchive.connect(
        config, () -> UNCLAIMED, SystemScheduler.create("test", 1), 4 << 20);
  }

  static void awaitResponse(CassandraArchive archive) {
    await().atMost(SLOW).until(() -> responses(archive));
  }

  private static boolean responses(CassandraArchive archive) throws InterruptedException {
    try {
      archive.message(new Subject("nothing"), 1).get();
      return true;
    } catch (ExecutionException e) {
      return false;
    }
  }

  /** Returns a driver session, to check what the archive has written. */
  CqlSession session() {
    return CqlSession.builder()
        .addContactPoint(new InetSocketAddress(InetAddress.getLoopbackAddress(), server.port()))
        .withLocalDatacenter("datacenter1")
        .withAuthCredentials("cassandra", "cassandra")
        .withConfigLoader(
            DriverConfigLoader.programmaticBuilder()
                .withDuration(DefaultDriverOption.REQUEST_TIMEOUT, SLOW)
                .build())
        .build();
  }

  void stop() {
    server.stop();
  }

  void start() {
    server.start();
  }

  /** Pauses the server: it keeps its connections, but does not respond. */
  void pause() {
    server.pause();
  }

  void resume() {
    server.resume();
  }

  @Override
  public void close() {
    server.close();
  }
}

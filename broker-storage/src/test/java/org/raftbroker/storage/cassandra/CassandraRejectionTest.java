package org.raftbroker.storage.cassandra;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.raftbroker.storage.cassandra.Messages.messages;

import com.datastax.oss.driver.api.core.CqlSession;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.function.BiFunction;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.raftbroker.config.Address;
import org.raftbroker.config.Secret;
import org.raftbroker.localservers.PortBlock;
import org.raftbroker.message.Subject;
import org.raftbroker.storage.ArchiveException;
import org.raftbroker.storage.Password;
import org.raftbroker.time.Scheduler;
import org.raftbroker.time.SystemScheduler;
import org.raftbroker.tls.SelfSigned;

/** Tests that an unusable archive reports actionable errors. */
@ExtendWith(WithCassandra.class)
@Tag("slow")
final class CassandraRejectionTest {
  private static final Duration TIMEOUT = Duration.ofSeconds(10);
  private static final Subject ORDERS = new Subject("orders");

  @Test
  void reportsWrongPasswordWithoutRevealingIt(CassandraServer server) {
    CassandraConfig wrong =
        server.config("refused", new Credentials("cassandra", Password.of("s3cret")), TIMEOUT);

    String message = awaitRejection(wrong);

    assertThat(message)
        .contains(server.config().where(), "rejected the credentials of \"cassandra\"")
        .contains("cassandra.username and cassandra.password")
        .doesNotContain("s3cret");
  }

  @Test
  void authenticatesWithMutualTls(CassandraServer server, @TempDir Path directory)
      throws IOException {
    Path pem = server.caFile().resolveSibling("tls.pem");
    Credentials mutual =
        new Credentials("cassandra", Password.of("cassandra"), server.caFile(), pem);
    BiFunction<Path, Credentials, CassandraConfig> trusting =
        (ca, login) ->
            new CassandraConfig(
                server.config().contactPoints(),
                "datacenter1",
                "shared",
                0,
                Consistency.LOCAL_QUORUM,
                login,
                ca,
                TIMEOUT);
    Path other =
        Files.writeString(
            directory.resolve("ca.crt"), SelfSigned.forLoopback().getCertificatePEM());

    server.archive(trusting.apply(server.caFile(), mutual)).close();
    assertThat(awaitRejection(trusting.apply(other, mutual))).contains("cassandra.caFile");
    assertThat(awaitRejection(trusting.apply(server.caFile(), CassandraServer.LOGIN)))
        .as("without a client certificate")
        .contains(server.config().where());
  }

  @Test
  void reportsMissingCredentials(CassandraServer server) {
    assertThat(awaitRejection(server.config("refused", Credentials.NONE, TIMEOUT)))
        .contains("requires authentication", "cassandra.username and cassandra.password");
  }

  @Test
  void wrongDatacenterErrorListsAvailableDatacenters(CassandraServer server) {
    CassandraConfig right = server.config("shared", CassandraServer.LOGIN, TIMEOUT);
    CassandraConfig wrong =
        new CassandraConfig(
            right.contactPoints(),
            "mars",
            right.keyspace(),
            0,
            Consistency.LOCAL_QUORUM,
            CassandraServer.LOGIN,
            null,
            TIMEOUT);

    assertThat(awaitRejection(wrong))
        .contains("no datacenter \"mars\"", "[datacenter1]", "cassandra.localDatacenter");
  }

  @Test
  void doesNotModifyNewerTables(CassandraServer server) {
    CassandraConfig config = server.config();
    server.archive(config).close();
    try (CqlSession session = server.session()) {
      session.execute(
          "INSERT INTO "
              + config.keyspace()
              + ".schema_version (name, version) VALUES ('archive', 99)");
    }

    assertThat(awaitRejection(config))
        .contains("feature level 99", "keyspace " + config.keyspace(), "run a newer version");
  }

  @Test
  void doesNotModifyForeignTables(CassandraServer server) {
    CassandraConfig config = server.config();
    try (CqlSession session = server.session()) {
      session.execute(
          "CREATE KEYSPACE "
              + config.keyspace()
              + " WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
      session.execute("CREATE TABLE " + config.keyspace() + ".messages (a int PRIMARY KEY)");
    }

    assertThat(awaitRejection(config))
        .contains("a table messages", "that was not created by a broker");
  }

  @Test
  void reportsReplicationFactorAboveNodeCount(CassandraServer server) {
    CassandraConfig free = server.config();
    CassandraConfig three =
        new CassandraConfig(
            free.contactPoints(),
            "datacenter1",
            free.keyspace(),
            3,
            Consistency.LOCAL_QUORUM,
            CassandraServer.LOGIN,
            null,
            TIMEOUT);

    assertThat(awaitRejection(three))
        .contains("1 of the 2 replicas that LOCAL_QUORUM needs", "replication of keyspace");
  }

  @Test
  void reportsUnreachableServer() throws IOException {
    int port = PortBlock.onePort();
    CassandraConfig nowhere =
        new CassandraConfig(
            List.of(new Address("127.0.0.1", port)),
            "datacenter1",
            "nowhere",
            0,
            Consistency.ONE,
            Credentials.NONE,
            null,
            TIMEOUT);

    assertThat(awaitRejection(nowhere))
        .contains("Cassandra at 127.0.0.1:" + port, "cannot be reached");
  }

  @Test
  void brokersCanCreateTablesConcurrently(CassandraServer server) {
    CassandraConfig config = server.config();
    List<CassandraArchive> archives = new ArrayList<>();
    for (int i = 0; i < 3; i++) {
      archives.add(CassandraServer.connect(config));
    }
    try {
      archives.stream().map(CassandraArchive::create).toList().forEach(CompletableFuture::join);

      archives.get(0).write(messages(ORDERS, 1, 100), subject -> 1, 0).join();

      for (CassandraArchive archive : archives) {
        assertThat(archive.read(ORDERS, 1, 100, Integer.MAX_VALUE).join().messages()).hasSize(100);
      }
    } finally {
      archives.forEach(CassandraArchive::close);
    }
  }

  /**
   * Regression test: a node created a mistyped keyspace, and then treated all archived messages as
   * expired.
   */
  @Test
  void reportsAMissingKeyspaceInsteadOfCreatingIt(CassandraServer server) {
    try (Scheduler scheduler = SystemScheduler.create("test", 1);
        CassandraArchive archive =
            CassandraArchive.connect(
                server.config("mistyped", CassandraServer.LOGIN, TIMEOUT),
                () -> CassandraServer.UNCLAIMED,
                scheduler,
                4 << 20)) {
      await()
          .atMost(Duration.ofSeconds(60))
          .untilAsserted(() ->
              assertThat(scheduler.tasks().problems())
                  .anyMatch(problem -> problem.contains("no archive in keyspace mistyped")));

      assertThat(archive.message(ORDERS, 1)).isCompletedExceptionally();
    }
  }

  @Test
  void readsThePasswordFileForEachConnection(CassandraServer server, @TempDir Path directory)
      throws IOException {
    server.archive(server.config("shared", CassandraServer.LOGIN, TIMEOUT)).close();
    Path file = directory.resolve("password");
    Credentials login = new Credentials("cassandra", new Password(new Secret(""), file));
    try (CassandraArchive archive =
        CassandraServer.connect(server.config("shared", login, TIMEOUT))) {
      assertThat(failure(archive.create())).contains("cannot read passwordFile " + file);
      Files.writeString(file, "outdated\n");
      assertThat(failure(archive.create())).contains("rejected the credentials");

      Files.writeString(file, "cassandra\n");

      CassandraServer.awaitResponse(archive);
    }
  }

  @Test
  void rejectsRequestsAfterClose(CassandraServer server) {
    CassandraArchive archive =
        server.archive(server.config("shared", CassandraServer.LOGIN, TIMEOUT));
    archive.close();
    archive.close();

    assertThat(failure(archive.message(ORDERS, 1))).isEqualTo("the archive is closed");
  }

  /** Tries to create the archive for a new cluster, and returns the error message. */
  private static String awaitRejection(CassandraConfig config) {
    try (CassandraArchive archive = CassandraServer.connect(config)) {
      return failure(archive.create());
    }
  }

  private static String failure(CompletableFuture<?> request) {
    try {
      request.get();
      throw new AssertionError("the archive works");
    } catch (ExecutionException e) {
      Throwable cause = e.getCause();
      assertThat(cause).isInstanceOf(ArchiveException.class);
      return String.valueOf(cause == null ? null : cause.getMessage());
    } catch (InterruptedException e) {
      throw new AssertionError(e);
    }
  }
}

package org.raftbroker.storage.postgres;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.stream.Stream;
import org.raftbroker.localservers.PortBlock;

/**
 * A real PgBouncer in front of {@link TestPostgres} that discards all session state after each
 * transaction.
 */
final class PgBouncer implements AutoCloseable {
  private final int port = PortBlock.onePort();
  private final Process process;

  /** Starts the process, or skips the test if it is not installed. */
  PgBouncer() throws IOException {
    Optional<Path> program =
        Stream.of("/usr/sbin", "/usr/local/bin")
            .map(directory -> Path.of(directory, "pgbouncer"))
            .filter(Files::isExecutable)
            .findFirst();
    assumeTrue(program.isPresent(), "skipped: needs PgBouncer");
    Path directory = Files.createTempDirectory(Path.of("target"), "pgbouncer-");
    Path settings =
        Files.writeString(
            directory.resolve("pgbouncer.ini"),
            """
            [databases]
            raftbroker = host=127.0.0.1 port=%s user=raftbroker password=raftbroker
            [pgbouncer]
            listen_addr = 127.0.0.1
            listen_port = %s
            unix_socket_dir =
            auth_type = any
            pool_mode = transaction
            server_reset_query_always = 1
            ignore_startup_parameters = extra_float_digits
            %s
            """
                .formatted(
                    TestPostgres.port(),
                    port,
                    System.getProperty("user.name").equals("root") ? "user = nobody" : ""));
    Path log = directory.resolve("log");
    process =
        new ProcessBuilder(program.orElseThrow().toString(), settings.toString())
            .redirectError(log.toFile())
            .start();
    await().untilAsserted(() -> assertThat(log).content().contains("process up"));
  }

  String url() {
    return "jdbc:postgresql://127.0.0.1:" + port + "/raftbroker";
  }

  @Override
  public void close() {
    process.destroyForcibly();
  }
}

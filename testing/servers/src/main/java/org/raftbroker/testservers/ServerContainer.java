package org.raftbroker.testservers;

import com.github.dockerjava.api.DockerClient;
import java.time.Duration;
import java.util.List;
import java.util.function.UnaryOperator;
import org.raftbroker.localservers.PortBlock;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.wait.strategy.Wait;
import org.testcontainers.containers.wait.strategy.WaitStrategy;
import org.testcontainers.images.builder.Transferable;
import org.testcontainers.utility.DockerImageName;

/**
 * A server in a container. This class chooses the host port, because Docker would choose a
 * different port at each start.
 */
final class ServerContainer implements TestServer {
  static final String CASSANDRA_IMAGE = "docker.io/library/cassandra:5.0";
  static final String POSTGRES_IMAGE = "docker.io/library/postgres:18";

  private static final Duration START_LIMIT = Duration.ofMinutes(4);
  private static final int STOP_LIMIT_SECONDS = 30;
  private static final int CQL_PORT = 9042;
  private static final int POSTGRES_PORT = 5432;

  /** Creates an ordinary user; the image's environment variables would create a superuser. */
  private static final String OUR_DATABASE =
      """
      CREATE ROLE raftbroker LOGIN PASSWORD 'raftbroker';
      CREATE DATABASE raftbroker OWNER raftbroker;
      """;

  private final GenericContainer<?> container;
  private final WaitStrategy responses;
  private final int port;

  private ServerContainer(GenericContainer<?> container, WaitStrategy responses, int port) {
    this.container = container;
    this.responses = responses;
    this.port = port;
  }

  static ServerContainer postgres() {
    return start(
        POSTGRES_IMAGE,
        POSTGRES_PORT,
        // Probe over TCP, which the server enables only after the init script has finished.
        "pg_isready --host=127.0.0.1 --username=postgres",
        container ->
            container
                .withEnv("POSTGRES_PASSWORD", "raftbroker")
                .withCopyToContainer(
                    Transferable.of(OUR_DATABASE), "/docker-entrypoint-initdb.d/raftbroker.sql"));
  }

  static ServerContainer cassandra() {
    return cassandra("cqlsh", container -> container);
  }

  static ServerContainer cassandraWithPasswords() {
    return cassandra(
        "cqlsh --username cassandra --password cassandra",
        container ->
            // Edit the file, because no environment variable enables authentication.
            container.withCommand(
                "sh",
                "-c",
                "sed -i s/AllowAllAuthenticator/PasswordAuthenticator/ /etc/cassandra/cassandra.yaml"
                    + " && exec docker-entrypoint.sh cassandra -f"));
  }

  private static ServerContainer cassandra(
      String client, UnaryOperator<GenericContainer<?>> configure) {
    return start(
        CASSANDRA_IMAGE,
        CQL_PORT,
        client + " --execute 'SELECT release_version FROM system.local'",
        container ->
            configure.apply(
                container
                    // The image's start script requires both heap variables to be set together.
                    .withEnv("MAX_HEAP_SIZE", "512M")
                    .withEnv("HEAP_NEWSIZE", "128M")
                    // Skip the gossip wait, which a single node does not need.
                    .withEnv(
                        "JVM_EXTRA_OPTS",
                        "-Dcassandra.skip_wait_for_gossip_to_settle=0 -Dcassandra.ring_delay_ms=1"
                            + " -Dcassandra.superuser_setup_delay_ms=0")));
  }

  private static ServerContainer start(
      String image,
      int serverPort,
      String succeedsWhenTheNodeResponds,
      UnaryOperator<GenericContainer<?>> configure) {
    int port = PortBlock.onePort();
    WaitStrategy responses =
        Wait.forSuccessfulCommand(succeedsWhenTheNodeResponds).withStartupTimeout(START_LIMIT);
    GenericContainer<?> container =
        configure.apply(
            new GenericContainer<>(DockerImageName.parse(image))
                .withExposedPorts(serverPort)
                .waitingFor(responses));
    container.setPortBindings(List.of("127.0.0.1:" + port + ":" + serverPort));
    container.start();
    return new ServerContainer(container, responses, port);
  }

  @Override
  public int port() {
    return port;
  }

  /** Stops the server but keeps its data, unlike {@code container.stop()}. */
  @Override
  public void stop() {
    docker().stopContainerCmd(container.getContainerId()).withTimeout(STOP_LIMIT_SECONDS).exec();
  }

  @Override
  public void start() {
    docker().startContainerCmd(container.getContainerId()).exec();
    responses.waitUntilReady(container);
  }

  @Override
  public void pause() {
    docker().pauseContainerCmd(container.getContainerId()).exec();
  }

  @Override
  public void resume() {
    docker().unpauseContainerCmd(container.getContainerId()).exec();
  }

  private DockerClient docker() {
    return container.getDockerClient();
  }

  @Override
  public void close() {
    container.stop();
  }
}

package org.raftbroker.server;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.raftbroker.cluster.address.Member;
import org.raftbroker.config.Address;
import org.raftbroker.server.config.NodeConfig;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Option;
import picocli.CommandLine.TypeConversionException;

/**
 * The options of a single development node, and the data directory and configuration derived from
 * them.
 */
final class DevNode {
  private static final int DEFAULT_PORT = 9091;
  private static final int MAX_PORT = 65_535;
  private static final String HEADER = "# broker-server --dev writes this file at each start.\n";

  @Option(
      names = "--dev",
      required = true,
      description = "Run a single node for development, without a configuration file or security.")
  boolean isChosen;

  @Option(
      names = "--data-dir",
      paramLabel = "DIR",
      description =
          "The data directory. Default: a temporary directory that is deleted when the"
              + " node stops.")
  @Nullable Path keptDirectory;

  @Option(
      names = "--host",
      paramLabel = "HOST",
      defaultValue = "${env:RAFTBROKER_DEV_HOST:-127.0.0.1}",
      description = "The address to listen on. Default: ${DEFAULT-VALUE}.")
  String host = "";

  @Option(
      names = "--port",
      paramLabel = "N",
      converter = Port.class,
      description = "The client port; 0 chooses a free port. Default: 9091.")
  int grpcPort = DEFAULT_PORT;

  @Option(
      names = "--http-port",
      paramLabel = "N",
      converter = Port.class,
      description = "The port for the console and metrics; 0 chooses a free port. Default: 9391.")
  int httpPort = 9391;

  private @Nullable TemporaryDirectory temporary;

  /** Creates the directory, writes a configuration file into it, and returns that file. */
  Path prepare() throws IOException {
    Path directory = keptDirectory;
    if (directory == null) {
      temporary = TemporaryDirectory.createIn(Path.of(System.getProperty("java.io.tmpdir")));
      directory = temporary.path();
    }
    Path file = Files.createDirectories(directory).resolve("dev.yaml");
    if (Files.exists(file) && !Files.readString(file).startsWith(HEADER)) {
      throw new FileAlreadyExistsException(
          file.toString(), null, "the file was not created by --dev");
    }
    return Files.writeString(file, HEADER + config(directory.toAbsolutePath()));
  }

  private String config(Path directory) throws IOException {
    // Keep all sockets open at the same time, so that they get different ports.
    try (ServerSocket forGrpc = anyPort();
        ServerSocket forHttp = anyPort();
        ServerSocket forRaft = anyPort()) {
      Address grpc = new Address(host, grpcPort == 0 ? forGrpc.getLocalPort() : grpcPort);
      Address http = new Address(host, httpPort == 0 ? forHttp.getLocalPort() : httpPort);
      return """
      cluster:
        name: dev
        replicas: 1
        members:
          - {id: n1, grpc: '%s', raft: '127.0.0.1:%s', http: '%s'}
      node: {id: n1, dataDir: '%s', warmUp: 0s}
      listen: {grpc: '%s', http: '%s'}
      security: {insecure: %s}
      raft: {electionTimeout: 200ms}
      """
          .formatted(
              grpc.fromThisMachine(),
              forRaft.getLocalPort(),
              http.fromThisMachine(),
              directory.toString().replace("'", "''"),
              grpc,
              http,
              !grpc.isLoopback());
    }
  }

  private static ServerSocket anyPort() throws IOException {
    return new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
  }

  /** Returns the welcome message. Test fixtures parse the address from its first line. */
  String welcome(NodeConfig config) {
    Member self = config.self();
    Path data = config.node().dataDir();
    String server =
        self.grpc().equals(new Address("127.0.0.1", DEFAULT_PORT))
            ? ""
            : " --server " + self.grpc();
    return """
    RaftBroker is ready at %1$s
    This is one node without security, for development only. Ctrl-C stops it%2$s.

      brokerctl%3$s publish orders hello
      brokerctl%3$s subscribe orders --from earliest
      console: http://%4$s/
    """
        .formatted(
            self.grpc(),
            temporary != null && data.startsWith(temporary.path())
                ? " and deletes its messages; --data-dir keeps them"
                : "; its messages stay in " + data,
            server,
            self.http());
  }

  /** Deletes the data if it is temporary. The node must have stopped. */
  void cleanUp() throws IOException {
    if (temporary != null) {
      temporary.close();
    }
  }

  static final class Port implements ITypeConverter<Integer> {
    @Override
    public Integer convert(String text) {
      if (!text.matches("[0-9]{1,5}") || Integer.parseInt(text) > MAX_PORT) {
        throw new TypeConversionException("'" + text + "' is not a port from 0 to " + MAX_PORT);
      }
      return Integer.parseInt(text);
    }
  }
}

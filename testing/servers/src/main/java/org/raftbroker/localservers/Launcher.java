package org.raftbroker.localservers;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.raftbroker.localservers.LocalPostgres.Account;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** Starts servers for {@code ./quickstart}. They keep running after this program exits. */
@Command(name = "launcher", subcommands = Services.class)
public final class Launcher {
  /** Exits with code 0 on success, 1 on failure, and 2 if an argument is invalid. */
  public static void main(String[] arguments) {
    CommandLine command = new CommandLine(new Launcher());
    command.setExecutionExceptionHandler((failure, line, parsed) -> {
      line.getErr().println(failure.getMessage());
      return 1;
    });
    System.exit(command.execute(arguments));
  }

  @Command(name = "start-postgres", description = "Starts PostgreSQL unless it is already running.")
  void startPostgres(@Parameters Path directory, @Parameters int port) throws IOException {
    Optional<LocalPostgres> running =
        LocalPostgres.running(directory, Account.DEFAULT).filter(each -> each.port() == port);
    LocalPostgres server =
        running.isPresent() ? running.get() : LocalPostgres.start(directory, port);
    System.out.println("ready pid=" + server.pid() + " url=" + server.jdbcUrl());
  }

  @Command(name = "stop-postgres", description = "Stops PostgreSQL if it is running.")
  void stopPostgres(@Parameters Path directory) throws IOException {
    Optional<LocalPostgres> running = LocalPostgres.running(directory, Account.DEFAULT);
    if (running.isPresent()) {
      running.get().close();
    }
    System.out.println(running.map(server -> "stopped pid=" + server.pid()).orElse("not running"));
  }

  @Command(name = "status-postgres", description = "Exits with 1 unless PostgreSQL is running.")
  int postgresStatus(@Parameters Path directory) throws IOException {
    boolean isRunning = LocalPostgres.running(directory, Account.DEFAULT).isPresent();
    System.out.println("PostgreSQL: " + (isRunning ? "running" : "stopped"));
    return isRunning ? 0 : 1;
  }

  @Command(name = "start-cassandra", description = "Starts Cassandra and writes its PID file.")
  void startCassandra(
      @Parameters Path directory, @Parameters int cqlPort, @Parameters int storagePort)
      throws IOException {
    LocalCassandra server =
        LocalCassandra.start(new CassandraSettings(directory, cqlPort, storagePort, false));
    Files.writeString(directory.resolve("quickstart.pid"), server.pid() + "\n");
    server.detach();
  }
}

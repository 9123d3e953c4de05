package org.raftbroker.testservers;

import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import org.raftbroker.localservers.CassandraSettings;

/**
 * Starts database servers for tests. By default they are processes on this machine. If the
 * environment variable RAFTBROKER_TEST_SERVERS is {@code containers}, the same versions run in
 * Docker containers on this machine.
 */
public final class TestServers {
  private static final String VARIABLE = "RAFTBROKER_TEST_SERVERS";

  private TestServers() {}

  /**
   * Starts PostgreSQL with the user, password and database {@code raftbroker}. The superuser {@code
   * postgres} has the same password.
   *
   * @param directory the directory for a local process; a server that an earlier run has left there
   *     is killed first
   */
  public static TestServer postgres(Path directory) {
    return inContainers() ? ServerContainer.postgres() : PostgresProcess.start(directory);
  }

  /**
   * Starts Cassandra without passwords, with the datacenter {@code datacenter1}.
   *
   * @param directory the directory for a local process
   */
  public static TestServer cassandra(Path directory) {
    return inContainers()
        ? ServerContainer.cassandra()
        : CassandraProcess.start(CassandraSettings.onFreePorts(directory));
  }

  /**
   * Starts Cassandra like {@link #cassandra}, but clients must log in as {@code cassandra} with the
   * password {@code cassandra}.
   */
  public static TestServer cassandraWithPasswords(Path directory) {
    return inContainers()
        ? ServerContainer.cassandraWithPasswords()
        : CassandraProcess.start(CassandraSettings.onFreePorts(directory).withPasswords());
  }

  private static boolean inContainers() {
    return inContainers(System.getenv(VARIABLE));
  }

  static boolean inContainers(@Nullable String asked) {
    return switch (asked == null ? "" : asked) {
      case "", "local" -> false;
      case "containers" -> true;
      default ->
          throw new IllegalStateException(
              VARIABLE + " is \"" + asked + "\"; must be local (the default) or containers");
    };
  }
}

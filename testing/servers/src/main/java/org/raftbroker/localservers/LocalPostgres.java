package org.raftbroker.localservers;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A real PostgreSQL server as a process on this machine. It uses one directory, requires passwords
 * and listens on 127.0.0.1 only, not on a unix socket, whose path would have to be short. The
 * server keeps running after this JVM has exited, unless it is closed. A later JVM finds it by its
 * directory.
 *
 * <p>{@link PostgresBinaries} finds the binaries, preferring Maven's to the system's. If the user
 * is root, {@link OrdinaryUser} runs them. The directory then contains:
 *
 * <pre>
 * postgresql-*   the binaries, if they come from Maven
 * data           the server's data; complete as soon as it has this name
 * postgres.log   the server's log
 * </pre>
 *
 * <p>fsync stays on, as in production: committed data survives a power failure.
 */
public final class LocalPostgres implements AutoCloseable {
  private static final Duration INITDB_LIMIT = Duration.ofMinutes(2);
  private static final Duration START_LIMIT = Duration.ofSeconds(60);
  private static final Duration STOP_LIMIT = Duration.ofSeconds(10);
  private static final Duration END_LIMIT = Duration.ofSeconds(5);
  private static final int LOG_LINES_SHOWN = 12;
  private static final String STANDBY_SIGNAL = "standby.signal";

  /** The SQLSTATE codes for "role already exists" and "database already exists". */
  private static final List<String> EXISTS = List.of("42710", "42P04");

  private static final Pattern SQL_ERROR = Pattern.compile("(?:ERROR|FATAL|PANIC):\\s+(\\w{5}):.*");

  private final Path directory;
  private final Account account;
  private final ProcessHandle process;
  private final int port;

  private LocalPostgres(Path directory, Account account, ProcessHandle process, int port) {
    this.directory = directory;
    this.account = account;
    this.process = process;
    this.port = port;
  }

  /**
   * The application's user and database. The superuser {@code postgres} has the same password.
   *
   * @param user the user name; like {@code database}, it may contain only a-z, 0-9 and _
   * @param password the password, which must not contain line breaks
   */
  public record Account(String user, String password, String database) {
    private static final Pattern NAME = Pattern.compile("[a-z_][a-z0-9_]{0,62}");

    public static final Account DEFAULT = new Account("raftbroker", "raftbroker", "raftbroker");

    public Account {
      for (String name : List.of(user, database)) {
        if (!NAME.matcher(name).matches()) {
          throw new IllegalArgumentException(
              "\"" + name + "\" must be 1 to 63 of a-z, 0-9 and _, and not begin with a digit");
        }
      }
      if (password.isEmpty() || password.chars().anyMatch(c -> c < ' ')) {
        throw new IllegalArgumentException(
            "the password must not be empty or have control characters");
      }
    }

    @Override
    public String toString() {
      return user + "@" + database; // omits the password
    }
  }

  /** Starts a server with the default account, like {@link #start(Path, int, Account)}. */
  public static LocalPostgres start(Path directory, int port) throws IOException {
    return start(directory, port, Account.DEFAULT);
  }

  /**
   * Starts a server, and returns when it accepts connections. Initialises the directory if it is
   * empty or missing; otherwise the server keeps its data.
   *
   * @param port the port, or 0 for any free port
   * @param account the account, which is created if missing; its password is always reset
   * @throws IOException if the server fails to start (the message includes the reason and the log
   *     tail), or a server is already running in this directory
   */
  public static LocalPostgres start(Path directory, int port, Account account) throws IOException {
    return start(directory, port, account, "");
  }

  /**
   * Starts a streaming standby from data that {@link #copyData} has written.
   *
   * @param primaryPort the port of the primary, which need not be running yet
   */
  public static LocalPostgres startStandby(Path directory, int port, int primaryPort)
      throws IOException {
    Files.writeString(data(directory).resolve(STANDBY_SIGNAL), "");
    String primary = "primary_conninfo = 'host=127.0.0.1 port=%s user=postgres password=%s'\n";
    return start(
        directory,
        port,
        Account.DEFAULT,
        primary.formatted(primaryPort, Account.DEFAULT.password()));
  }

  /**
   * Replaces the data in one server directory with a copy of the data in another. Both servers must
   * be stopped. The programs from Maven do not include {@code pg_basebackup}.
   */
  public static void copyData(Path from, Path to) throws IOException {
    String copy = data(Files.createDirectories(to)).toString();
    ShellCommand.require(List.of("rm", "-rf", copy), "", START_LIMIT);
    ShellCommand.require(List.of("cp", "-a", data(from).toString(), copy), "", START_LIMIT);
  }

  private static LocalPostgres start(Path directory, int port, Account account, String settings)
      throws IOException {
    Path home = Files.createDirectories(directory.toAbsolutePath().normalize());
    try (FileChannel channel =
        FileChannel.open(
            home.resolve("lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
      lock(channel, home);
      return startLocked(home, port == 0 ? PortBlock.onePort() : port, account, settings);
    }
  }

  /** Locks the directory until the channel is closed. */
  private static void lock(FileChannel channel, Path home) throws IOException {
    try {
      if (channel.tryLock() != null) {
        return;
      }
    } catch (OverlappingFileLockException e) {
      // this JVM already holds the lock; fail below
    }
    throw new IOException("another process is starting a server in " + home + "; try later");
  }

  private static LocalPostgres startLocked(Path home, int port, Account account, String settings)
      throws IOException {
    Optional<LocalPostgres> running = running(home, account);
    if (running.isPresent()) {
      throw new IOException(
          "a server runs in "
              + home
              + " already, pid "
              + running.get().pid()
              + ", port "
              + running.get().port()
              + "; stop it first (--stop)");
    }
    OrdinaryUser user = OrdinaryUser.find();
    PostgresBinaries binaries = PostgresBinaries.find(home, user);
    Path data = data(home);
    if (!Files.isDirectory(data)) {
      initialise(data, binaries, user);
    }
    rejectOtherVersion(data, binaries);
    Files.writeString(
        data.resolve("local.conf"),
        "listen_addresses = '127.0.0.1'\nport = "
            + port
            + "\nunix_socket_directories = ''\n"
            + settings);
    if (!Files.exists(log(home))) {
      Files.createFile(log(home));
    }
    user.own(data);
    user.own(log(home));
    if (!Files.exists(data.resolve(STANDBY_SIGNAL))) {
      createAccount(data, account, binaries, user);
    }
    try {
      ShellCommand.require(
          user.command(
              List.of(
                  binaries.program("pg_ctl").toString(),
                  "start",
                  "--wait",
                  "--timeout=" + START_LIMIT.toSeconds(),
                  "--pgdata=" + data,
                  "--log=" + log(home))),
          "",
          START_LIMIT.plus(END_LIMIT));
    } catch (IOException e) {
      throw new IOException(
          "PostgreSQL did not start on port " + port + "; it said:\n" + endOfLog(home), e);
    }
    return running(home, account)
        .orElseThrow(
            () -> new IOException("PostgreSQL ended after its start; it said:\n" + endOfLog(home)));
  }

  private static void initialise(Path data, PostgresBinaries binaries, OrdinaryUser user)
      throws IOException {
    Path part = data.resolveSibling("data.part");
    ShellCommand.require(List.of("rm", "-rf", part.toString()), "", START_LIMIT);
    Files.createDirectory(part);
    user.own(part);
    ShellCommand.require(
        user.command(
            List.of(
                binaries.program("initdb").toString(),
                "--pgdata=" + part,
                "--username=postgres",
                "--auth=trust", // replaced below, before the server accepts connections
                "--encoding=UTF8",
                "--locale=C")),
        "",
        INITDB_LIMIT);
    Files.writeString(
        part.resolve("pg_hba.conf"), "host all,replication all 127.0.0.1/32 scram-sha-256\n");
    Files.writeString(
        part.resolve("postgresql.conf"),
        "\n# written by LocalPostgres at every start\ninclude 'local.conf'\n",
        StandardOpenOption.APPEND);
    Files.move(part, data, StandardCopyOption.ATOMIC_MOVE);
  }

  private static void rejectOtherVersion(Path data, PostgresBinaries binaries) throws IOException {
    String version = Files.readString(data.resolve("PG_VERSION")).strip();
    if (!version.equals(Integer.toString(binaries.majorVersion()))) {
      throw new IOException(
          data
              + " was written by PostgreSQL "
              + version
              + ", the server here is "
              + binaries.majorVersion()
              + "; install that version, or begin with an empty directory");
    }
  }

  /**
   * Creates the user and the database in single-user mode, in which every input line is a
   * statement. This needs no connection, so the server never accepts unauthenticated clients.
   */
  private static void createAccount(
      Path data, Account account, PostgresBinaries binaries, OrdinaryUser user) throws IOException {
    String role = "\"" + account.user() + "\"";
    String password = "'" + account.password().replace("'", "''") + "'";
    String output =
        ShellCommand.require(
            user.command(
                List.of(
                    binaries.program("postgres").toString(),
                    "--single",
                    "-D",
                    data.toString(),
                    "-c",
                    "log_error_verbosity=verbose", // shows the SQLSTATE
                    "-c",
                    "log_min_error_statement=panic", // keeps the password out of the log
                    "postgres")),
            "SET standard_conforming_strings = on;\n"
                + ("ALTER ROLE postgres PASSWORD " + password + ";\n")
                + ("CREATE ROLE " + role + " LOGIN;\n")
                + ("ALTER ROLE " + role + " LOGIN PASSWORD " + password + ";\n")
                + ("CREATE DATABASE \"" + account.database() + "\" OWNER " + role + ";\n"),
            START_LIMIT);
    Matcher error = SQL_ERROR.matcher(output);
    while (error.find()) {
      if (!EXISTS.contains(error.group(1))) {
        throw new IOException("could not create " + account + ": " + error.group());
      }
    }
  }

  /** Returns the server that runs in {@code directory}, even if another process started it. */
  public static Optional<LocalPostgres> running(Path directory, Account account)
      throws IOException {
    Path home = directory.toAbsolutePath().normalize();
    Path file = data(home).resolve("postmaster.pid");
    if (!Files.exists(file)) {
      return Optional.empty();
    }
    List<String> lines = Files.readAllLines(file); // pid, data, start time, port, ...
    if (lines.size() < 4) {
      return Optional.empty();
    }
    int port = Integer.parseInt(lines.get(3).strip());
    // Verify the process, because the PID in the file may have been reused after a machine crash.
    return ProcessHandle.of(Long.parseLong(lines.get(0).strip()))
        .filter(process -> process.info().command().map(c -> c.endsWith("postgres")).orElse(true))
        .map(process -> new LocalPostgres(home, account, process, port));
  }

  /** Returns the PID of the main server process, whose children serve the connections. */
  public long pid() {
    return process.pid();
  }

  public int port() {
    return port;
  }

  public Account account() {
    return account;
  }

  /** Returns the URL, without user and password. */
  public String jdbcUrl() {
    return "jdbc:postgresql://127.0.0.1:" + port + "/" + account.database();
  }

  /**
   * Stops the server: closes its connections and rolls back their transactions. Kills the server if
   * it is paused or does not stop in time. Committed data is safe in any case.
   */
  @Override
  public void close() throws IOException {
    if (!process.isAlive()) {
      return;
    }
    OrdinaryUser user = OrdinaryUser.find();
    PostgresBinaries binaries = PostgresBinaries.find(directory, user);
    ShellCommand.Response response =
        ShellCommand.run(
            user.command(
                List.of(
                    binaries.program("pg_ctl").toString(),
                    "stop",
                    "--mode=fast",
                    "--wait",
                    "--timeout=" + STOP_LIMIT.toSeconds(),
                    "--pgdata=" + data(directory))),
            "",
            STOP_LIMIT.plus(END_LIMIT));
    if (response.status() != 0) {
      kill();
      return;
    }
    awaitEnd();
  }

  /** Promotes a standby, and waits until it accepts writes. */
  public void promote() throws IOException {
    OrdinaryUser user = OrdinaryUser.find();
    String pgCtl = PostgresBinaries.find(directory, user).program("pg_ctl").toString();
    ShellCommand.require(
        user.command(List.of(pgCtl, "promote", "--wait", "--pgdata=" + data(directory))),
        "",
        START_LIMIT.plus(END_LIMIT));
  }

  /** Kills the server and its child processes, like a crash. */
  public void kill() throws IOException {
    // Kill the children first, because they can only be found through their parent.
    process.descendants().forEach(ProcessHandle::destroyForcibly);
    process.destroyForcibly();
    awaitEnd();
  }

  /**
   * Waits for the process to exit. The JDK's built-in wait would take a second longer, because the
   * process is not a child of this JVM.
   */
  private void awaitEnd() throws IOException {
    long start = System.nanoTime();
    while (process.isAlive()) {
      if (System.nanoTime() - start > END_LIMIT.toNanos()) {
        throw new IOException("PostgreSQL, pid " + process.pid() + ", did not exit");
      }
      try {
        Thread.sleep(10);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new InterruptedIOException("interrupted while stopping PostgreSQL");
      }
    }
  }

  private static Path data(Path home) {
    return home.resolve("data");
  }

  private static Path log(Path home) {
    return home.resolve("postgres.log");
  }

  private static String endOfLog(Path home) {
    try {
      List<String> lines = Files.readAllLines(log(home));
      return String.join(
          "\n", lines.subList(Math.max(0, lines.size() - LOG_LINES_SHOWN), lines.size()));
    } catch (IOException e) {
      return "nothing (" + e.getMessage() + ")";
    }
  }
}

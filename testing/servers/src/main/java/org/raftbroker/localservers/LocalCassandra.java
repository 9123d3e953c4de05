package org.raftbroker.localservers;

import java.io.DataInputStream;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URISyntaxException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * One node of Apache Cassandra 5.0 in its own process, reachable from this machine only. It runs on
 * the caller's Java; {@link org.apache.cassandra.security.ThreadAwareSecurityManager} makes that
 * possible with versions that Cassandra does not support.
 *
 * <p>Thread-safe. If the caller does not close the server, it is killed when the caller's JVM
 * exits.
 */
public final class LocalCassandra implements AutoCloseable {
  /**
   * How long a starting server may log nothing. A cold start takes 15 s on two idle CPUs, and far
   * longer under load.
   */
  private static final Duration START_LIMIT = Duration.ofMinutes(4);

  /** The shutdown timeout, which allows for Cassandra's final memtable flush. */
  private static final Duration STOP_LIMIT = Duration.ofSeconds(30);

  private static final Duration POLL = Duration.ofMillis(200);
  private static final int SHOWN_LINES = 30;

  /** A native protocol v4 request, which every Cassandra version since 2.2 supports. */
  private static final byte[] OPTIONS_REQUEST = {4, 0, 0, 0, 5, 0, 0, 0, 0};

  private static final int SUPPORTED_RESPONSE = 6;

  private final CassandraSettings settings;
  private final Process process;
  private final Path log;
  private final Thread killAtExit;

  private LocalCassandra(CassandraSettings settings, Process process, Path log) {
    this.settings = settings;
    this.process = process;
    this.log = log;
    this.killAtExit = new Thread(process::destroyForcibly, "kill-cassandra-" + process.pid());
  }

  /**
   * Starts a server and waits until it responds.
   *
   * @throws IllegalStateException if its libraries are missing, a port is in use, or it does not
   *     start; the message contains the tail of its log
   */
  public static LocalCassandra start(CassandraSettings settings) {
    LocalCassandra server = launch(settings, List.of(settings.storagePort()));
    server.awaitResponse();
    return server;
  }

  /**
   * Starts a node of a cluster without waiting for it.
   *
   * @param ring the storage ports of all nodes, including this node
   */
  static LocalCassandra launch(CassandraSettings settings, List<Integer> ring) {
    String classPath = classPath();
    requireFree(settings.cqlPort());
    requireFree(settings.storagePort());
    CassandraFiles files = new CassandraFiles(settings, ring);
    LocalCassandra server;
    try {
      Path arguments = files.write(classPath);
      Process process =
          new ProcessBuilder(
                  Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                  "@" + arguments)
              .directory(settings.directory().toFile())
              .redirectErrorStream(true)
              .redirectOutput(ProcessBuilder.Redirect.appendTo(files.log().toFile()))
              .start();
      process.getOutputStream().close();
      server = new LocalCassandra(settings, process, files.log());
    } catch (IOException e) {
      throw new UncheckedIOException("cannot start Cassandra in " + settings.directory(), e);
    }
    Runtime.getRuntime().addShutdownHook(server.killAtExit);
    return server;
  }

  /** Returns the client address as {@code host:port}. */
  public String contactPoint() {
    return "127.0.0.1:" + settings.cqlPort();
  }

  public long pid() {
    return process.pid();
  }

  /** Returns the log file, which contains all output since the first start in this directory. */
  public Path log() {
    return log;
  }

  /** Stops the server. Kills it if it does not stop in time. */
  @Override
  public void close() {
    process.destroy();
    try {
      if (!process.waitFor(STOP_LIMIT.toMillis(), TimeUnit.MILLISECONDS)) {
        process.destroyForcibly().waitFor();
      }
    } catch (InterruptedException e) {
      process.destroyForcibly();
      Thread.currentThread().interrupt();
    }
    detach();
  }

  void kill() {
    process.destroyForcibly().onExit().join();
    detach();
  }

  /** Detaches the server, so that it keeps running after this JVM exits. */
  void detach() {
    try {
      Runtime.getRuntime().removeShutdownHook(killAtExit);
    } catch (IllegalStateException e) {
      // This JVM is shutting down, and the hook is running or has run.
    }
  }

  void awaitResponse() {
    long deadline = System.nanoTime() + START_LIMIT.toNanos();
    long loggedBytes = 0;
    try {
      while (!responses()) {
        if (log.toFile().length() > loggedBytes) {
          loggedBytes = log.toFile().length();
          deadline = System.nanoTime() + START_LIMIT.toNanos();
        }
        if (process.waitFor(POLL.toMillis(), TimeUnit.MILLISECONDS)) {
          detach();
          throw new IllegalStateException(
              "Cassandra exited with code " + process.exitValue() + " during startup" + logEnd());
        }
        if (System.nanoTime() - deadline > 0) {
          String end = logEnd();
          close();
          throw new IllegalStateException(
              "Cassandra did not answer at "
                  + contactPoint()
                  + " within "
                  + START_LIMIT.toSeconds()
                  + " s"
                  + end);
        }
      }
    } catch (InterruptedException e) {
      process.destroyForcibly();
      Thread.currentThread().interrupt();
      throw new IllegalStateException("interrupted while starting Cassandra", e);
    }
  }

  private boolean responses() {
    try (Socket socket = new Socket()) {
      int limitMillis = (int) Duration.ofSeconds(2).toMillis();
      socket.connect(
          new InetSocketAddress(InetAddress.getLoopbackAddress(), settings.cqlPort()), limitMillis);
      socket.setSoTimeout(limitMillis);
      socket.getOutputStream().write(OPTIONS_REQUEST);
      byte[] header = new byte[OPTIONS_REQUEST.length];
      new DataInputStream(socket.getInputStream()).readFully(header);
      return header[4] == SUPPORTED_RESPONSE;
    } catch (IOException e) {
      return false; // not listening yet
    }
  }

  private String logEnd() {
    Deque<String> end = new ArrayDeque<>();
    try {
      // Read as Latin-1, because the log may quote client input that is not valid UTF-8.
      for (String line : Files.readAllLines(log, StandardCharsets.ISO_8859_1)) {
        end.add(line);
        if (end.size() > SHOWN_LINES) {
          end.remove();
        }
      }
    } catch (IOException e) {
      return "; its log " + log + " cannot be read: " + e.getMessage();
    }
    return "; the end of " + log + ":\n  " + String.join("\n  ", end);
  }

  private static void requireFree(int port) {
    try (ServerSocket probe = new ServerSocket()) {
      probe.setReuseAddress(true);
      probe.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), port));
    } catch (IOException e) {
      throw new IllegalStateException(
          "Cassandra cannot use port "
              + port
              + " of 127.0.0.1; stop the process that uses it, or choose another port",
          e);
    }
  }

  /** Returns Cassandra's class path. This module comes first, because it replaces one class. */
  private static String classPath() {
    Path classes;
    try {
      classes =
          Path.of(LocalCassandra.class.getProtectionDomain().getCodeSource().getLocation().toURI());
    } catch (URISyntaxException e) {
      throw new IllegalStateException("cannot locate this module's classes", e);
    }
    // Resolve relative to this module's target/classes or target/test-servers.jar.
    Path libraries = classes.resolve("../../cassandra/target/lib").normalize();
    if (!Files.isDirectory(libraries)) {
      throw new IllegalStateException(
          "the Cassandra libraries are not in "
              + libraries
              + "; run: mvn -pl testing/servers -am package");
    }
    return classes + File.pathSeparator + libraries.resolve("*");
  }
}

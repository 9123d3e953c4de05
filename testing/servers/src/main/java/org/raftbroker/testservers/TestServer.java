package org.raftbroker.testservers;

/**
 * A real database server for tests, empty at first. Tests can stop and pause it. It listens on
 * 127.0.0.1 only, and keeps its port and its data until it is closed. Not thread-safe. If it is not
 * closed, it exits with this JVM.
 */
public interface TestServer extends AutoCloseable {
  int port();

  /** Stops the server gracefully, so that it can finish its work. */
  void stop();

  /** Starts the server after {@link #stop}, and returns when it responds. */
  void start();

  /** Pauses the server: it keeps its connections, but does not respond. */
  void pause();

  void resume();

  @Override
  void close();
}

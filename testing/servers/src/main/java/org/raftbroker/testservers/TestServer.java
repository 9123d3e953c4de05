package org.raftbroker.testservers;

/**
 * A real database server for tests, empty at first. Tests can stop and pause it. It listens on
 * 127.0.0.1 only, and keeps its port and its data until it is closed. One thread at a time. If it
 * is not closed, it ends with this JVM.
 */
public interface TestServer extends AutoCloseable {
  int port();

  /** Stops the server normally, so that it can finish its work. */
  void stop();

  /** Starts the server after {@link #stop}, and returns when it answers. */
  void start();

  /** Pauses the server: it keeps its connections, but answers nothing. */
  void pause();

  /** Resumes the server after {@link #pause}. */
  void resume();

  /** Stops the server and releases its resources. */
  @Override
  void close();
}

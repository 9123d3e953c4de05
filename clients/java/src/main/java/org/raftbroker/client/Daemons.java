package org.raftbroker.client;

import java.util.concurrent.ThreadFactory;

/** Creates the client's daemon threads, which do not prevent the JVM from exiting. */
record Daemons(String role) implements ThreadFactory {
  @Override
  public Thread newThread(Runnable task) {
    Thread thread = new Thread(task, "raftbroker-" + role);
    thread.setDaemon(true);
    return thread;
  }
}

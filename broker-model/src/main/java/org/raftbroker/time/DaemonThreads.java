package org.raftbroker.time;

import java.util.concurrent.ThreadFactory;

/** Creates named threads that do not keep the process alive. */
public record DaemonThreads(String name) implements ThreadFactory {
  public static void start(String name, Runnable task) {
    new DaemonThreads(name).newThread(task).start();
  }

  @Override
  public Thread newThread(Runnable task) {
    Thread thread = new Thread(task, name);
    thread.setDaemon(true);
    return thread;
  }
}

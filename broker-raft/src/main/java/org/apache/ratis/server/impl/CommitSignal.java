package org.apache.ratis.server.impl;

import java.lang.reflect.Field;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.AwaitForSignal;
import org.slf4j.LoggerFactory;

/**
 * Wakes the thread that applies entries, also if the commit came just before it began to wait.
 * Ratis' own signal loses such a commit, and the thread then sleeps for 100 ms. Meanwhile no other
 * commit wakes it, because the leader proposes an entry only after the last one is applied.
 */
public final class CommitSignal extends AwaitForSignal {
  private final Semaphore commits = new Semaphore(0);

  CommitSignal() {
    super("commit");
  }

  /** Replaces Ratis' signal. Call it on the thread that applies entries, so that none waits. */
  public static void install(RaftServer.Division division) {
    try {
      Field signal = StateMachineUpdater.class.getDeclaredField("awaitForSignal");
      signal.setAccessible(true);
      signal.set(
          ((RaftServerImpl) division).getState().getStateMachineUpdater(), new CommitSignal());
    } catch (NoSuchFieldException e) {
      throw new IllegalStateException("this version of Ratis has another signal", e);
    } catch (IllegalAccessException e) {
      LoggerFactory.getLogger(CommitSignal.class)
          .atWarn()
          .setCause(e)
          .log("Java forbids replacing a part of Ratis; a few publishes will take 100 ms longer");
    }
  }

  @Override
  public void signal() {
    commits.release();
  }

  @Override
  public boolean await(long time, TimeUnit unit) throws InterruptedException {
    return commits.drainPermits() > 0 || commits.tryAcquire(time, unit);
  }
}

package org.apache.ratis.server.impl;

import java.lang.reflect.Field;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.AwaitForSignal;
import org.slf4j.LoggerFactory;

/**
 * Wakes the apply thread, even if the commit happened just before the thread started waiting.
 * Ratis' own signal loses that wakeup, and the thread then sleeps for 100 ms. Often no later commit
 * wakes it, because the leader holds back a partial entry until the previous entry is applied.
 */
public final class CommitSignal extends AwaitForSignal {
  private final Semaphore commits = new Semaphore(0);

  CommitSignal() {
    super("commit");
  }

  /**
   * Replaces Ratis' signal. Must be called on the apply thread, so that no thread is waiting on the
   * old signal.
   */
  public static void install(RaftServer.Division division) {
    try {
      Field signal = StateMachineUpdater.class.getDeclaredField("awaitForSignal");
      signal.setAccessible(true);
      signal.set(
          ((RaftServerImpl) division).getState().getStateMachineUpdater(), new CommitSignal());
    } catch (NoSuchFieldException e) {
      throw new IllegalStateException(
          "unsupported Ratis version: the commit signal field was not found", e);
    } catch (IllegalAccessException e) {
      LoggerFactory.getLogger(CommitSignal.class)
          .atWarn()
          .setCause(e)
          .log(
              "the JVM denied access to the Ratis commit signal; a few publishes will take"
                  + " 100 ms longer");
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

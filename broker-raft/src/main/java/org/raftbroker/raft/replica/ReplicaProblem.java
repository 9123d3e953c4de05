package org.raftbroker.raft.replica;

import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records why a replica is out of service. Only the first problem is kept, because later problems
 * are its consequences. Thread-safe.
 */
public final class ReplicaProblem {
  private static final Logger log = LoggerFactory.getLogger(ReplicaProblem.class);

  private final int shard;
  private final AtomicReference<@Nullable String> text = new AtomicReference<>();

  public ReplicaProblem(int shard) {
    this.shard = shard;
  }

  /** Records and logs {@code what}, unless a problem is recorded already. */
  public void report(String what, @Nullable Throwable cause) {
    String message = what + (cause == null ? "" : ": " + rootMessage(cause));
    if (text.compareAndSet(null, message)) {
      log.atError()
          .setCause(cause)
          .addKeyValue("shard", shard)
          .addKeyValue("problem", message)
          .log("replica taken out of service; its files are preserved");
    }
  }

  /** Clears the problem, before the replica restarts or after it is deleted. */
  public void clear() {
    text.set(null);
  }

  /** Returns the problem, or null if there is none. */
  public @Nullable String text() {
    return text.get();
  }

  private static String rootMessage(Throwable failure) {
    Throwable root = failure;
    while (root.getCause() != null) {
      root = root.getCause();
    }
    return root.getMessage() == null ? root.toString() : root.getMessage();
  }
}

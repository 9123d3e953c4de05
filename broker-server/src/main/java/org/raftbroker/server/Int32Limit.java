package org.raftbroker.server;

import java.time.Duration;
import java.util.concurrent.atomic.LongAdder;
import org.raftbroker.message.Subject;
import org.raftbroker.raft.ApplyListener;
import org.raftbroker.storage.Changes;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Warns about subjects whose IDs approach 2^31, beyond which clients of the original API receive
 * wrong IDs. Runs on the apply threads.
 */
final class Int32Limit implements ApplyListener {
  private static final Logger log = LoggerFactory.getLogger(Int32Limit.class);

  /**
   * The message ID at which warnings start. The remaining headroom covers the IDs that five
   * disaster recoveries would skip.
   */
  private static final long WARNING_ID = 3L << 29;

  private static final long LOG_PAUSE_MILLIS = Duration.ofMinutes(10).toMillis();

  private final LongAdder approaches = new LongAdder();
  private volatile long nextLogMillis;

  @Override
  public void onChanged(int shard, Changes changes) {
    changes
        .subjects()
        .forEach((subject, state) -> check(subject, state.lastId(), changes.timeMillis()));
  }

  void check(Subject subject, long lastId, long timeMillis) {
    if (lastId < WARNING_ID || lastId > Integer.MAX_VALUE) {
      return;
    }
    approaches.increment();
    if (timeMillis >= nextLogMillis) {
      nextLogMillis = timeMillis + LOG_PAUSE_MILLIS;
      log.atWarn()
          .addKeyValue("subject", subject)
          .addKeyValue("lastId", lastId)
          .log(
              "subject is approaching the largest int32 ID; regenerate its clients from"
                  + " the current broker.proto");
    }
  }

  /**
   * Returns how many times since startup a subject was updated while its IDs were close to the
   * limit.
   */
  long approaches() {
    return approaches.sum();
  }
}

package org.raftbroker.backup;

import java.io.IOException;
import java.time.Duration;
import java.time.InstantSource;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Suspends pruning while backups are verified or restored. A lease is an empty object that is named
 * after the time period in which it was written. Reads renew the lease, so a crashed reader's lease
 * expires. Thread-safe; blocks.
 */
public final class ReaderLeases {
  private static final String FOLDER = "readers/";
  private static final Pattern NAME = Pattern.compile("raftbroker-lease-([0-9]{1,12})-.+");
  private static final long PERIOD_MILLIS = Duration.ofMinutes(10).toMillis();

  /** The number of periods for which a lease stays valid. This is also the tolerated clock skew. */
  private static final int VALID_PERIODS = 6;

  private final ObjectStore store;
  private final InstantSource clock;
  private @Nullable String holder;
  private @Nullable String held;

  ReaderLeases(ObjectStore store, InstantSource clock) {
    this.store = store;
    this.clock = clock;
  }

  /**
   * Acquires a lease that lasts until {@link #release}, or until an hour after the last read.
   *
   * @return false if the target is not writable, in which case pruning is not suspended
   */
  public synchronized boolean acquire(String holderName) {
    holder = holderName;
    try {
      renew();
    } catch (IOException notWritable) {
      holder = null;
    }
    return holder != null;
  }

  synchronized void renew() throws IOException {
    String current = holder == null ? null : FOLDER + "raftbroker-lease-" + period() + "-" + holder;
    if (current != null && !current.equals(held)) {
      store.put(current, new byte[0]);
    }
    if (held != null && !held.equals(current)) {
      store.discard(held);
    }
    held = current;
  }

  public synchronized void release() throws IOException {
    holder = null;
    renew();
  }

  /** Returns whether any reader holds a lease, and deletes the expired leases. */
  public boolean isAnyHeld() throws IOException {
    for (String name : store.list(FOLDER)) {
      Matcher lease = NAME.matcher(name);
      if (lease.matches()) {
        if (Math.abs(period() - Long.parseLong(lease.group(1))) <= VALID_PERIODS) {
          return true;
        }
        store.discard(FOLDER + name);
      }
    }
    return false;
  }

  private long period() {
    return clock.millis() / PERIOD_MILLIS;
  }
}

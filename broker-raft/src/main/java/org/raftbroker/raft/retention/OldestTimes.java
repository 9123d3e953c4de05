package org.raftbroker.raft.retention;

/**
 * Remembers a lower bound on the publish time of each subject's oldest retained message, which only
 * the archive may know. Such a bound never becomes wrong. It is a direct-mapped cache with eight
 * bytes per subject, because subject numbers are consecutive. Not thread-safe.
 */
final class OldestTimes {
  private static final int PAGE_SLOTS = 1_024;
  private static final long SECONDS_MASK = (1L << 34) - 1;

  // A slot holds the subject number divided by the number of slots, and the time in seconds. Pages
  // are allocated on first use.
  private final long[][] pages;

  OldestTimes(long maxBytes) {
    this.pages = new long[(int) Math.max(1, maxBytes / Long.BYTES / PAGE_SLOTS)][];
  }

  /** Returns a subject's bound in milliseconds since the Unix epoch, or 0 if there is none. */
  long get(long number) {
    long[] page = pages[page(number)];
    long slot = page == null ? 0 : page[(int) (number % PAGE_SLOTS)];
    return (slot & ~SECONDS_MASK) == tag(number) ? (slot & SECONDS_MASK) * 1_000 : 0;
  }

  void put(long number, long millis) {
    if (pages[page(number)] == null) {
      pages[page(number)] = new long[PAGE_SLOTS];
    }
    pages[page(number)][(int) (number % PAGE_SLOTS)] = tag(number) | millis / 1_000;
  }

  private int page(long number) {
    return (int) (number / PAGE_SLOTS % pages.length);
  }

  private long tag(long number) {
    return number / PAGE_SLOTS / pages.length * (SECONDS_MASK + 1);
  }
}

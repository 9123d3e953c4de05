package org.raftbroker.systemtests.load;

import java.util.Random;
import java.util.concurrent.atomic.AtomicReferenceArray;
import org.jspecify.annotations.Nullable;

/**
 * Acknowledged messages that fetchers can ask for: the newest, and a sample of older ones.
 * Thread-safe.
 */
final class RecentIds {
  private static final int SIZE = 512;

  record Acknowledged(String subject, long id) {}

  private final AtomicReferenceArray<@Nullable Acknowledged> slots =
      new AtomicReferenceArray<>(SIZE);
  private volatile @Nullable Acknowledged newest;

  void add(String subject, long id) {
    Acknowledged one = new Acknowledged(subject, id);
    newest = one;
    slots.set((int) (id * 31 + subject.hashCode() & SIZE - 1), one);
  }

  /** Picks a message to fetch. Favours the newest, which followers may not have applied yet. */
  @Nullable Acknowledged pick(Random random) {
    return random.nextBoolean() ? newest : slots.get(random.nextInt(SIZE));
  }
}

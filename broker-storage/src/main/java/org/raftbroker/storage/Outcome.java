package org.raftbroker.storage;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Locale;
import java.util.OptionalLong;

/**
 * The result of applying one submission: the IDs assigned to it. Stored in the producer session's
 * deduplication state, so that a retry gets the same result.
 */
public final class Outcome {
  /** The submission's sequence number was not the next expected number, so nothing was changed. */
  public static final Outcome OUT_OF_ORDER =
      new Outcome(Kind.OUT_OF_ORDER, new long[0], new int[0]);

  /** A split has moved one of the submission's subjects to another shard; nothing was changed. */
  public static final Outcome MOVED = new Outcome(Kind.MOVED, new long[0], new int[0]);

  /** A command that assigns no IDs was applied. */
  public static final Outcome NO_IDS = new Outcome(new long[0], new int[0]);

  /** A command had no effect; see {@link #isRejected}. */
  public static final Outcome NOT_DONE = of(0);

  /** Replaces the ID of a message whose publisher has a later epoch. */
  public static final long FENCED = Long.MIN_VALUE;

  private static final int[] NONE = {};

  private enum Kind {
    APPLIED,
    OUT_OF_ORDER,
    MOVED
  }

  private final Kind kind;
  private final long[] ids;
  private final int[] keyReused;

  /**
   * @param ids one ID per message, or the last ID of an append or a reservation; owned by this
   *     object from now on
   * @param keyReused ascending positions of the messages that were rejected because their
   *     idempotency key was used before with different content; the ID at such a position belongs
   *     to the key's first message. Owned by this object from now on
   */
  public Outcome(long[] ids, int[] keyReused) {
    this(Kind.APPLIED, ids, keyReused);
  }

  private Outcome(Kind kind, long[] ids, int[] keyReused) {
    this.kind = kind;
    this.ids = ids;
    this.keyReused = keyReused;
  }

  /** Returns the outcome of a command whose result is a single ID or number. */
  public static Outcome of(long id) {
    return new Outcome(new long[] {id}, new int[0]);
  }

  /** Returns false only for {@link #OUT_OF_ORDER} and {@link #MOVED}. */
  public boolean isApplied() {
    return kind == Kind.APPLIED;
  }

  public int size() {
    return ids.length;
  }

  public long id(int position) {
    return ids[position];
  }

  /** Returns whether a command that assigns no IDs was rejected. */
  public boolean isRejected(int position) {
    return ids[position] == 0;
  }

  /** Returns the sentinel that replaces the ID of a message whose expected head did not match. */
  public static long unexpected(long head) {
    return -1 - head;
  }

  /** Returns the actual head if a message was rejected for a head mismatch, or empty otherwise. */
  public OptionalLong unexpectedHead(int position) {
    return ids[position] < 0 && ids[position] != FENCED
        ? OptionalLong.of(-1 - ids[position])
        : OptionalLong.empty();
  }

  /**
   * Returns whether a message was rejected because its idempotency key was reused, its expected
   * head did not match, or its publisher was fenced.
   */
  public boolean isDenied(int position) {
    return ids[position] < 0 || isKeyReused(position);
  }

  public boolean isKeyReused(int position) {
    return keyReused.length != 0 && Arrays.binarySearch(keyReused, position) >= 0;
  }

  /** Returns the positions whose key was reused, in ascending order. */
  public List<Integer> keyReused() {
    return keyReused.length == 0 ? List.of() : Arrays.stream(keyReused).boxed().toList();
  }

  /** Returns the part of this outcome for {@code count} messages from position {@code from} on. */
  public Outcome slice(int from, int count) {
    if (from == 0 && count == ids.length) {
      return this;
    }
    // Fast path: this runs for every publish, but reused keys are rare.
    int[] reused =
        keyReused.length == 0
            ? NONE
            : Arrays.stream(keyReused)
                .filter(p -> p >= from && p < from + count)
                .map(p -> p - from)
                .toArray();
    return new Outcome(Arrays.copyOfRange(ids, from, from + count), reused);
  }

  /** Concatenates the outcomes of the parts of one publish. */
  public static Outcome joined(List<Outcome> parts) {
    if (parts.size() == 1) {
      return parts.get(0);
    }
    int size = parts.stream().mapToInt(Outcome::size).sum();
    long[] ids = new long[size];
    int[] reused = new int[parts.stream().mapToInt(part -> part.keyReused.length).sum()];
    int at = 0;
    int reusedAt = 0;
    for (Outcome part : parts) {
      System.arraycopy(part.ids, 0, ids, at, part.size());
      for (int position : part.keyReused) {
        reused[reusedAt++] = at + position;
      }
      at += part.size();
    }
    return new Outcome(ids, reused);
  }

  /**
   * Returns the outcome of a publish whose messages were divided between two shards.
   *
   * @param isInSecond the positions of the messages that {@code second} covers
   */
  public static Outcome merged(Outcome first, Outcome second, BitSet isInSecond) {
    List<Outcome> single = new ArrayList<>();
    int[] taken = {0, 0};
    for (int i = 0; i < first.size() + second.size(); i++) {
      single.add(isInSecond.get(i) ? second.slice(taken[1]++, 1) : first.slice(taken[0]++, 1));
    }
    return joined(single);
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof Outcome that
        && kind == that.kind
        && Arrays.equals(ids, that.ids)
        && Arrays.equals(keyReused, that.keyReused);
  }

  @Override
  public int hashCode() {
    return 31 * Arrays.hashCode(ids) + Arrays.hashCode(keyReused);
  }

  @Override
  public String toString() {
    return isApplied()
        ? "ids " + Arrays.toString(ids) + " reused " + Arrays.toString(keyReused)
        : kind.name().toLowerCase(Locale.ROOT).replace('_', ' ');
  }
}

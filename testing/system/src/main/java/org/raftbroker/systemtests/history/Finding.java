package org.raftbroker.systemtests.history;

public record Finding(Finding.Kind kind, String subject, String what) {
  public enum Kind {
    /** A node lacks an acknowledged or delivered message. */
    LOST,
    /** A message was acknowledged, delivered or read with different content than was published. */
    ALTERED,
    /** A message was stored more times than it was published. */
    DUPLICATED,
    /** IDs do not follow the order of calls, or of a publish stream. */
    REORDERED,
    /** A stored message was never published, or its publish was rejected. */
    INVENTED,
    ID_REUSED,
    /** An ID has neither a message nor a reservation. */
    ID_SKIPPED,
    /** Two nodes hold different content. */
    DIVERGED,
    /** IDs, previous IDs, times or checksums of a node's messages do not form a chain. */
    CHAIN_BROKEN,
    /** A subscription skipped a message. */
    STREAM_GAP,
    /** A subscription delivered a message twice. */
    STREAM_DUPLICATE,
    /** A subscription delivered a lower ID after a higher one. */
    STREAM_REORDERED,
    /** A subscription delivered a message that precedes its start position. */
    STREAM_BEFORE_START,
    /**
     * A read did not see a message that was acknowledged, delivered or read before the read began.
     */
    STALE_READ,
    /** A call failed with a status that no client action or injected fault can explain. */
    WRONG_STATUS,
    /** The history lacks data that the checker needs. */
    INCOMPLETE,
  }

  @Override
  public String toString() {
    return kind + " " + subject + ": " + what;
  }
}

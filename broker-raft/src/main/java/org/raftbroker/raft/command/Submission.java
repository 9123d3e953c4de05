package org.raftbroker.raft.command;

/**
 * A command with an identifier for deduplication, so that it is applied only once even if it is
 * retried (sessions as in Ongaro's Raft thesis, section 6.3). The shard applies each session's
 * submissions strictly in sequence order, and returns the original outcome for a duplicate.
 *
 * @param origin the random ID of the submitter's session; {@link #NO_ORIGIN} if the command is not
 *     deduplicated
 * @param sequence the sequence number within the session, starting at 1
 */
public record Submission(long origin, long sequence, Command command) {
  public static final long NO_ORIGIN = 0;
}

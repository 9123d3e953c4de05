package org.raftbroker.storage;

/**
 * The stored state of one idempotency key in a subject.
 *
 * @param id the ID of the first message with the key
 * @param contentHash detects whether a retried publish has the same content
 * @param forgottenAtMillis log time from which the key can be used again
 */
public record KeyState(long id, long contentHash, long forgottenAtMillis) {}

package org.raftbroker.client;

import java.util.Optional;
import org.raftbroker.proto.MessageResponse;

/**
 * The end of a subject.
 *
 * @param lastId the ID of the last message, even if that is gone; 0 if there was none. Of several
 *     writers that use it as {@code expected_last_id}, exactly one succeeds
 * @param message the last message; empty if there is none, or if it has expired or was removed
 */
public record Head(long lastId, Optional<MessageResponse> message) {}

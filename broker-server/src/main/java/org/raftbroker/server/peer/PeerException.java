package org.raftbroker.server.peer;

/**
 * Indicates that a peer rejected a call, or that the call's outcome is unknown. Used for logging
 * and retries.
 */
final class PeerException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  PeerException(String message) {
    // Omit the stack trace, because this exception is expected whenever a node stops.
    super(message, null, false, false);
  }
}

package org.raftbroker.storage;

/**
 * Indicates that this node's replica is absent or out of service, or that a split has moved the
 * subject.
 */
public final class NotServedException extends StoreException {
  private static final long serialVersionUID = 1L;

  public NotServedException(String message) {
    super(message);
  }
}

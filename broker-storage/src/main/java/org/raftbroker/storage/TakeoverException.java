package org.raftbroker.storage;

/**
 * Indicates that a recovered cluster has taken over the databases, so this cluster must no longer
 * write to them.
 */
public final class TakeoverException extends ArchiveException {
  private static final long serialVersionUID = 1L;

  public TakeoverException(String message) {
    super(message);
  }
}
